package dashboard

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/reason"
)

// Of the log of a failed build, the page of a release shows this much.
const (
	tailLines = 20
	tailBytes = 4 << 10
)

// showFailure marks a release that nobody could build, and adds the end of one of its logs.
func (b *Board) showFailure(ctx context.Context, r *Release) error {
	r.Failed = r.State == coordinator.Conflict && reason.Ended{Reason: r.Reason, Code: r.Code, Differences: r.Differences}.BuildFailed()
	if !r.Failed || b.explanations == nil {
		return nil
	}
	i := slices.IndexFunc(r.Differences.Builds, func(b bus.BuildOf) bool { return b.Outcome == attest.BuildFailed && b.Log != nil })
	if i < 0 {
		return nil
	}
	r.FailedBy = r.Differences.Builds[i].Rebuilder
	log, err := b.explanations.BuildLog(ctx, r.Release, r.FailedBy)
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
