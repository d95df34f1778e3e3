//go:build long

package e2e_test

import (
	"bytes"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/box/boxtest"
)

// packHello writes a package of hello 1.0 that contains its own path, so that no two are equal.
func packHello(t *testing.T, path string) built {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"DEBIAN/control": {Data: []byte("Package: hello\nVersion: 1.0\nArchitecture: amd64\n")},
		"content":        {Data: []byte(path)},
	}); err != nil {
		t.Fatal(err)
	}
	// repro-threshold reads only xz. The checks of dpkg-deb would depend on the umask.
	succeed(t, "", nil, "dpkg-deb", "--nocheck", "-Zxz", "--build", dir, path)
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	artifact, state, err := attest.HashArtifact(bytes.NewReader(file), "hello_1.0_amd64.deb", "deb")
	if err != nil {
		t.Fatal(err)
	}
	return built{files: [][]byte{file}, artifacts: attest.Artifacts{artifact}, states: []attest.State{state}}
}

// saveLinkKey writes the key that the dashboard serves into a file.
func (h *house) saveLinkKey(t *testing.T, path string) {
	t.Helper()
	var keys struct {
		Current []string `json:"current"`
	}
	h.eventually(t, "the link key", func() bool {
		return json.Unmarshal([]byte(h.fetch(t, "/api/v1/meta/public-keys")), &keys) == nil && len(keys.Current) == 1
	})
	if err := os.WriteFile(path, []byte(keys.Current[0]), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestLongReproThresholdAcceptsOnlyWhatAQuorumBuilt(t *testing.T) {
	root := boxtest.DebianRoot(t, "forky", "repro-threshold")
	agreed := packHello(t, filepath.Join(root, "agreed.deb"))
	packHello(t, filepath.Join(root, "other.deb"))
	h := newHouse(t, houseOptions{rebuilders: 3, threshold: 2, change: func(p *policy.Policy) { p.LinkKey = linkKey(t).VerifierKey }})
	h.saveLinkKey(t, filepath.Join(root, "key.pem"))
	board, err := dashboard.New(dashboard.Config{Reader: h.reader})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(board.Handler())
	t.Cleanup(server.Close)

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
	release := h.submit(t, h.request(t, "1.0", nil))
	vote := func(key attest.SigningKey) {
		t.Helper()
		v := h.statement(t, release, key, agreed)
		h.publish(t, key.Name(), v)
		h.awaitCounted(t, key.Name(), v)
	}
	attested := func() bool { return strings.Contains(h.fetch(t, "/api/v0/pkgs/list"), `"has_attestation":true`) }

	vote(h.Rebuilders[0])
	verify("before the quorum", "/agreed.deb", refused)

	vote(h.Rebuilders[1])
	h.publish(t, h.Rebuilders[2].Name(), h.statement(t, release, h.Rebuilders[2], agreed)) // it may be too late to count
	h.eventually(t, "the attestation", attested)
	verify("after the signature", "/agreed.deb", accepted)
	verify("after the signature", "/other.deb", refused)

	if _, err := h.publisher.Withdraw(t.Context(), withdrawal(t, release, attest.RolePublisher, h.Publisher)); err != nil {
		t.Fatal(err)
	}
	h.eventually(t, "the end of the attestation", func() bool { return !attested() })
	verify("after the withdrawal", "/agreed.deb", refused)
}
