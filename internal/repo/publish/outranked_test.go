package publish

import (
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestOlderVersionsInLaterRoundsCauseNoWarning(t *testing.T) {
	t.Parallel()
	c := &publisher.Client{Progress: func(e publisher.Event) { t.Errorf("unexpected message: %s", e.Text) }}
	run := testkit.Must(newRun(c, Publication{}, signindex.Target{Index: &policy.Index{Format: policy.IndexRPM}}))
	format := testkit.Must(indexformat.Lookup(policy.IndexRPM))
	entries := entriesNamed("app=3-1=noarch app=2-1=noarch app=1-1=noarch")
	for i := range entries {
		run.newRound(i, nil).reviewOutranked(history.Between(format, entries[:i], entries[:i+1]))
	}
}
