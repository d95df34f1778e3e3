package store_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// delivered is a release with one file of two pieces, which alpha and beta build alike and gamma differently.
type delivered struct {
	*fixture

	id            attest.Digest
	name          string
	agreed, other []byte
	quota         int64
}

func (w *fixture) toDeliver(version string) *delivered {
	w.t.Helper()
	d := &delivered{fixture: w, name: "hello_" + version + ".deb", quota: 1 << 30}
	d.id = w.open("hello", version, rules{invited: operators("alpha", "beta", "gamma"), threshold: 2}).ID
	agreed, other := strings.Repeat("a", bus.MaxPiece), strings.Repeat("b", bus.MaxPiece)
	d.agreed, d.other = []byte(d.name+agreed), []byte(d.name+other)
	w.ingest(w.vote(d.id, "alpha", build(w.t, agreed, d.name)), w.vote(d.id, "beta", build(w.t, agreed, d.name)), w.vote(d.id, "gamma", build(w.t, other, d.name)))
	return d
}

func (d *delivered) sign() *delivered {
	d.t.Helper()
	d.decide(d.id, fingerprint)
	d.publish()
	for _, j := range d.jobs() {
		testkit.Check(d.t, d.writer.FinishJob(d.t.Context(), d.made(j)))
	}
	return d
}

func (d *delivered) request() coordinator.DeliveryState {
	d.t.Helper()
	state, err := d.writer.RequestArtifacts(d.t.Context(), bus.DeliveryRequest{Release: d.id, Names: []string{d.name}}, 1<<30)
	testkit.Check(d.t, err)
	return state
}

func (d *delivered) offered(rebuilder string, leaving, fromGit bool) coordinator.Offered {
	return coordinator.Offered{Offer: bus.Offer{Release: d.id, Leaving: leaving}, Rebuilder: rebuilder, FromGit: fromGit, Keep: time.Hour, Quota: d.quota}
}

// asked reports whether an offer is answered with a file to upload.
func (d *delivered) asked(o coordinator.Offered) bool {
	d.t.Helper()
	next, err := d.writer.NextUpload(d.t.Context(), o)
	testkit.Check(d.t, err)
	return next != nil
}

func (d *delivered) file(content []byte) bus.RepositoryFile {
	return bus.RepositoryFile{SHA256: attest.SHA256(content), Size: int64(len(content))}
}

// send sends a piece of content as one of the file named.
func (d *delivered) send(rebuilder string, named, content []byte, number int) (wrong bool, err error) {
	f := bus.BuildFile{Release: d.id, Kind: bus.FileArtifact, Name: d.name, File: d.file(named)}
	data := slices.Collect(slices.Chunk(content, bus.MaxPiece))[number]
	return d.writer.StoreArtifactPiece(d.t.Context(), rebuilder, bus.BuildPiece{File: f, Number: number, Data: data})
}

func (d *delivered) upload(o coordinator.Offered, content []byte) {
	d.t.Helper()
	if !d.asked(o) {
		d.t.Fatalf("%s is not asked for the file", o.Rebuilder)
	}
	for _, number := range []int{0, 0, 1, 1} { // every message can arrive twice
		if wrong, err := d.send(o.Rebuilder, content, content, number); wrong || err != nil {
			d.t.Fatalf("piece %d of %s: wrong %v, %v", number, o.Rebuilder, wrong, err)
		}
	}
}

// downloads reports whether a publisher gets this content.
func (d *delivered) downloads(content []byte) bool {
	d.t.Helper()
	var got []byte
	for number := range 2 {
		data, err := d.writer.ArtifactPiece(d.t.Context(), bus.ArtifactPiece{Release: d.id, Name: d.name, PieceOf: bus.PieceOf{File: d.file(content), Number: number}})
		if errors.Is(err, coordinator.ErrNotFound) {
			return false
		}
		testkit.Check(d.t, err)
		got = append(got, data...)
	}
	return bytes.Equal(got, content)
}

// changeCopies sets columns of all copies, so that no result depends on how long the test takes.
func (w *fixture) changeCopies(assignments string) {
	w.t.Helper()
	_, err := w.owner.Exec(w.t.Context(), `UPDATE delivery_copies SET `+assignments)
	testkit.Check(w.t, err)
}

func (w *fixture) wantCopies(limit int64, want int) {
	w.t.Helper()
	testkit.Check(w.t, w.writer.DropCopies(w.t.Context(), limit))
	if got := w.count(`SELECT count(*) FROM delivery_copies`); got != want {
		w.t.Errorf("%d copies stay, want %d", got, want)
	}
}

func TestOneRebuilderOfTheAgreedSetIsAskedAndTheNextIfItFails(t *testing.T) {
	t.Parallel()
	d := newFixture(t).toDeliver("1.0").sign()
	alpha, beta := d.offered("alpha", false, false), d.offered("beta", false, false)
	if d.asked(alpha) || d.asked(d.offered("alpha", true, false)) || d.asked(d.offered("alpha", false, true)) {
		t.Error("a file is copied that no publisher has asked for")
	}
	if s, err := d.writer.RequestArtifacts(t.Context(), bus.DeliveryRequest{Release: d.id, Names: []string{d.name}}, 1); err != nil || s.Size != int64(len(d.agreed)) || d.asked(alpha) {
		t.Errorf("a file past the limit is requested: %+v, %v", s, err)
	}
	if s := d.request(); !slices.Equal(s.Asked, []string{"alpha", "beta"}) {
		t.Errorf("asked: %v", s.Asked)
	}
	if d.asked(d.offered("gamma", false, false)) || !d.asked(alpha) {
		t.Fatal("gamma is asked, which built another file, or alpha is not")
	}
	for _, c := range []struct {
		what, rebuilder string
		named           []byte
		number          int
	}{{"without being asked", "beta", d.agreed, 0}, {"of another file", "alpha", d.other, 0}, {"out of order", "alpha", d.agreed, 1}} {
		if _, err := d.send(c.rebuilder, c.named, c.named, c.number); !errors.Is(err, coordinator.ErrNotFound) {
			t.Errorf("a piece %s: %v", c.what, err)
		}
	}
	d.changeCopies(`begun_at = now() + interval '1 hour', used_at = now() + interval '1 hour'`)
	if d.asked(beta) {
		t.Error("beta is asked while alpha uploads")
	}
	d.changeCopies(`begun_at = now() - interval '1 minute'`)
	d.request()
	if !d.asked(beta) {
		t.Error("beta is not asked although alpha is slow")
	}

	_, err := d.send("alpha", d.agreed, d.other, 0)
	testkit.Check(t, err)
	if wrong, err := d.send("alpha", d.agreed, d.other, 1); !wrong || err != nil || d.downloads(d.agreed) {
		t.Errorf("other content: wrong %v, %v", wrong, err)
	}
	if s := d.request(); d.asked(alpha) || s.Lost != "" || d.count(`SELECT count(*) FROM delivery_pieces`) != 0 {
		t.Errorf("alpha is asked again, its pieces stay, or the file counts as lost: %+v", s)
	}
	d.upload(beta, d.agreed)
	if s := d.request(); !slices.Equal(s.Stored, []string{d.name}) || !d.downloads(d.agreed) {
		t.Errorf("after beta's upload: %+v", s)
	}

	_, err = d.withdrawFile(attest.SHA256(d.agreed), attest.At(d.now()))
	testkit.Check(t, err)
	if s := d.request(); s.Withdrawn != d.name || d.downloads(d.agreed) {
		t.Errorf("a withdrawn file is handed out: %+v", s)
	}
}

func TestAnUploadHasStoppedOnlyWhenItsPieceIsOverdue(t *testing.T) {
	t.Parallel()
	d := newFixture(t).toDeliver("1.0").sign()
	d.request()
	if !d.asked(d.offered("alpha", false, false)) {
		t.Fatal("alpha is not asked")
	}
	for silence, stopped := range map[string]bool{"4 seconds": false, "21 seconds": true} {
		d.changeCopies(`used_at = now() - interval '` + silence + `'`)
		if s := d.request(); (s.Asked != nil) != stopped {
			t.Errorf("after %s without a piece, the publisher waits for %v", silence, s.Asked)
		}
	}
}

func TestUploadsUnderTheEmbargoTellNobodyWhatOthersBuilt(t *testing.T) {
	t.Parallel()
	d := newFixture(t).toDeliver("1.0")
	d.request()
	if d.asked(d.offered("alpha", false, true)) || d.asked(d.offered("alpha", true, false)) || d.asked(d.offered("delta", true, true)) {
		t.Error("under the embargo, a file is accepted from an agent that stays, is not from Git, or has no vote")
	}
	d.upload(d.offered("alpha", true, true), d.agreed)
	d.upload(d.offered("beta", true, true), d.agreed) // the same again
	d.upload(d.offered("gamma", true, true), d.other)
	if s := d.request(); s.Stored != nil || d.downloads(d.agreed) || d.asked(d.offered("alpha", true, true)) {
		t.Errorf("under the embargo a file is handed out, or asked for twice: %+v", s)
	}
	d.wantCopies(0, 3)

	next := d.toDeliver("2.0")
	next.quota = int64(2*len(d.agreed) - 1)
	if _, err := d.writer.NextUpload(t.Context(), next.offered("alpha", true, true)); !errors.Is(err, coordinator.ErrQuota) {
		t.Errorf("past the quota: %v", err)
	}

	d.sign().wantCopies(1<<30, 1)
	if !d.downloads(d.agreed) || d.downloads(d.other) || d.asked(d.offered("beta", true, true)) {
		t.Error("after the embargo, the one agreed copy is not what counts")
	}
	if !next.asked(next.offered("alpha", true, true)) {
		t.Error("an agreed copy counts for the quota")
	}
}

func TestCopiesStayUntilTheirTimeAndThoseFromGitAreNotDisplacedByOthers(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	git := w.toDeliver("1.0").sign()
	git.upload(git.offered("alpha", true, true), git.agreed)
	var others []*delivered
	for _, version := range []string{"2.0", "3.0"} {
		d := w.toDeliver(version).sign()
		d.request()
		d.upload(d.offered("alpha", false, false), d.agreed)
		others = append(others, d)
	}
	others[0].request()
	w.wantCopies(int64(len(git.agreed)), 2)
	if !git.downloads(git.agreed) || !others[0].downloads(others[0].agreed) {
		t.Error("another copy was removed than the one that was used least recently")
	}
	w.changeCopies(`until = now()`)
	w.wantCopies(1<<30, 0)
	if w.count(`SELECT count(*) FROM delivery_pieces`) != 0 {
		t.Error("pieces stay without their copy")
	}
}
