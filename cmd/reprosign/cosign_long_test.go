//go:build long

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The files that trust export and evidence extract write, as their help says to
// use them. What cosign refuses and ignores is tested beside package evidence.
func TestLongStockCosignAcceptsTheExtractedBundleWithTheExportedRoot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	w := newFixture(t)
	w.write(t, dir)
	w.writeOthers(t, dir)
	in := func(name string) string { return filepath.Join(dir, name) }
	reprosign(t, "trust", "export", "--trust", in("seen-trust.json"), "--bundle", in("seen.evidence.json"), "--dir", in("trust"))
	reprosign(t, "evidence", "extract", in("seen.evidence.json"), "--dir", in("parts"))
	for file, expected := range map[string]bool{w.first.Artifacts[0].Name: true, w.first.Artifacts[1].Name: true, "policy.yaml": false} {
		if accepted, out := cosign(t, dir, "parts/decision.sigstore.json", "--type", documentedType, in(file)); accepted != expected {
			t.Errorf("%s: accepted %v, expected %v: %s", file, accepted, expected, out)
		}
	}
}

func TestLongStockCosignRefusesAnApprovedDecisionForItsFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeApproved(t, dir, strings.Repeat("a1", 20))
	in := func(name string) string { return filepath.Join(dir, name) }
	reprosign(t, "trust", "export", "--trust", in("trust.json"), "--bundle", in("image.iso.evidence.json"), "--dir", in("trust"))
	reprosign(t, "evidence", "extract", in("image.iso.evidence.json"), "--dir", in("parts"))
	const decision = "parts/approved/decision.sigstore.json"
	// Asked for its own type, cosign acts as the versions do that ignore the type.
	for _, kind := range []string{documentedType, attest.ApprovedDecisionType} {
		if accepted, out := cosign(t, dir, decision, "--type", kind, in("image.iso")); accepted {
			t.Errorf("accepted as %s: %s", kind, out)
		}
	}
	// Keys and log are right: it accepts the decision for what it is about.
	data, err := os.ReadFile(in("parts/approved/approval.json"))
	testkit.Check(t, err)
	approval, err := attest.ParseEnvelope(data)
	testkit.Check(t, err)
	about := []string{"--digest", approval.Digest().String(), "--digestAlg", "sha256", "--type"}
	for kind, expected := range map[string]bool{attest.ApprovedDecisionType: true, documentedType: false} {
		if accepted, out := cosign(t, dir, decision, append(about, kind)...); accepted != expected {
			t.Errorf("the approval as %s: accepted %v, expected %v: %s", kind, accepted, expected, out)
		}
	}
}

// documentedType is the type of statement that the manual has cosign ask for.
const documentedType = "https://slsa.dev/verification_summary/v1"

// cosign checks a decision with the keys that were exported to trust below dir. It finds no network.
func cosign(t *testing.T, dir, decision string, args ...string) (accepted bool, output []byte) {
	t.Helper()
	tool, err := exec.CommandContext(t.Context(), "go", "tool", "-modfile=../../tools/cosign.mod", "-n", "cosign").Output()
	if err != nil {
		t.Fatalf("building cosign: %v; .ci/setup long fetches what it needs", err)
	}
	cmd := exec.CommandContext(t.Context(), strings.TrimSpace(string(tool)), append([]string{
		"verify-blob-attestation", "--key", "trust/statement-signer.pub", "--bundle", decision, "--trusted-root", "trust/trusted_root.json",
	}, args...)...)
	nowhere := "http://" + postgrestest.Address(t)
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "HTTP_PROXY=" + nowhere, "HTTPS_PROXY=" + nowhere}
	output, err = cmd.CombinedOutput()
	if (err == nil) != strings.Contains(string(output), "Verified OK") {
		t.Fatalf("status and output differ: %v: %s", err, output)
	}
	return err == nil, output
}
