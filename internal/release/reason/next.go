package reason

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// AfterTheft is the next step for a release that relies on a stolen key. It has the format
// of [Ended.NextStep].
const AfterTheft = "do not use its files; have other keys confirm them with `reprosign submit --again`, or withdraw the release and remove its files from each repository"

// Held is the reason that reprosign submit gives when it withdraws a held release. A release
// is held if more operators disagree than the policy allows. The log stores this text and
// [WasHeld] recognizes it, so it must not change.
const Held = "submit ended it, because more operators differ than the suite allows"

// WasHeld reports whether text is the reason of a release that was withdrawn with [Held].
func WasHeld(text string) bool { return text == "withdrawn: "+Held }

// Ended describes a release that is in conflict or has expired, with no further attempt. It
// can also describe a release whose builds differ and that was withdrawn before a decision.
type Ended struct {
	Release     attest.Digest
	Reason      string
	Code        policy.ReasonCode
	Diagnosis   bus.Diagnosis // which parties' builds differ; zero if none do, or if that is not known
	Withdrawn   bool
	Git         bool             // it is built from a Git tag
	Differences *bus.Differences // nil if they are not known
}

// NextStep returns advice on what to do next, according to the first cause that applies.
// Commands are enclosed in backquotes, and there is no final period.
func (e Ended) NextStep() string {
	code := e.Code
	found := cmp.Or(e.Differences, &bus.Differences{})
	switch {
	case code.Kind == policy.ReasonNotAdmitted, code.Abandoned:
		return "change the request, or have the admins change the policy, as the reason says; then submit it again"
	case code.Kind == policy.ReasonSignerRefuses:
		return "do what the reason says; if the source stays the same, then submit it with `--again`, or use " + e.retryAdvice()
	case WithdrawnFile(e.Reason, code) != "":
		return "build another file; or have the admins run `reprosign withdraw lift` with that file, and then submit it with `--again`"
	case code.Unclaimed:
		return "submit it again, and pass all files of your own build to `--claim`, including the files that the reason names"
	case code.Kind == policy.ReasonSuiteRefuses, code.Kind == policy.ReasonFileBlocked:
		return "these files cannot be signed in this suite; change what the reason names, and submit that"
	case code.Kind == policy.ReasonClaimDiffers, code.Kind == policy.ReasonPublishedDiffers, code.Differ, e.Withdrawn:
		return e.afterDifference(code, found)
	case found.Advice != "":
		return strings.TrimSuffix(found.Advice, ".")
	case code.Cause == attest.CauseContradiction:
		return "correct the name, version or architecture in the request or in the source, and submit that"
	case code.Cause == attest.CauseLookalike:
		return "change the built file as the report says: " + e.newVersionAdvice()
	case e.BuildFailed():
		return e.buildFailureAdvice() + "; fix the source or the recipe, and submit that"
	case found.RetryUseless:
		return "the same request would end in the same way; change what the reason names, and submit that"
	case isGone(firstClause(code.Download)):
		return "the file is not at its URL; submit it again with a URL that has the file"
	}
	return "fix the cause; then its publisher can use " + e.retryAdvice()
}

// BuildFailed reports whether failed builds put the quorum out of reach, and no rebuilder
// is known to have built the release.
func (e Ended) BuildFailed() bool {
	return e.Code.Kind == policy.ReasonOutOfReach && e.Code.Failure == attest.BuildFailed &&
		(e.Differences == nil || !slices.ContainsFunc(e.Differences.Builds, isBuilt))
}

// NoDownloads returns an explanation of why files have no download links. It returns "" if
// files is empty or any version of a file is published or stored.
func NoDownloads(files []bus.DifferingFile) string {
	public := func(f bus.DifferingFile) bool {
		return slices.ContainsFunc(f.Versions, func(v bus.FileVersion) bool { return v.Published || v.Stored })
	}
	if len(files) == 0 || slices.ContainsFunc(files, public) {
		return ""
	}
	return "Rebuilt files can be downloaded only if the release is compared with published files. Other files may be confidential."
}

func isBuilt(b bus.BuildOf) bool { return b.Outcome == attest.Built }

// retryAdvice names the command that starts another attempt. reprosign retry does not apply
// to a withdrawn release.
func (e Ended) retryAdvice() string {
	if WasHeld(e.Reason) {
		return "the same `reprosign submit` command, or run its CI job again"
	}
	if e.Withdrawn {
		return "the same `reprosign submit` command with `--again`"
	}
	return fmt.Sprintf("`reprosign retry %v`", e.Release)
}

func (e Ended) newVersionAdvice() string {
	if e.Git {
		return "fix the source and tag a new version, which `reprosign build` checks in a checkout"
	}
	return "fix the source and submit a new version"
}

func (e Ended) buildFailureAdvice() string {
	if e.Git {
		return "`reprosign build` shows in a checkout why it fails"
	}
	return "the build log shows why it fails"
}
