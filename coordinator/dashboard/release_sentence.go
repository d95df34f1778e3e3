package dashboard

import (
	"strings"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/reason"
)

// headOf says in a word or two what a release's state means.
func headOf(v *coordinator.View) string {
	switch v.State {
	case coordinator.Signed:
		return "Signed"
	case coordinator.Agreed:
		return "Agreed"
	case coordinator.Logged:
		return "Decided"
	case coordinator.Building:
		return "Waiting"
	case coordinator.Held:
		return "Held"
	case coordinator.Conflict, coordinator.Expired:
		if !v.Final {
			return "This attempt ended"
		}
		return "Not signed"
	case coordinator.Withdrawn:
		return "Withdrawn"
	}
	return string(v.State)
}

// sentenceOf makes a sentence that stands behind the head of the coordinator's
// words: nothing here judges a second time.
func sentenceOf(v *coordinator.View) string {
	return strings.TrimPrefix(v.Reason, "withdrawn: ") + "."
}

// nextStep says what helps a release that ended unsigned, and nothing for others.
func nextStep(v *coordinator.View, git bool, found *bus.Differences) string {
	if !v.Final || v.Newest != v.Release || v.State != coordinator.Conflict && v.State != coordinator.Expired {
		return ""
	}
	return reason.Ended{Release: v.Release, Reason: v.Reason, Code: v.Code, Git: git, Differences: found}.NextStep()
}
