package installcheck_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	name  = "example"
	suite = evidencetest.Suite
)

// fixture is a machine that is about to install one package. It is its own package manager and
// mirror, so that a test can put any fault into them. internal/test/repositories has the real ones.
type fixture struct {
	*evidencetest.World

	t        *testing.T
	machine  *installcheck.Machine
	settings installcheck.Settings
	served   map[string][]byte
	pending  installcheck.Package
	broken   error // of the package manager
	hook     string
}

func newFixture(t *testing.T, change func(*policy.Policy)) *fixture {
	t.Helper()
	dir := t.TempDir()
	path, deb := buildPackage(t, dir)
	f := &fixture{
		World:    evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt, Artifacts: 1, Artifact: func(int) []byte { return deb }, Change: change}),
		t:        t,
		settings: installcheck.Settings{Manager: policy.IndexApt, Location: "https://repo.example.org/", Suite: suite},
		served:   map[string][]byte{},
		hook:     filepath.Join(dir, "hook"),
	}
	f.machine = &installcheck.Machine{
		State: filepath.Join(dir, "state"), Program: "/usr/bin/reprosign-verify", Now: evidencetest.Opened.Time, Waiting: func(string) {},
		Managers: map[policy.IndexFormat]installcheck.Manager{policy.IndexApt: f},
	}
	entry := repoindex.Entry{
		Name: "hello-0000", Version: evidencetest.Version, Architecture: evidencetest.Architecture, SHA256: attest.SHA256(deb),
		Relations: string(testkit.Must(packaging.Relations(bytes.NewReader(deb), int64(len(deb)), packaging.Deb))),
	}
	f.pending = installcheck.Package{
		Name: entry.Name, Version: entry.Version, Path: path, SHA256: entry.SHA256,
		Listings: []installcheck.Listing{{Entry: entry, Index: filepath.Join(dir, "Release")}},
	}
	f.served[repoevidence.EvidencePath(suite, entry.SHA256)] = testkit.Must(f.Release(t, 1).Bundle(t).Encode())
	f.serveIndex(f.NewIndex())
	f.serveTrust(f.Envelope)
	f.serveNotices(repoevidence.Notices{})
	return f
}

func buildPackage(t *testing.T, dir string) (path string, content []byte) {
	t.Helper()
	const control = "Package: hello-0000\nSource: hello\nVersion: 2.10-3\nArchitecture: amd64\nMaintainer: Example <packages@example.org>\nDescription: test\n"
	tree := filepath.Join(dir, "tree")
	path = filepath.Join(dir, "download.deb")
	testkit.Check(t, os.MkdirAll(tree+"/DEBIAN", 0o755), os.WriteFile(tree+"/DEBIAN/control", []byte(control), 0o644))
	if out, err := exec.CommandContext(t.Context(), "dpkg-deb", "--nocheck", "-Zgzip", "--build", tree, path).CombinedOutput(); err != nil {
		t.Fatalf("dpkg-deb: %v: %s", err, out)
	}
	return path, testkit.Must(os.ReadFile(path))
}

func (f *fixture) serveIndex(x *evidencetest.Index) {
	f.served[repoevidence.EvidencePath(x.Decision.Suite, x.Decision.File.SHA256)] = testkit.Must(x.Sign(f.t).Bundle(f.t).Encode())
	testkit.Check(f.t, os.WriteFile(f.pending.Listings[0].Index, x.Content, 0o644))
}

// serveTrust serves the trust file of some policies, oldest first.
func (f *fixture) serveTrust(policies ...*attest.Envelope) {
	f.served[repoevidence.TrustPath(suite)] = testkit.Must(trustIn(policies...).Encode())
}

func trustIn(policies ...*attest.Envelope) evidence.Trust {
	last := len(policies) - 1
	return evidence.Trust{Policy: policies[last], History: policies[:last]}
}

func (f *fixture) serveNotices(n repoevidence.Notices) {
	f.served[repoevidence.NoticesPath(suite)] = testkit.Must(n.Encode())
}

// successor returns a policy that follows the first one.
func (f *fixture) successor(serial uint64) *attest.Envelope {
	p := f.Policy
	p.Serial = serial
	p.Previous = f.Version.Digest
	return f.Seal(f.t, p)
}

// foreign returns a policy of other admins.
func (f *fixture) foreign(serial uint64) *attest.Envelope {
	thieves := *f.World
	thieves.Admins = []attest.SigningKey{evidencetest.Ed25519Key(f.t, "thief", "one"), evidencetest.Ed25519Key(f.t, "thief", "two")}
	p := f.Policy
	p.Admins.Keys = []attest.VerifierKey{thieves.Admins[0].VerifierKey, thieves.Admins[1].VerifierKey}
	if p.Serial = serial; serial > 1 {
		p.Previous = f.Version.Digest
	}
	return thieves.Seal(f.t, p)
}

func (f *fixture) enable(policies ...*attest.Envelope) error {
	_, err := f.machine.Enable(f.t.Context(), name, f.settings, trustIn(policies...))
	return err
}

func (f *fixture) verdict() *installcheck.Verdict {
	f.t.Helper()
	verdicts, err := f.machine.Check(f.t.Context(), policy.IndexApt, nil)
	if err != nil || len(verdicts) != 1 {
		f.t.Fatalf("Check = %v, %v; want one verdict", verdicts, err)
	}
	return &verdicts[0]
}

func (f *fixture) wantRebuilt() {
	f.t.Helper()
	if v := f.verdict(); v.Err != nil || v.Rebuilt == nil || v.Rebuilt.Operators != len(f.Rebuilders) {
		f.t.Fatalf("verdict %+v, want rebuilt by all operators", v)
	}
}

func (f *fixture) wantRefused(reason string) {
	f.t.Helper()
	if v := f.verdict(); !v.Refused() || !strings.Contains(v.Err.Error(), reason) {
		f.t.Fatalf("verdict %+v, want a refusal with %q", v, reason)
	}
}

func (f *fixture) status() *installcheck.Status {
	return testkit.Must(f.machine.Status(f.t.Context()))[0]
}

func (*fixture) Locate(_ context.Context, given string) (string, error) { return given, nil }

func (f *fixture) Mirror(context.Context, string) (installcheck.Mirror, error) { return f, nil }

func (f *fixture) Hooks(_ context.Context, command []string) ([]installcheck.Hook, error) {
	return []installcheck.Hook{{Path: f.hook, Content: []byte(strings.Join(command, " "))}}, nil
}

func (f *fixture) Pending(_ context.Context, _ io.Reader, locations []string) ([]installcheck.Batch, error) {
	return []installcheck.Batch{{Location: locations[0], Mirror: f, Packages: []installcheck.Package{f.pending}}}, f.broken
}

func (f *fixture) Fetch(_ context.Context, paths []string, _ int64, each func(string, []byte, error)) {
	for _, path := range paths {
		if data, ok := f.served[path]; ok {
			each(path, data, nil)
		} else {
			each(path, nil, installcheck.ErrMissing)
		}
	}
}
