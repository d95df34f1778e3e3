package dashboard_test

import (
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// size returns how many entries the published log has; the policy is there at first.
func (h *fixture) size() int {
	h.t.Helper()
	a := h.get("/checkpoint")
	if a.status == http.StatusNotFound {
		return 1
	}
	c, err := translog.OpenCheckpoint([]byte(a.body), h.world.Log.Key.VerifierKey)
	testkit.Check(h.t, err)
	return int(c.Size)
}

func TestWhatCompressesIsCompressedForWhoeverAccepts(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.signed("1.0", build(t, "x", "hello.deb"), nil)
	for path, compresses := range map[string]bool{
		"/" + translog.EntriesPath(0, 2):                     true,
		"/body/" + translog.BodyDigest(n.Envelope).String():  true,
		"/api/v1/releases/" + n.ID.String() + "/evidence":    true,
		"/" + translog.TilePath(0, 0, 2):                     false,
		"/checkpoint":                                        false,
		"/tile/entries/000.p/255":                            false, // an error
		"/body/" + attest.SHA256([]byte("nothing")).String(): false,
	} {
		plain, packed := h.get(path), h.get(path, "Accept-Encoding", "gzip")
		if plain.header.Get("Content-Encoding") != "" {
			t.Errorf("%s: compressed without being asked", path)
		}
		if got := packed.header.Get("Content-Encoding") == "gzip"; got != compresses {
			t.Errorf("%s: compressed %v, want %v", path, got, compresses)
			continue
		}
		if !compresses {
			continue
		}
		if plain.header.Get("Vary") != "Accept-Encoding" || packed.header.Get("Vary") != "Accept-Encoding" || plain.header.Get("Etag") == packed.header.Get("Etag") {
			t.Errorf("%s: caches would mix the two up: %v, %v", path, plain.header, packed.header)
		}
		r, err := gzip.NewReader(strings.NewReader(packed.body))
		testkit.Check(t, err)
		if unpacked, err := io.ReadAll(r); err != nil || string(unpacked) != plain.body {
			t.Errorf("%s: the compressed one is another: %v", path, err)
		}
	}
}

func TestTheLogAnswersHeadAndSaysWhatItHasNot(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1")
	h.publish()
	for _, path := range []string{
		"/checkpoint", "/tile/0/000.p/2", "/tile/0/000.p/3", "/tile/0/0", "/tile/entries/000.p/1", "/body/" + translog.BodyDigest(n.Envelope).String(), "/body/x",
	} {
		get, head := h.get(path), sendRequest(t, h.server, http.MethodHead, path)
		if get.status != head.status || head.body != "" || get.header.Get("Content-Type") != head.header.Get("Content-Type") ||
			get.status == 200 && get.header.Get("Content-Length") != head.header.Get("Content-Length") || get.header.Get("Cache-Control") != head.header.Get("Cache-Control") {
			t.Errorf("%s: GET %d %v, HEAD %d %v", path, get.status, get.header, head.status, head.header)
		}
	}
	for path, text := range map[string]string{
		"/tile/0/000.p/3":      "The published log is too short for this tile",
		"/tile/5/000":          "The published log is too short for this tile",
		"/tile/entries/001":    "The published log is too short for this tile",
		"/tile/0/0":            "This is not the path of a tile",
		"/tile/64/000":         "This is not the path of a tile",
		"/tile/entries/000.p/": "This is not the path of a tile",
	} {
		if a := h.get(path); a.status != 404 || !strings.Contains(a.body, text) || a.header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s: %d %q, %v", path, a.status, a.body, a.header)
		}
	}
}

func TestBodiesInTheLogStayWhenTheirRequestIsOpenedAnew(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	h.vote(n.ID, 0, build(t, "x", "planted.deb"))
	h.vote(n.ID, 0, build(t, "y", "planted.deb"))
	for i := 1; i < rebuilders-1; i++ { // the other rebuilders, except the last, fail to build
		h.report(n.ID, i, attest.BuildFailed)
	}
	h.evaluate()
	proofs, err := h.writer.UnloggedEquivocations(t.Context(), 10)
	testkit.Check(t, err)
	if len(proofs) != 1 {
		t.Fatalf("%d proofs, want one", len(proofs))
	}
	p := proofs[0]
	r, err := attest.NewRecord(h.world.Coordinator.Name(), attest.RecordEquivocation, p.First, p.Second)
	testkit.Check(t, err)
	sealed, err := r.Seal(h.world.Coordinator)
	testkit.Check(t, err)
	entry := h.entry(sealed, h.world.Coordinator)
	for _, e := range []*attest.Envelope{p.First, p.Second} {
		entry.Bodies[e.Digest()], err = e.Encode()
		testkit.Check(t, err)
	}
	testkit.Check(t, h.writer.LogEquivocation(t.Context(), p, entry))
	path := "/body/" + p.First.Digest().String()
	if a := h.get(path); a.status != 404 {
		t.Errorf("before a checkpoint covers it: status %d", a.status)
	}
	h.publish()
	before := h.page(path)
	h.attempt(h.requestOf(n.ID), nil, 2)
	h.publish()
	if h.page(path) != before {
		t.Error("the body is another")
	}
}

// cosigned is a reader whose checkpoints the world's witnesses have cosigned.
type cosigned struct {
	dashboard.Reader

	h *fixture
}

func (c cosigned) Checkpoint(ctx context.Context) ([]byte, error) {
	signed, err := c.Reader.Checkpoint(ctx)
	if err != nil {
		return nil, err
	}
	return c.h.world.Log.Cosign(c.h.t, signed), nil
}

func TestWitnessesAreShownWithTheTimesOfTheirCosignatures(t *testing.T) {
	t.Parallel()
	h := newFixtureWith(t, 3)
	h.publish()
	h.world.Log.Now, h.world.Log.Witnesses = evidencetest.Opened, h.world.Witnesses[:2] // the third is away
	h.server = serve(t, cosigned{h.reader, h}, h.logged)
	page := decode[dashboard.Log](h, "/api/v1/log")
	want := []dashboard.LogWitness{
		{Name: "witness-1", Operator: "operator-of-witness-1", At: evidencetest.Opened},
		{Name: "witness-2", Operator: "operator-of-witness-2", At: evidencetest.Opened + 1},
		{Name: "witness-3", Operator: "operator-of-witness-3"},
	}
	if diff := cmp.Diff(want, page.Witnesses); diff != "" || page.Quorum != 2 || page.Unwitnessed {
		t.Errorf("log %+v; witnesses (-want +got):\n%s", page, diff)
	}
	html := h.page("/log")
	wantText(t, html, "2 of 3 must cosign", "witness-1 (operator-of-witness-1) at "+evidencetest.Opened.String(), "witness-3 (operator-of-witness-3) not yet")
	n := h.open("hello", "1.0")
	if r := decode[dashboard.Release](h, "/api/v1/releases/"+n.ID.String()); r.Unwitnessed {
		t.Error("a release under a policy with witnesses is called unwitnessed")
	}
}

// watched is a reader whose newest checkpoints some witnesses have cosigned.
type watched struct {
	*store.Reader

	h *fixture
}

func (w watched) Checkpoints(ctx context.Context, limit int) ([]coordinator.CheckpointView, error) {
	found, err := w.Reader.Checkpoints(ctx, limit)
	for i := range found {
		found[i].Note = w.h.world.Log.Cosign(w.h.t, found[i].Note)
	}
	return found, err
}

func TestAWitnessThatCosignsNothingIsCalledLate(t *testing.T) {
	t.Parallel()
	h := newFixtureWith(t, 3)
	for _, version := range []string{"1", "2", "3"} {
		h.open("hello", version)
		h.publish()
	}
	h.world.Log.Now, h.world.Log.Witnesses = evidencetest.Opened, h.world.Witnesses[:2] // the third is away
	h.server = serve(t, watched{h.reader, h}, h.logged)
	records := decode[dashboard.Log](h, "/api/v1/log").Records
	if len(records) != 3 || records[0].Cosigned != 3 || records[0].Delay != 0 || records[1].Delay != 1 || records[0].Late() || !records[2].Late() {
		t.Errorf("records of the witnesses: %+v", records)
	}
	wantText(t, h.page("/log"), "cosigned none of the newest checkpoints", "Seconds behind the fastest witness")
	wantText(t, h.page("/"), "witness-3 of operator-of-witness-3 cosigned none of the last 3 checkpoints")
}
