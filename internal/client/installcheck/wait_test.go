package installcheck_test

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// hungManager is a package manager whose programs never answer.
type hungManager struct{ *fixture }

func (hungManager) Begin(ctx context.Context, _ io.Reader) (installcheck.Transaction, error) {
	<-ctx.Done()
	return nil, context.Cause(ctx)
}

// wantWaitToEnd wants the hook to say what it waits for, and to give up. The clock is fake.
func (f *fixture) wantWaitToEnd(activity string) {
	synctest.Test(f.t, func(t *testing.T) {
		said := make(chan string, 2)
		f.machine.Waiting = func(why string) { said <- why }
		_, err := f.machine.Check(t.Context(), policy.IndexApt, nil)
		wantText(t, fmt.Sprint(failure.InlineAdvice(err)), "gave up after 5m0s of "+activity, "retry")
		wantText(t, <-said, activity)
	})
}

func TestTheWaitForAnotherProcessEnds(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	held := testkit.Must(durable.TryLock(filepath.Join(f.machine.State, ".lock"), 0o600))
	f.wantWaitToEnd("waiting for another reprosign-verify")
	testkit.Check(t, held.Close())
	f.wantRebuilt()
}

func TestTheWaitForThePackageManagerEnds(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.machine.Managers[policy.IndexApt] = hungManager{f}
	f.wantWaitToEnd("reading the settings and files of apt")
}
