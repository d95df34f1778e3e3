package coordinator

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// setLikelyCause draws a conclusion for the user from d, the differences between the builds
// of a release, and from the comparisons that diffoscope has made of its files. It sets
// d.RetryUseless and, as far as they are known, d.Cause, d.CauseCode and d.Advice.
func setLikelyCause(d *bus.Differences, comparisons []ComparisonView) {
	var kind builddiff.CauseKind
	// Prefer a cause that diffoscope has found. c has the cause only as text, so its kind
	// is looked up in comparisons.
	if f, c := leadingComparison(d.Files); c.Cause != "" {
		kind = comparisons[slices.IndexFunc(comparisons, func(v ComparisonView) bool { return v.Number == c.Number })].Cause.Kind
		d.Cause, d.Advice = causeOf(d.Files, f, c), kind.Advice(slices.ContainsFunc(f.Versions, onlyPublished))
		// A cause without a known kind gets the general code.
		d.CauseCode = cmp.Or(bus.Code(kind), bus.CodeOther)
	} else if i := slices.IndexFunc(d.Files, func(f bus.DifferingFile) bool { return len(f.Versions) == 1 }); i >= 0 {
		// No comparison has a cause, but this file has one version, so it differs only in
		// that some builds lack it.
		f := d.Files[i]
		d.Cause = artifactname.Short(f.Name) + " was not built by " + strings.Join(reason.OperatorsOf(d.Builds).Names(f.Absent), ", ") + "."
	}
	d.RetryUseless = retryUseless(d, kind)
}

// leadingComparison returns the first comparison that has a cause, and its file. It picks a
// package of debug symbols only if no other file has a cause, because debug symbols differ
// whenever their package does, and are less informative.
func leadingComparison(files []bus.DifferingFile) (file bus.DifferingFile, found bus.ComparisonOf) {
	for _, f := range files {
		for _, c := range f.Comparisons {
			if c.Cause != "" && (found.Cause == "" || isDebug(file.Name) && !isDebug(f.Name)) {
				file, found = f, c
			}
		}
	}
	return file, found
}

func isDebug(name string) bool {
	return strings.Contains(name, "-dbgsym_") || strings.Contains(name, "-debug-")
}

// causeOf phrases the cause of comparison c for the whole release. If there are other
// differences, the text names the file f and, if necessary, the two compared versions.
func causeOf(files []bus.DifferingFile, f bus.DifferingFile, c bus.ComparisonOf) string {
	text, which := c.Cause, f.Name
	if len(f.Versions) > 2 {
		which += ", versions " + c.First + " and " + c.Second
	}
	if len(files) > 1 || len(f.Versions) > 2 || len(f.Absent) > 0 {
		text = which + ": " + text
	}
	if len(files) > 1 {
		text += " The release has " + words.Count(len(files)-1, "more differing file") + "."
	}
	return text
}

// onlyPublished reports whether no rebuilder built v, one variant of a file's content, so
// that only the publisher has it.
func onlyPublished(v bus.FileVersion) bool { return len(v.Rebuilders) == 0 }

// retryUseless reports whether the same request would probably end in the same way. kind is
// the leading cause of the differences, if known. A retry uses the same source and the same
// build environment, so it helps only against faults of machines.
func retryUseless(d *bus.Differences, kind builddiff.CauseKind) bool {
	var built, failed, differ int
	for _, b := range d.Builds {
		switch {
		case b.Outcome == attest.BuildFailed:
			failed++
		case b.Outcome == attest.Built && b.View == string(policy.ViewDiffers):
			built, differ = built+1, differ+1
		case b.Outcome == attest.Built:
			built++
		}
	}
	switch {
	// Nobody built files. A retry is useless if each rebuilder that reported says that
	// the build itself failed, and not its machine.
	case built == 0:
		return failed > 0 && failed == len(d.Builds)
	case len(d.Files) == 0: // the builds are equal, so they can differ only from the publisher's own build
		return differ > 0
	// No rebuilder reproduced a file that is already published.
	case slices.ContainsFunc(d.Files, func(f bus.DifferingFile) bool { return slices.ContainsFunc(f.Versions, onlyPublished) }):
		return true
	}
	// An operator can change a machine's tools, but not what the source records about its build.
	return kind == builddiff.CauseDate || kind == builddiff.CauseFileOrder || kind == builddiff.CauseLineOrder
}
