package sequencer_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMain(m *testing.M) { storetest.Main(m) }

func logKey(t testing.TB) attest.SigningKey {
	_, private, err := ed25519.GenerateKey(rand.Reader)
	testkit.Check(t, err)
	key, err := attest.NewSigningKey("log.example.org", private)
	testkit.Check(t, err)
	return key
}

func openWriter(t testing.TB, dsn string) *store.Writer {
	w, err := store.OpenWriter(t.Context(), dsn, nil)
	testkit.Check(t, err)
	t.Cleanup(w.Close)
	return w
}

func newSequencer(t testing.TB, s sequencer.Store, key attest.SigningKey) *sequencer.Sequencer {
	q, err := sequencer.New(s, key, nil)
	testkit.Check(t, err)
	return q
}

// connect opens a direct connection to the database dsn, with the schema reprosign in its
// search path.
func connect(t testing.TB, dsn string) *pgx.Conn {
	config, err := pgx.ParseConfig(dsn)
	testkit.Check(t, err)
	config.RuntimeParams["search_path"] = "reprosign, pg_temp"
	c, err := pgx.ConnectConfig(t.Context(), config)
	testkit.Check(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

// addLeaves inserts n pending log leaves. Each leaf consists of writer and a number that
// counts from 0.
func addLeaves(t testing.TB, c *pgx.Conn, writer string, n int) {
	t.Helper()
	for i := range n {
		leaf := fmt.Appendf(nil, "%s %d", writer, i)
		hash := tlog.RecordHash(leaf)
		_, err := c.Exec(t.Context(), `
			WITH l AS (INSERT INTO log_leaves (leaf, leaf_hash) VALUES ($1, $2::bytea) RETURNING id, leaf_hash)
			INSERT INTO log_pending SELECT id, leaf_hash FROM l`, leaf, hash[:])
		testkit.Check(t, err)
	}
}

// verifyLog reads the published log from its checkpoint and tiles, as an outsider does, and
// returns its leaves. It verifies the hash and the inclusion proof of every 97th leaf and
// of the last leaf.
func verifyLog(t testing.TB, dsn string, key attest.SigningKey, q *sequencer.Sequencer) []string {
	t.Helper()
	r, err := store.OpenReader(t.Context(), dsn)
	testkit.Check(t, err)
	defer r.Close()
	note, err := r.Checkpoint(t.Context())
	testkit.Check(t, err)
	c, err := translog.OpenCheckpoint(note, key.VerifierKey)
	testkit.Check(t, err)
	var leaves []string
	for first := int64(0); first < c.Size; first += translog.TileWidth {
		width := int(min(c.Size-first, translog.TileWidth))
		bundle, err := r.Tile(t.Context(), tlog.Tile{H: translog.TileHeight, L: translog.EntriesLevel, N: first / translog.TileWidth, W: width})
		testkit.Check(t, err)
		for len(bundle) > 0 {
			n := int(bundle[0])<<8 | int(bundle[1])
			leaves, bundle = append(leaves, string(bundle[2:2+n])), bundle[2+n:]
		}
	}
	tiles := tileReader{t, r}
	reader := tlog.TileHashReader(tlog.Tree{N: c.Size, Hash: c.Root}, tiles)
	for i, leaf := range leaves {
		if i%97 != 0 && i != len(leaves)-1 {
			continue
		}
		hashes, err := reader.ReadHashes([]int64{tlog.StoredHashIndex(0, int64(i))})
		testkit.Check(t, err)
		if hashes[0] != tlog.RecordHash([]byte(leaf)) {
			t.Fatalf("entry %d is not the one in the tree", i)
		}
		p, err := q.Proof(t.Context(), int64(i), nil)
		testkit.Check(t, err)
		if _, err := p.Verify([]byte(leaf), key.VerifierKey); err != nil {
			t.Fatalf("proof of entry %d: %v", i, err)
		}
	}
	return leaves
}

// tileReader serves published tiles to x/mod's verifying reader.
type tileReader struct {
	t testing.TB
	r *store.Reader
}

func (t tileReader) Height() int { return translog.TileHeight }

func (t tileReader) ReadTiles(tiles []tlog.Tile) ([][]byte, error) {
	var out [][]byte
	for _, tile := range tiles {
		data, err := t.r.Tile(t.t.Context(), tile)
		if err != nil {
			return nil, err
		}
		out = append(out, data)
	}
	return out, nil
}

func (t tileReader) SaveTiles([]tlog.Tile, [][]byte) {}

func TestCompetingIntegratorsPlaceEveryLeafOnce(t *testing.T) {
	t.Parallel()
	const writers, each = 4, 400
	dsn := storetest.Borrow(t).DSN
	key := logKey(t)
	var sequencers []*sequencer.Sequencer
	for range 2 {
		sequencers = append(sequencers, newSequencer(t, openWriter(t, dsn), key))
	}
	var adding, draining sync.WaitGroup
	done := make(chan struct{})
	for i := range writers {
		c := connect(t, dsn)
		adding.Go(func() { addLeaves(t, c, fmt.Sprintf("writer-%d", i), each) })
	}
	for i := range 6 {
		draining.Go(func() {
			for {
				if err := sequencers[i%2].Drain(t.Context()); err != nil {
					t.Errorf("draining: %v", err)
					return
				}
				select {
				case <-done:
					return
				default:
				}
			}
		})
	}
	adding.Wait()
	close(done)
	draining.Wait()
	testkit.Check(t, sequencers[0].Drain(t.Context()))
	leaves := verifyLog(t, dsn, key, sequencers[0])
	seen := map[string]int{}
	for _, l := range leaves {
		seen[l]++
	}
	if len(leaves) != writers*each || len(seen) != writers*each {
		t.Errorf("%d leaves, %d of them distinct, want %d", len(leaves), len(seen), writers*each)
	}
}

func TestRunPublishesWhatIsAddedAndEndsWithItsContext(t *testing.T) {
	t.Parallel()
	dsn := storetest.Borrow(t).DSN
	key := logKey(t)
	w := openWriter(t, dsn)
	q := newSequencer(t, w, key)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- q.Run(ctx) }()
	c := connect(t, dsn)
	addLeaves(t, c, "writer", 3)
	_, err := c.Exec(t.Context(), `SELECT pg_notify('reprosign', 'outbox')`)
	testkit.Check(t, err)
	testkit.Eventually(t, "a checkpoint of size 3", func() bool {
		tree, _, err := w.Checkpoint(t.Context())
		return err == nil && tree.Size == 3
	})
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("Run ended with %v", err)
	}
}

// faultyStore is a store whose methods a test can replace, to inject a failure or to act
// before a step. If a hook is nil, the real method runs.
type faultyStore struct {
	*store.Writer

	integrate   func(context.Context, int, coordinator.Grow) (int, error)
	publish     func(context.Context, coordinator.Tree, []byte) error
	publishSeen func(context.Context, coordinator.Tree, []byte, coordinator.Seen) error
}

func (f *faultyStore) PublishSeen(ctx context.Context, tree coordinator.Tree, note []byte, seen coordinator.Seen) error {
	if f.publishSeen != nil {
		return f.publishSeen(ctx, tree, note, seen)
	}
	return f.Writer.PublishSeen(ctx, tree, note, seen)
}

func (f *faultyStore) Integrate(ctx context.Context, limit int, grow coordinator.Grow) (int, error) {
	if f.integrate != nil {
		return f.integrate(ctx, limit, grow)
	}
	return f.Writer.Integrate(ctx, limit, grow)
}

func (f *faultyStore) Publish(ctx context.Context, tree coordinator.Tree, note []byte) error {
	if f.publish != nil {
		return f.publish(ctx, tree, note)
	}
	return f.Writer.Publish(ctx, tree, note)
}

var emptyRoot = tlog.Hash(attest.SHA256(nil))

var errFault = errors.New("fault of the test")

func TestRolledBackIntegrationIsNeverSigned(t *testing.T) {
	t.Parallel()
	dsn := storetest.Borrow(t).DSN
	key := logKey(t)
	f := &faultyStore{Writer: openWriter(t, dsn)}
	var noted []coordinator.Tree
	f.publish = func(ctx context.Context, tree coordinator.Tree, note []byte) error {
		noted = append(noted, tree)
		return f.Writer.Publish(ctx, tree, note)
	}
	q := newSequencer(t, f, key)
	testkit.Check(t, q.Drain(t.Context())) // the empty tree
	c := connect(t, dsn)
	addLeaves(t, c, "writer", 5)

	// The new tree is computed, and then its transaction fails.
	f.integrate = func(ctx context.Context, limit int, grow coordinator.Grow) (int, error) {
		return f.Writer.Integrate(ctx, limit, func(old coordinator.Tree, leaves []tlog.Hash, read func([]tlog.Tile) ([][]byte, error)) (coordinator.Tree, []coordinator.Tile, error) {
			if _, _, err := grow(old, leaves, read); err != nil {
				return coordinator.Tree{}, nil, err
			}
			return coordinator.Tree{}, nil, errFault
		})
	}
	if err := q.Drain(t.Context()); !errors.Is(err, errFault) {
		t.Fatalf("drain: %v, want the fault", err)
	}
	// Another integrator gets in between: the update of the state row finds
	// another size and the transaction is rolled back.
	f.integrate = func(ctx context.Context, limit int, grow coordinator.Grow) (int, error) {
		return f.Writer.Integrate(ctx, limit, func(old coordinator.Tree, leaves []tlog.Hash, read func([]tlog.Tile) ([][]byte, error)) (coordinator.Tree, []coordinator.Tile, error) {
			tree, tiles, err := grow(old, leaves, read)
			tree.Size++
			return tree, tiles, err
		})
	}
	if err := q.Drain(t.Context()); err == nil {
		t.Fatal("a tree of the wrong size was committed")
	}
	if len(noted) != 1 || noted[0].Size != 0 {
		t.Fatalf("signed %v, want the empty tree alone", noted)
	}
	f.integrate = nil
	testkit.Check(t, q.Drain(t.Context()))
	if leaves := verifyLog(t, dsn, key, q); len(leaves) != 5 {
		t.Errorf("%d leaves, want 5", len(leaves))
	}
}

func TestCrashBetweenCommitAndPublicationIsMadeGood(t *testing.T) {
	t.Parallel()
	dsn := storetest.Borrow(t).DSN
	key := logKey(t)
	f := &faultyStore{Writer: openWriter(t, dsn)}
	f.publish = func(context.Context, coordinator.Tree, []byte) error { return errFault }
	addLeaves(t, connect(t, dsn), "writer", 300)
	if err := newSequencer(t, f, key).Drain(t.Context()); !errors.Is(err, errFault) {
		t.Fatalf("drain: %v, want the fault", err)
	}
	if _, published, err := f.Committed(t.Context()); err != nil || published {
		t.Fatalf("published %v, %v", published, err)
	}
	next := newSequencer(t, openWriter(t, dsn), key) // the process that comes after
	testkit.Check(t, next.Drain(t.Context()))
	if leaves := verifyLog(t, dsn, key, next); len(leaves) != 300 {
		t.Errorf("%d leaves, want 300", len(leaves))
	}
}

func TestForkedDatabaseIsNotSigned(t *testing.T) {
	t.Parallel()
	const putBack = `
			DELETE FROM log_checkpoints WHERE size > 3;
			DELETE FROM log_entries WHERE index >= 3;
			UPDATE log_tiles SET data = substring(data FOR 3 * 32);
			UPDATE log_state SET size = 3, root = (SELECT root FROM log_checkpoints WHERE size = 3)`
	for _, test := range []struct {
		name, sql string
		grown     int // entries after that; 6 were signed
	}{
		{"put back to size 3, grown beyond", putBack, 5},
		{"put back to size 3, grown to the old size", putBack, 3},
		{"put back to size 3, grown to less", putBack, 1},
		{"leaf changed", `UPDATE log_tiles SET data = substring(data FOR 32) || sha256('x') || substring(data FROM 65)`, 5},
		{"root changed", `UPDATE log_state SET root = sha256('x')`, 5},
	} {
		t.Run(test.name, func(t *testing.T) {
			dsn := storetest.Borrow(t).DSN
			key := logKey(t)
			f := &faultyStore{Writer: openWriter(t, dsn)}
			q := newSequencer(t, f, key)
			c := connect(t, dsn)
			for range 2 {
				addLeaves(t, c, "first", 3)
				testkit.Check(t, q.Drain(t.Context()))
			}
			// session_replication_role takes the triggers off, as a restore does.
			_, err := c.Exec(t.Context(), `SET session_replication_role = replica;`+test.sql)
			testkit.Check(t, err)
			addLeaves(t, c, "second", test.grown)
			f.publish = func(_ context.Context, tree coordinator.Tree, _ []byte) error {
				t.Errorf("a checkpoint of size %d was signed", tree.Size)
				return nil
			}
			for range 2 { // and also not when it is tried again
				if err := q.Drain(t.Context()); !errors.Is(err, coordinator.ErrForked) {
					t.Errorf("drain: %v, want ErrForked", err)
				}
			}
		})
	}
}

func TestASequencerThatHangsIsNotAliveAndOneThatFailsIs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hangs, ended := make(chan struct{}), make(chan error)
		q := newSequencer(t, &faultyStore{integrate: func(context.Context, int, coordinator.Grow) (int, error) {
			<-hangs
			return 0, errFault
		}}, logKey(t))
		go func() { ended <- q.Drain(t.Context()) }()
		<-time.After(time.Hour)
		if err := q.Alive(t.Context()); err == nil {
			t.Error("it is alive after an hour without an answer")
		}
		close(hangs)
		if err := <-ended; !errors.Is(err, errFault) {
			t.Errorf("drain: %v, want the fault", err)
		}
		if err := q.Alive(t.Context()); err != nil {
			t.Errorf("after a fault: %v", err)
		}
	})
}
