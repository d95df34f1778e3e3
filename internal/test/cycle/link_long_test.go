//go:build long

package cycle_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// packHello writes a package of hello 1.0 that contains its own path, so that no two are equal.
func packHello(t *testing.T, path string) harness.Built {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"DEBIAN/control": {Data: []byte("Package: hello\nVersion: 1.0\nArchitecture: amd64\n")},
		"content":        {Data: []byte(path)},
	}); err != nil {
		t.Fatal(err)
	}
	// repro-threshold reads only xz. The checks of dpkg-deb would depend on the umask.
	harness.Succeed(t, "", nil, "dpkg-deb", "--nocheck", "-Zxz", "--build", dir, path)
	file, err := os.ReadFile(path)
	testkit.Check(t, err)
	artifact, state, err := attest.HashArtifact(bytes.NewReader(file), "hello_1.0_amd64.deb", "deb")
	testkit.Check(t, err)
	return harness.Built{Files: [][]byte{file}, Artifacts: attest.Artifacts{artifact}, States: []attest.State{state}}
}

// saveLinkKey writes the key that the dashboard serves into a file.
func saveLinkKey(t *testing.T, h *harness.Installation, path string) {
	t.Helper()
	var keys struct {
		Current []string `json:"current"`
	}
	testkit.Eventually(t, "the link key", func() bool {
		return json.Unmarshal([]byte(h.Page(t, "/api/v1/meta/public-keys")), &keys) == nil && len(keys.Current) == 1
	})
	testkit.Check(t, os.WriteFile(path, []byte(keys.Current[0]), 0o600))
}

func TestLongReproThresholdAcceptsOnlyWhatAQuorumBuilt(t *testing.T) {
	root := postgrestest.DebianRoot(t, "forky", "repro-threshold")
	agreed := packHello(t, filepath.Join(root, "agreed.deb"))
	packHello(t, filepath.Join(root, "other.deb"))
	h := harness.Start(t, harness.Options{Rebuilders: 3, Threshold: 2, Change: func(p *policy.Policy) { p.LinkKey = harness.LinkKey(t).VerifierKey }})
	saveLinkKey(t, h, filepath.Join(root, "key.pem"))
	server := h.StartDashboard(t)

	// The words tell a refusal from a program that did not get so far.
	const accepted, refused = "with 1/1 required signatures", "only 0/1 required signatures"
	verify := func(when, file, want string) {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), "chroot", root, "/usr/bin/repro-threshold", "plumbing", "verify",
			"-S", "/key.pem", "-R", server.URL, "-t", "1", file).CombinedOutput()
		if (err == nil) != (want == accepted) || !bytes.Contains(out, []byte(want)) || bytes.Contains(out, []byte("Failed to fetch")) {
			t.Errorf("%s %s: %v, %s; want %q", file, when, err, out, want)
		}
	}
	release := h.Submit(t, h.Request(t, "1.0", nil))
	vote := func(key attest.SigningKey) {
		t.Helper()
		v := h.Statement(t, release, key, agreed)
		h.Publish(t, key.Name(), v)
		h.AwaitCounted(t, key.Name(), v)
	}
	attested := func() bool { return strings.Contains(h.Page(t, "/api/v0/pkgs/list"), `"has_attestation":true`) }

	vote(h.Rebuilders[0])
	verify("before the quorum", "/agreed.deb", refused)

	vote(h.Rebuilders[1])
	h.Publish(t, h.Rebuilders[2].Name(), h.Statement(t, release, h.Rebuilders[2], agreed)) // it may be too late to count
	testkit.Eventually(t, "the attestation", attested)
	verify("after the signature", "/agreed.deb", accepted)
	verify("after the signature", "/other.deb", refused)

	if _, err := h.PublisherConn.Withdraw(t.Context(), withdrawal(t, release, attest.RolePublisher, h.Publisher)); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the end of the attestation", func() bool { return !attested() })
	verify("after the withdrawal", "/agreed.deb", refused)
}
