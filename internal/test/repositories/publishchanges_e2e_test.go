//go:build e2e

package repositories_test

import (
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/signer/key"
)

func TestE2EPublishTellsTheChangesOfTheInterruptedRunThatItFinishes(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	for _, c := range []struct{ interrupted, next, want string }{
		{"1", buildDeb(t, "hello", "2"), "[hello: nothing -> 1 (amd64) hello: 1 -> 2 (amd64)]"},
		{"3", "missing.deb", "[hello: 2 -> 3 (amd64)]"},
	} {
		p.IndexDevice.Fail(key.ErrUnavailable)
		interrupted := publish.Change{Dir: p.dir, Add: []string{buildDeb(t, "hello", c.interrupted)}}
		if _, err := publishOne(p.interruptAt(t, key.Fault(key.ErrUnavailable)), p.client, interrupted); err == nil {
			t.Fatal("an index was published without the device")
		}
		p.IndexDevice.Recover()
		result, err := publishOne(t.Context(), p.client, publish.Change{Dir: p.dir, Add: []string{c.next}})
		if result == nil {
			t.Fatalf("no result for %s: %v", c.next, err)
		}
		if got := fmt.Sprint(result.Changes); got != c.want {
			t.Errorf("the changes are %s, want %s", got, c.want)
		}
	}
}
