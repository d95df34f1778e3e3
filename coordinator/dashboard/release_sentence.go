package dashboard

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// headOf returns the headline for the state of v. A release is one attempt at a request; if
// it fails and is not final, another attempt follows.
func headOf(v *coordinator.View) string {
	switch v.State {
	case bus.StateSigned:
		return "Signed"
	case bus.StateAgreed:
		return "Agreed"
	case bus.StateLogged:
		return "Decided"
	case bus.StateBuilding:
		return "Waiting"
	case bus.StateHeld:
		return "Held"
	case bus.StateConflict, bus.StateExpired:
		if !v.Final {
			return "This attempt ended"
		}
		return "Not signed"
	case bus.StateWithdrawn:
		return "Withdrawn"
	case bus.StateStolen:
		return "Rests on a stolen key"
	}
	return string(v.State)
}

// sentenceOf returns the sentence that follows the headline. It is the reason that the
// coordinator gives, without a prefix that would repeat the headline. The dashboard does
// not evaluate the votes again.
func sentenceOf(v *coordinator.View) string {
	return strings.TrimPrefix(v.Reason, "withdrawn: ") + "."
}

// nextStep returns advice for a release that rests on a stolen key, or that was the last
// attempt at its request and ended in a conflict or expired. For other releases it returns
// "". git is true for a release from a Git tag, and found describes how the builds differ;
// it may be nil.
func nextStep(v *coordinator.View, git bool, found *bus.Differences) string {
	if v.State == bus.StateStolen {
		return reason.AfterTheft
	}
	// There is no advice if the release can still change, if it is not the newest
	// attempt, or if it ended neither in a conflict nor by expiry.
	if !v.Final || v.Newest != v.Release || v.State != bus.StateConflict && v.State != bus.StateExpired {
		return ""
	}
	return reason.Ended{Release: v.Release, Reason: v.Reason, Code: v.Code, Diagnosis: v.Diagnosis, Git: git, Differences: found}.NextStep()
}

// These limit the end of a failed build's log that the page of a release shows.
const (
	tailLines = 20
	tailBytes = 4 << 10
)

// addFailure sets r.Failed if the release ended in a conflict because its build failed and
// no rebuilder could build it. If the log of a failed build is available, it then also sets
// r.FailedBy and r.LogEnd.
func (b *Board) addFailure(ctx context.Context, r *Release) error {
	r.Failed = r.State == bus.StateConflict && reason.Ended{Reason: r.Reason, Code: r.Code, Differences: r.Differences}.BuildFailed()
	if !r.Failed {
		return nil
	}
	i := slices.IndexFunc(r.Differences.Builds, func(b bus.BuildOf) bool { return b.Outcome == attest.BuildFailed && b.Log != nil })
	if i < 0 {
		return nil
	}
	r.FailedBy = r.Differences.Builds[i].Rebuilder
	log, err := b.reader.BuildLog(ctx, r.Release, r.FailedBy)
	if errors.Is(err, coordinator.ErrNotFound) { // it was removed just now
		return nil
	}
	r.LogEnd = tail(log)
	return err
}

// tail returns the last lines of a log, without control characters.
func tail(log []byte) string {
	lines := strings.Split(strings.TrimSpace(string(log[max(0, len(log)-tailBytes):])), "\n")
	lines = lines[max(0, len(lines)-tailLines):]
	for i, line := range lines {
		if line != "" {
			lines[i] = attest.CleanReason(strings.ReplaceAll(line, "\t", "    "))
		}
	}
	return strings.Join(lines, "\n")
}
