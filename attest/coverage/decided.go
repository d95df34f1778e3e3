package coverage

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// findDecision looks for a decision that covers p: the decision names p's file name and
// SHA-256, agrees with p's entry in the index, and is not stopped (invalidated later, as
// after a key theft). It returns "" if there is one, and otherwise the reason why p is not
// covered.
//
// hasOtherSHA512 is true if a decision has p's name and SHA-256, but not the SHA-512 in
// p's entry. A client that checks only the SHA-512 would then install a file that was not
// decided.
func (e *evaluation) findDecision(p *listedFile) (why string, hasOtherSHA512 bool) {
	why = "no decision in the log names it"
	if p.hasUnusualName {
		why = reasonOtherName
	}
	// The first suite that covers p, or that has another SHA-512, ends the search.
	// Otherwise the reason comes from the last suite with a decision about the file name.
	file := p.file()
	for _, suite := range e.suites {
		sha256, decided := e.log.DecidedFile(suite, file)
		if !decided {
			continue
		}
		if sha256 != p.sha256 {
			why = "its content differs from what was decided in suite " + suite
			continue
		}
		if p.sha512 != nil && !e.log.DecidedWith(suite, file, *p.sha512) {
			return "its SHA512 in the index differs from the one in the decision", true
		}
		if p.irregular != "" {
			continue // no decision can vouch for p as it is listed
		}
		why = e.findContradiction(p, suite)
		if why != "" {
			continue
		}
		err := e.stops.Stopped(suite, file)
		if err == nil {
			return "", false
		}
		why = err.Error()
	}
	return cmp.Or(p.irregular, why), false
}

const underscoreWithoutTag = "name or source has the character '_', which only the packages of a Git tag may have"

// coverAdvice returns advice on how to get p covered, for use in a refusal. why is the
// result of [evaluation.findDecision].
func (e *evaluation) coverAdvice(p *listedFile, why string) string {
	if p.irregular != "" || why == underscoreWithoutTag {
		return "correct that in the package or in its entry"
	}
	// Advise another file name only if the present name would not confirm the entry even
	// for a file that is built from a Git tag.
	if why == reasonOtherName && !fitsNameFromTag(p.file(), e.entryOf(p), false) {
		return "release and list it under a file name with its name, version and architecture"
	}
	return "have its release signed first"
}

// isDecidedAsListed reports whether a decision confirms the name, version and architecture
// in p's entry. A stopped decision counts too.
func (e *evaluation) isDecidedAsListed(p *listedFile) bool {
	if p.irregular != "" {
		return false
	}
	for _, suite := range e.suites {
		if e.isDecidedIn(suite, p) && e.findContradiction(p, suite) == "" {
			return true
		}
	}
	return false
}

// isDecidedIn reports whether suite has a decision about p's bytes under p's file name.
func (e *evaluation) isDecidedIn(suite string, p *listedFile) bool {
	sha256, decided := e.log.DecidedFile(suite, p.file())
	return decided && sha256 == p.sha256
}

// hasStoppedDecision reports whether one of e.suites has decided p's file, and its
// decisions about that file are stopped.
func (e *evaluation) hasStoppedDecision(p *listedFile) bool {
	for _, suite := range e.suites {
		if e.isDecidedIn(suite, p) && e.stops.Stopped(suite, p.file()) != nil {
			return true
		}
	}
	return false
}

// entryOf returns the name, version, architecture and source that the index gives p, with
// the package kind of the index's format.
func (e *evaluation) entryOf(p *listedFile) pkgname.Package {
	entry := p.identity.split()
	entry.Kind = e.format.PackageKind
	return entry
}

// findContradiction describes how p's entry contradicts the decision about its file in
// suite. It returns "" if they agree.
func (e *evaluation) findContradiction(p *listedFile, suite string) string {
	if p.served != nil {
		// The signer compares the entry of an rpm package with the package itself, which
		// proves more than the file name.
		return ""
	}
	file := p.file()
	source, version := e.log.DecidedSource(suite, file)
	entry := e.entryOf(p)
	isFromTag := e.log.DecidedFromTag(suite, file)
	// The log parses a file name with an extra underscore only if the file was built from a
	// Git tag. It would not know the version of any other such file, and so could not
	// detect a later downgrade.
	if entry.HasUnderscore() && !isFromTag {
		return underscoreWithoutTag
	}
	// The entry must agree with the file name, and with the source that the file was
	// built from. A file from a Git tag may spell both in further ways.
	fitsName := !p.hasUnusualName
	// An empty version means that the history does not know the source; see [Evaluate].
	fitsSource := version == "" || source == entry.Source && version == entry.SourceVersion
	if isFromTag {
		fitsName = fitsNameFromTag(file, entry, fitsName)
		fitsVersion := version == entry.SourceVersion || entry.IsOfVersion(version)
		fitsSource = entry.IsOfSource(source) && fitsVersion
	}
	if !fitsName {
		return reasonOtherName
	}
	if !fitsSource {
		return fmt.Sprintf("the index gives it the source %s %s, but it was built from %s %s", entry.Source, entry.SourceVersion, source, version)
	}
	return ""
}

// fitsNameFromTag reports whether file, the name of a file built from a Git tag, confirms
// the name, version and architecture in entry. fitsUsualName tells whether file matches
// entry in the form that distributions use, such as hello_1.2_amd64.deb.
func fitsNameFromTag(file string, entry pkgname.Package, fitsUsualName bool) bool {
	// A package with the same version as its source may also have one of the file names
	// that [pkgname.Package.FitsName] accepts, if that name includes the version.
	if entry.Version == entry.SourceVersion {
		_, hasVersion := entry.FitsName(file)
		return fitsUsualName || hasVersion
	}
	// Any other package needs the usual file name, and its version must begin with a
	// digit. Otherwise hello_v1.2_amd64.deb could be listed as version v1.2, which sorts
	// higher than any number.
	afterEpoch := entry.Version[strings.Index(entry.Version, ":")+1:]
	beginsWithDigit := strings.IndexAny(afterEpoch, "0123456789") == 0
	return fitsUsualName && beginsWithDigit
}
