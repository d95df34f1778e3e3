package coverage

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/internal/pure/tagpackage"
)

// findDecision returns why no decision covers a package, or "" if a decision does. hasOtherSHA512 says
// that a client which checks only the entry's SHA-512 would install another file than the decided file.
func (e *evaluation) findDecision(p *listed) (why string, hasOtherSHA512 bool) {
	if p.irregular != "" {
		return p.irregular, false
	}
	why = "no decision in the log names it"
	if p.otherName {
		why = otherName
	}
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
	return why, false
}

const underscoreWithoutTag = "name or source has the character '_', which only the packages of a Git tag may have"

// coverAdvice says how a package gets covered. why is the result of [evaluation.findDecision].
func (e *evaluation) coverAdvice(p *listed, why string) string {
	if p.irregular != "" || why == underscoreWithoutTag {
		return "correct that in the package or in its entry"
	}
	if why == otherName && !fitsNameFromTag(p.file(), e.entryOf(p), false) {
		return "release and list it under a file name with its name, version and architecture"
	}
	return "have its release signed first"
}

// isDecidedAsListed reports whether a decision confirms the name, version and architecture in a
// package's entry. The decision may be stopped.
func (e *evaluation) isDecidedAsListed(p *listed) bool {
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

// isDecidedIn reports whether a suite has decided a package's bytes under the package's file name.
func (e *evaluation) isDecidedIn(suite string, p *listed) bool {
	sha256, decided := e.log.DecidedFile(suite, p.file())
	return decided && sha256 == p.sha256
}

// hasStoppedDecision reports whether the admins have stopped a decision about a package's file.
func (e *evaluation) hasStoppedDecision(p *listed) bool {
	for _, suite := range e.suites {
		if e.isDecidedIn(suite, p) && e.stops.Stopped(suite, p.file()) != nil {
			return true
		}
	}
	return false
}

// entryOf returns what the index says of a package.
func (e *evaluation) entryOf(p *listed) tagpackage.Package {
	entry := p.called.split()
	entry.Kind = e.format.PackageKind
	return entry
}

// findContradiction says how an entry differs from what was decided about its file, "" if it does not.
func (e *evaluation) findContradiction(p *listed, suite string) string {
	if p.served != nil {
		return "" // The signer has compared the entry with the decided bytes, which says more than their name.
	}
	file := p.file()
	source, version := e.log.DecidedSource(suite, file)
	entry := e.entryOf(p)
	isFromTag := e.log.DecidedFromTag(suite, file)
	// The log reads such a file name only for a tag. Any other file would have no version in the floor.
	if entry.HasUnderscore() && !isFromTag {
		return underscoreWithoutTag
	}
	fitsName := !p.otherName
	fitsSource := version == "" || source == entry.Source && version == entry.SourceVersion
	if isFromTag {
		fitsName = fitsNameFromTag(file, entry, fitsName)
		fitsVersion := version == entry.SourceVersion || entry.IsOfVersion(version)
		fitsSource = entry.IsOfSource(source) && fitsVersion
	}
	if !fitsName {
		return otherName
	}
	if !fitsSource {
		return fmt.Sprintf("the index gives it the source %s %s, but it was built from %s %s", entry.Source, entry.SourceVersion, source, version)
	}
	return ""
}

// fitsNameFromTag reports whether the name of a file that was built from a Git tag confirms its entry.
// fitsUsualName says whether the name does so in the form that distributions use.
func fitsNameFromTag(file string, entry tagpackage.Package, fitsUsualName bool) bool {
	if entry.Version == entry.SourceVersion {
		_, hasVersion := entry.FitsName(file)
		return fitsUsualName || hasVersion
	}
	// Otherwise hello_v1.2_amd64.deb could be listed as version v1.2, which is higher than any number.
	afterEpoch := entry.Version[strings.Index(entry.Version, ":")+1:]
	beginsWithDigit := strings.IndexAny(afterEpoch, "0123456789") == 0
	return fitsUsualName && beginsWithDigit
}
