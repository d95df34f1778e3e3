//go:build long

package cycle_test

import (
	"encoding/pem"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/anchor"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// anchorIn starts a coordinator's loop that anchors in a server behind a URL.
func anchorIn(t *testing.T, h *harness.Installation, r *harness.Rekor, at string) {
	t.Helper()
	a, err := anchor.New(anchor.Config{Store: h.Writer, URL: at, Tiles: r.Tiles, Key: r.Key, Log: harness.Logger(t)})
	testkit.Check(t, err)
	testkit.Background(t, a.Run)
}

// signedVersion takes a release to its signature.
func signedVersion(t *testing.T, h *harness.Installation, version string) attest.Digest {
	t.Helper()
	b := harness.Build(t, version, "")
	release := h.Submit(t, h.Request(t, version, b.Artifacts))
	h.VoteAll(t, release, b)
	h.AwaitState(t, release, bus.StateSigned)
	return release
}

// awaitAnchor waits for a release's anchor and verifies it.
func awaitAnchor(t *testing.T, h *harness.Installation, r *harness.Rekor, release attest.Digest) *coordinator.Anchor {
	t.Helper()
	var a *coordinator.Anchor
	testkit.Eventually(t, "anchored", func() bool {
		var err error
		a, err = h.Reader.Anchor(t.Context(), release)
		if err != nil && !errors.Is(err, coordinator.ErrNotFound) {
			t.Fatal(err)
		}
		return err == nil
	})
	var s evidence.Sigstore
	testkit.Check(t, attest.UnmarshalStrict(a.Bundle, 1<<20, &s))
	d, proof, err := s.Open(h.Version.SignerKey, r.Key)
	if err != nil {
		t.Fatalf("anchor does not verify: %v", err)
	}
	if d.Release != release || proof.Index != a.Index || a.Log != harness.RekorOrigin {
		t.Errorf("anchor %+v is of release %s", a, d.Release)
	}
	return a
}

func TestLongAnAnchoredDecisionIsInARealRekorAndItsOutagesOnlyDelay(t *testing.T) {
	h := harness.Start(t, harness.Options{})
	before := signedVersion(t, h, "1.0") // before anybody thought of anchoring
	r := harness.NewRekor(t, harness.RekorDurable)
	anchorIn(t, h, r, r.URL)
	if a := awaitAnchor(t, h, r, before); a.Index != 0 {
		t.Errorf("index %d in an empty log", a.Index)
	}

	r.Kill(t)
	during := signedVersion(t, h, "1.1") // nothing that signs waits for the server
	if _, err := h.Reader.Anchor(t.Context(), during); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("anchored while the server is away: %v", err)
	}
	r.Start(t, strings.TrimPrefix(r.URL, "http://"), harness.RekorDurable)
	if a := awaitAnchor(t, h, r, during); a.Index != 1 {
		t.Errorf("index %d, want 1: the log lives on", a.Index)
	}
	awaitAnchor(t, h, r, signedVersion(t, h, "1.2"))
}

func TestLongStockCosignAcceptsAnAnchorByTheOtherLogsKey(t *testing.T) {
	program, err := exec.CommandContext(t.Context(), "go", "tool", "-modfile="+testkit.Path("tools/cosign.mod"), "-n", "cosign").Output()
	if err != nil {
		t.Fatalf("building cosign: %v; .ci/setup long fetches what it needs", err)
	}
	h := harness.Start(t, harness.Options{})
	r := harness.NewRekor(t, harness.RekorDurable)
	anchorIn(t, h, r, r.URL)
	anchored := awaitAnchor(t, h, r, signedVersion(t, h, "1.0"))
	dir := t.TempDir()
	write := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		testkit.Check(t, os.WriteFile(path, data, 0o600))
		return path
	}
	verify := func(file []byte, log attest.VerifierKey) ([]byte, error) {
		root, err := evidence.TrustedRoot(log, attest.At(time.Now())-3600)
		testkit.Check(t, err)
		cmd := exec.CommandContext(t.Context(), strings.TrimSpace(string(program)), "verify-blob-attestation",
			"--key", write("statement.pub", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: h.Signer.SPKI()})),
			"--bundle", write("anchor.sigstore.json", anchored.Bundle), "--trusted-root", write("trusted_root.json", root),
			"--type", "https://slsa.dev/verification_summary/v1", write("file", file))
		cmd.Env = []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH")}
		return cmd.CombinedOutput()
	}
	file := harness.Build(t, "1.0", "").Files[0]
	if out, err := verify(file, r.Key); err != nil {
		t.Errorf("cosign refuses the anchor: %v: %s", err, out)
	}
	if out, err := verify(append(file, 'x'), r.Key); err == nil {
		t.Errorf("cosign takes another file: %s", out)
	}
	if out, err := verify(file, h.Log.Key.VerifierKey); err == nil {
		t.Errorf("cosign takes our log's key for the other's: %s", out)
	}
}

func TestLongAnAnchorWhoseAnswerWasLostIsFoundInARealRekor(t *testing.T) {
	h := harness.Start(t, harness.Options{})
	r := harness.NewRekor(t, harness.RekorDurable)
	to, err := url.Parse(r.URL)
	testkit.Check(t, err)
	// The entry reaches the log, its answer does not reach us.
	var statuses [2]atomic.Int64 // of lost answers, of those that came
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.ErrorLog = slog.NewLogLogger(harness.Logger(t).Handler(), slog.LevelDebug)
	proxy.ModifyResponse = func(a *http.Response) error {
		if statuses[0].CompareAndSwap(0, int64(a.StatusCode)) {
			return errors.New("answer lost")
		}
		statuses[1].Store(int64(a.StatusCode))
		return nil
	}
	front := httptest.NewServer(proxy)
	t.Cleanup(front.Close)
	anchorIn(t, h, r, front.URL)
	awaitAnchor(t, h, r, signedVersion(t, h, "1.0"))
	if first, second := statuses[0].Load(), statuses[1].Load(); first != http.StatusCreated || second != http.StatusConflict {
		t.Errorf("the server answered %d, then %d: the entry was not found again", first, second)
	}
}
