//go:build e2e

package sequencer_test

import (
	"context"
	"errors"
	"testing"

	"github.com/reprosign/reprosign/coordinator"
)

// The witnesses have the signature, and then the process dies. Nobody else has
// seen the checkpoint, and the next process asks for the same one again.
func TestE2ECrashBetweenCosigningAndPublicationIsMadeGood(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 2)
	c := connect(t, w.dsn)
	f := &faultyStore{Writer: w.writer}
	f.publishSeen = func(context.Context, coordinator.Tree, []byte, coordinator.Seen) error { return errFault }
	addLeaves(t, c, "writer", 300)
	if err := w.open(t, f).Drain(t.Context()); !errors.Is(err, errFault) {
		t.Fatalf("drain: %v, want the fault", err)
	}
	wantUnpublished(t, f, 0)
	if size := w.servers[0].size(t, w); size != 300 {
		t.Fatalf("the witness is at size %d, want 300", size)
	}
	writer := openWriter(t, w.dsn)
	next := w.open(t, writer)
	drain(t, next)
	if size, by := w.cosigners(t, writer); size != 300 || len(by) != 2 {
		t.Errorf("size %d is public, by %v", size, by)
	}
	verifyLog(t, w.dsn, w.Log.Key, next)
}
