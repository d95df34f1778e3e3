package publish

import (
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestOlderVersionsInLaterRoundsCauseNoWarning(t *testing.T) {
	t.Parallel()
	c := &publisher.Client{Progress: func(e publisher.Event) { t.Errorf("unexpected message: %s", e.Text) }}
	x := &IndexState{client: c, Format: testkit.Must(indexformat.Lookup(policy.IndexRPM))}
	entries := entriesNamed("app=3-1=noarch app=2-1=noarch")
	x.warnOfHiddenFiles(history.Between(x.Format, entries[:1], entries), map[string]bool{"app": true})
}
