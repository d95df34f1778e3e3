package reason

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// These are parts of the advice for a party whose build differs from the others. Callers
// put "if" or "and" before suspectPublisher.
const (
	suspectPublisher = "the toolchain does not explain every difference, treat the publisher's machine as compromised (docs/operate/stolen-key.md#a-publisher); " +
		"then submit it again with files that were built on a machine that you trust"
	suspectRebuilder = "have its operator examine that machine; if the toolchain does not explain every difference, treat its key as stolen (docs/operate/stolen-key.md)"
)

// afterDifference is [Ended.NextStep] for a release that has ended because builds differ.
// found describes the differences, and must not be nil.
func (e Ended) afterDifference(code policy.ReasonCode, found *bus.Differences) string {
	// published is set if the rebuilds were compared with files that users already have.
	published := code.Kind == policy.ReasonPublishedDiffers
	// onlyClaimDiffers is set if the rebuilds agree, and differ only from the claim (the
	// digests of the publisher's own build). If the code does not say so, it shows in a
	// useless retry without differing files.
	onlyClaimDiffers := code.Kind == policy.ReasonClaimDiffers || !published && found.RetryUseless && len(found.Files) == 0
	switch {
	case e.Diagnosis.Kind == bus.PublisherDiffers && !published:
		return "find out where each difference comes from, which `reprosign explain FILE` lists for a claimed file; if " + suspectPublisher
	case e.Diagnosis.Kind == bus.RebuilderDiffers && !found.RetryUseless:
		return suspectRebuilder + "; then the publisher can use " + e.retryAdvice()
	case found.Advice != "":
		return strings.TrimSuffix(found.Advice, ".")
	case published:
		return "the same request would give the same files again; submit the .buildinfo of the published file if another environment was used, or else " + e.newVersionAdvice()
	case e.Diagnosis.Kind == bus.SplitBuilds:
		return fmt.Sprintf("find out what the machines of each group have in common, which `reprosign explain %v` helps with; "+
			"repair those machines and use %s, or %s", e.Release, e.retryAdvice(), e.newVersionAdvice())
	case e.Diagnosis.Pending && !e.Withdrawn: // nobody builds a withdrawn release
		return fmt.Sprintf("when another rebuilder has answered, `reprosign explain %v` says who differs and what to do", e.Release)
	case onlyClaimDiffers:
		return fmt.Sprintf("%s shows whether the build varies; if it does not, and %s", e.localBuildCommand(), suspectPublisher)
	case found.RetryUseless:
		return "the same request would differ again; " + e.newVersionAdvice()
	}
	return fmt.Sprintf("if the build varies, %s; if a rebuilder was at fault, have its operator fix that, then the publisher can use %s", e.newVersionAdvice(), e.retryAdvice())
}

func (e Ended) localBuildCommand() string {
	if e.Git {
		return "in a checkout, `reprosign build --compare FILE...`"
	}
	return "`reprosign build FILE.dsc --compare FILE...`"
}
