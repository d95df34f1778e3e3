//go:build e2e

package cycle_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// What comes out of the real processes convinces somebody else's program too.
func TestE2ETheIndependentVerifierAcceptsTheEvidenceOfAWitnessedRelease(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Witnesses: 3})
	b := harness.Build(t, "1.0", "")
	release := h.Submit(t, h.Request(t, "1.0", b.Artifacts))
	h.VoteAll(t, release, b)
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{
		Release: release, WaitFor: bus.StateSigned, WaitSeconds: bus.MaxWait, Evidence: true,
	})
	testkit.Check(t, err)
	trust, err := h.Envelope.Encode()
	testkit.Check(t, err)
	dir := t.TempDir()
	for name, content := range map[string][]byte{"trust.json": trust, "bundle.json": reply.Evidence, b.Artifacts[0].Name: b.Files[0]} {
		testkit.Check(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	python := "/usr/bin/python3" // .ci/setup puts the package cryptography there
	if exec.CommandContext(t.Context(), python, "-c", "import cryptography").Run() != nil {
		python = "python3"
	}
	out, err := exec.CommandContext(t.Context(), python, "-B", testkit.Path("examples/python/verify.py"),
		"--trust", filepath.Join(dir, "trust.json"), filepath.Join(dir, "bundle.json"), filepath.Join(dir, b.Artifacts[0].Name)).CombinedOutput()
	if err != nil || !bytes.HasSuffix(out, []byte("\nverified\n")) {
		t.Errorf("%v\n%s", err, out)
	}
}
