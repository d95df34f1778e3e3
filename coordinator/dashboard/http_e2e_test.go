//go:build e2e

package dashboard_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// wantTiles checks how a log of 301 entries is served.
func wantTiles(t *testing.T, h *fixture) {
	t.Helper()
	note := h.get("/checkpoint")
	if got := note.header.Get("Content-Type") + "; " + note.header.Get("Cache-Control"); got != "text/plain; charset=utf-8; public, max-age=3" {
		t.Errorf("checkpoint: %s", got)
	}
	c, err := translog.OpenCheckpoint([]byte(note.body), h.world.Log.Key.VerifierKey)
	testkit.Check(t, err)
	if c.Size != 301 {
		t.Fatalf("tree size %d, want 301", c.Size)
	}
	// The root follows from the entries alone, as any client computes it.
	var leaves [][]byte
	for _, path := range []string{translog.EntriesPath(0, 256), translog.EntriesPath(1, 45)} {
		a := h.get("/" + path)
		if a.header.Get("Content-Type") != "application/octet-stream" || !strings.Contains(a.header.Get("Cache-Control"), "immutable") {
			t.Errorf("%s: header %v", path, a.header)
		}
		entries, err := translog.ParseEntries([]byte(a.body))
		testkit.Check(t, err)
		leaves = append(leaves, entries...)
		zipped := h.get("/"+path, "Accept-Encoding", "br, gzip")
		if zipped.header.Get("Content-Encoding") != "gzip" || zipped.header.Get("Vary") != "Accept-Encoding" {
			t.Fatalf("%s with gzip: header %v", path, zipped.header)
		}
		unzip, err := gzip.NewReader(strings.NewReader(zipped.body))
		testkit.Check(t, err)
		plain, err := io.ReadAll(unzip)
		testkit.Check(t, err)
		if string(plain) != a.body {
			t.Errorf("%s: the compressed bundle is another", path)
		}
		if refused := h.get("/"+path, "Accept-Encoding", "gzip;q=0, identity"); refused.header.Get("Content-Encoding") != "" {
			t.Errorf("%s was compressed for a client that refuses it", path)
		}
	}
	if root := rootOf(t, leaves); root != c.Root {
		t.Errorf("root of the entries %v, of the checkpoint %v", root, c.Root)
	}
	tile := h.page("/" + translog.TilePath(0, 1, 45))
	for i, leaf := range leaves[256:] {
		if hash := translog.LeafHash(leaf); !bytes.Equal([]byte(tile[i*32:(i+1)*32]), hash[:]) {
			t.Fatalf("hash %d of the partial tile is another", i)
		}
	}
	if len(h.page("/tile/1/000.p/1")) != 32 {
		t.Error("level 1 is not one hash")
	}
	e := decode[dashboard.Entry](h, "/api/v1/log/299")
	if e.Hash != translog.LeafHash(leaves[299]) {
		t.Error("entry 299 has another hash")
	}
	body := h.get("/body/" + e.Statement.String())
	envelope, err := attest.ParseEnvelope([]byte(body.body))
	testkit.Check(t, err)
	if translog.BodyDigest(envelope) != e.Statement || !strings.Contains(body.header.Get("Cache-Control"), "immutable") {
		t.Error("the body of entry 299 is another, or may not be kept")
	}
	wantText(t, h.page("/log"), "301", c.Root.String(), h.world.Log.Key.VerifierKey.String(), "unwitnessed")
	wantText(t, h.page("/log/299"), e.Statement.String(), "hashedRekordV002")
}
