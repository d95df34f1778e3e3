package sequencer_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// noteRewritingStore is a store that passes its newest checkpoint note through rewrite, to
// simulate a note that was written at another time.
type noteRewritingStore struct {
	*store.Writer

	rewrite func([]byte) []byte
}

func (o noteRewritingStore) Checkpoint(ctx context.Context) (coordinator.Tree, []byte, error) {
	tree, note, err := o.Writer.Checkpoint(ctx)
	if err == nil {
		note = o.rewrite(note)
	}
	return tree, note, err
}

func TestAnOldCheckpointIsCosignedAgainAndProofsKeepTheFirstTime(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 2)
	writer := w.writer
	addLeaves(t, connect(t, w.dsn), "writer", 3)
	// The witnesses' clocks were behind when they cosigned it.
	for _, o := range w.servers {
		o.skew.Store(int64(-3 * time.Minute))
	}
	q := w.open(t, writer)
	testkit.Check(t, q.Drain(t.Context()))
	_, first, err := writer.Checkpoint(t.Context())
	testkit.Check(t, err)
	testkit.Check(t, q.Drain(t.Context()))
	if _, again, err := writer.Checkpoint(t.Context()); err != nil || !bytes.Equal(first, again) {
		t.Fatalf("a young checkpoint was cosigned again: %v\n%s", err, again)
	}
	for _, o := range w.servers {
		o.skew.Store(0)
	}
	// As if an hour had gone by: nobody in the note is known any more.
	unread := w.open(t, noteRewritingStore{writer, func(note []byte) []byte {
		text := note[: bytes.Index(note, []byte("\n\n"))+2 : len(note)]
		return append(bytes.Clone(text), logLine(note)...)
	}})
	testkit.Check(t, unread.Drain(t.Context()))
	tree, renewed, err := writer.Checkpoint(t.Context())
	testkit.Check(t, err)
	before, _, err := w.set.Time(first)
	testkit.Check(t, err)
	after, _, err := w.set.Time(renewed)
	testkit.Check(t, err)
	if tree.Size != 3 || after <= before {
		t.Errorf("size %d, seen at %v, before at %v", tree.Size, after, before)
	}
	proof, err := q.Proof(t.Context(), 1, w.trust.Newest())
	testkit.Check(t, err)
	if !bytes.Equal(proof.Checkpoint, first) {
		t.Errorf("proof is under\n%swant\n%s", proof.Checkpoint, first)
	}
	// What everybody reads is the renewed one.
	r, err := store.OpenReader(t.Context(), w.dsn)
	testkit.Check(t, err)
	defer r.Close()
	if note, err := r.Checkpoint(t.Context()); err != nil || !bytes.Equal(note, renewed) {
		t.Errorf("public is %v\n%s", err, note)
	}
}

// logLine returns the log's own signature line of a note.
func logLine(note []byte) []byte {
	lines := note[bytes.Index(note, []byte("\n\n"))+2:]
	return lines[:bytes.IndexByte(lines, '\n')+1]
}

// policyStore is a store that returns the policies in all, as if the coordinator had stored
// them.
type policyStore struct {
	*store.Writer

	all []*attest.Envelope // by serial
}

func (p *policyStore) Policies(_ context.Context, after uint64) ([]*attest.Envelope, error) {
	return p.all[min(int(after), len(p.all)):], nil
}

func TestALogKeyThatThePolicyDoesNotNameSignsNothing(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 0)
	f := &faultyStore{Writer: w.writer}
	f.publish = func(context.Context, coordinator.Tree, []byte) error {
		t.Error("a checkpoint was signed with it")
		return nil
	}
	q, err := sequencer.Open(sequencer.Config{Store: f, Key: logKey(t), Trust: w.trust})
	testkit.Check(t, err)
	addLeaves(t, connect(t, w.dsn), "writer", 1)
	if err := q.Drain(t.Context()); err == nil || !strings.Contains(err.Error(), "a log key that this coordinator does not have") {
		t.Errorf("drain: %v", err)
	}
}

func TestAddressesOfWitnessesAreChecked(t *testing.T) {
	t.Parallel()
	for _, at := range []sequencer.Endpoint{
		{Name: "w", URL: ""},
		{Name: "w", URL: "witness.example.net"},
		{Name: "w", URL: "ftp://witness.example.net"},
		{Name: "w", URL: "https://user:secret@witness.example.net"},
		{Name: "w", URL: "https://w/?a=b"},
		{Name: "", URL: "https://w"},
	} {
		_, err := sequencer.Open(sequencer.Config{Key: logKey(t), Witnesses: []sequencer.Endpoint{at}})
		if err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%v: %v", at, err)
		}
	}
	twice := []sequencer.Endpoint{{Name: "w", URL: "https://a"}, {Name: "w", URL: "https://b"}}
	if _, err := sequencer.Open(sequencer.Config{Key: logKey(t), Witnesses: twice}); err == nil {
		t.Error("two addresses of one witness")
	}
}
