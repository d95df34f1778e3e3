package installcheck_test

import (
	"bytes"
	"context"
	"errors"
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
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	name  = "example"
	suite = evidencetest.Suite
)

// fixture simulates a machine that is about to install one package. It also implements the
// package manager and the mirror, so that a test can inject faults into them.
// internal/test/repositories tests with real package managers.
type fixture struct {
	*evidencetest.World

	t        *testing.T
	machine  *installcheck.Machine
	settings installcheck.Settings
	served   map[string][]byte
	hook     string

	index   *installcheck.Index
	others  []*installcheck.Index // of further sources
	entry   repoindex.Entry       // the only entry of index
	pending installcheck.Package

	isRemoval bool

	keyrings map[string][]installcheck.Keyring // by location; the keyrings of other locations are unknown

	// Faults to inject.
	beginErr    error  // returned by Begin
	readErr     error  // returned by Read
	fetchErr    error  // returned by Fetch for every path
	failingPath string // Fetch reports a server error for this path
	isUnlisted  bool   // no index lists the pending package

	warnings []error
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
		keyrings: map[string][]installcheck.Keyring{},
		hook:     filepath.Join(dir, "hook"),
	}
	f.machine = &installcheck.Machine{
		State: filepath.Join(dir, "state"), Program: "/usr/bin/reprosign-verify", Now: evidencetest.Opened.Time, Waiting: func(string) {},
		Warning:  func(err error) { f.warnings = append(f.warnings, err) },
		Managers: map[policy.IndexFormat]installcheck.Manager{policy.IndexApt: f},
	}
	f.entry = repoindex.Entry{
		Name: "hello-0000", Version: evidencetest.Version, Architecture: evidencetest.Architecture, SHA256: attest.SHA256(deb),
		Relations: string(testkit.Must(packaging.Relations(bytes.NewReader(deb), int64(len(deb)), packaging.Deb))),
	}
	f.pending = installcheck.Package{Name: f.entry.Name, Version: f.entry.Version, Path: path, SHA256: f.entry.SHA256}
	f.index = f.newSource(f.settings.Location)
	f.served[evidencelayout.EvidencePath(suite, f.entry.SHA256)] = testkit.Must(f.Release(t, 1).Bundle(t).Encode())
	f.serveIndex(f.NewIndex())
	f.serveTrust(f.Envelope)
	f.serveNotices(evidencelayout.Notices{})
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
	x.Decision.Counts = attest.Counts{Packages: 1, Covered: 1}
	f.served[evidencelayout.EvidencePath(x.Decision.Suite, x.Decision.File.SHA256)] = testkit.Must(x.Sign(f.t).Bundle(f.t).Encode())
	f.store(f.index, f.index.Main, string(x.Content))
}

// newSource returns an index whose files are still to be stored.
func (f *fixture) newSource(location string) *installcheck.Index {
	return &installcheck.Index{
		Title: location, Location: location, IsAt: func(other string) bool { return other == location }, Mirror: f,
		Keyrings: func() ([]installcheck.Keyring, bool) { return f.keyrings[location], f.keyrings[location] != nil },
		Dir:      f.t.TempDir(), ID: filepath.Base(location), Main: "Release",
	}
}

// store writes a file of an index, as an update of the package manager does.
func (f *fixture) store(x *installcheck.Index, file, content string) {
	testkit.Check(f.t, os.WriteFile(filepath.Join(x.Dir, file), []byte(content), 0o644))
}

// storedIndex returns the index that the package manager has, or "".
func (f *fixture) storedIndex() string {
	content, _ := os.ReadFile(filepath.Join(f.index.Dir, f.index.Main))
	return string(content)
}

// forgetEvidence deletes the evidence that the machine has stored.
func (f *fixture) forgetEvidence() {
	testkit.Check(f.t, os.RemoveAll(filepath.Join(f.machine.State, name, "evidence")))
}

// serveTrust serves a trust file that contains policies, which are ordered oldest first.
func (f *fixture) serveTrust(policies ...*attest.Envelope) {
	f.served[evidencelayout.TrustPath(suite)] = testkit.Must(trustIn(policies...).Encode())
}

func trustIn(policies ...*attest.Envelope) evidence.Trust {
	last := len(policies) - 1
	return evidence.Trust{Policy: policies[last], History: policies[:last]}
}

func (f *fixture) serveNotices(n evidencelayout.Notices) {
	f.served[evidencelayout.NoticesPath(suite)] = testkit.Must(n.Encode())
}

// successor returns a policy that follows the first one.
func (f *fixture) successor(serial uint64) *attest.Envelope {
	p := f.Policy
	p.Serial = serial
	p.Previous = f.Version.Digest
	return f.Seal(f.t, p)
}

// foreign returns a policy that names, and is signed by, different admins.
func (f *fixture) foreign(serial uint64) *attest.Envelope {
	thieves := *f.World
	thieves.Admins = []attest.SigningKey{evidencetest.Ed25519Key(f.t, "thief", "one"), evidencetest.Ed25519Key(f.t, "thief", "two")}
	p := f.Policy
	p.Admins.Keys = []attest.VerifierKey{thieves.Admins[0].VerifierKey, thieves.Admins[1].VerifierKey}
	p.Serial = serial
	if serial > 1 {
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

// wantRefused fails the test unless the package is refused with an error that contains
// reason. It returns the error's text and advice.
func (f *fixture) wantRefused(reason string) string {
	f.t.Helper()
	v := f.verdict()
	if !v.Refused() {
		f.t.Fatalf("verdict %+v, want a refusal with %q", v, reason)
	}
	wantText(f.t, v.Err.Error(), reason)
	return failure.InlineAdvice(v.Err).Error()
}

// wantIndexRefused is like wantRefused for a refused index.
func (f *fixture) wantIndexRefused(reason string) string {
	f.t.Helper()
	_, err := f.machine.Check(f.t.Context(), policy.IndexApt, nil)
	refusals, ok := errors.AsType[installcheck.RefusedIndexes](err)
	if !ok {
		f.t.Fatalf("Check = %v, want a refused index", err)
	}
	text := failure.InlineAdvice(refusals[0]).Error()
	wantText(f.t, text, reason)
	return text
}

func wantText(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("%q lacks %q", text, part)
		}
	}
}

func (f *fixture) status() *installcheck.Status {
	return testkit.Must(f.machine.Status(f.t.Context()))[0]
}

func (*fixture) Locate(_ context.Context, given string) (string, error) { return given, nil }

func (f *fixture) Mirror(string) (installcheck.Mirror, error) { return f, nil }

func (f *fixture) Hooks(_ context.Context, command []string) ([]installcheck.Hook, error) {
	content := []byte(strings.Join(command, " "))
	return []installcheck.Hook{{Path: f.hook, Content: content}, {Path: f.hook + "-optional", Content: content, Optional: true}}, nil
}

func (*fixture) CheckHooks(context.Context, []string) error { return nil }

func (f *fixture) Open(context.Context) (installcheck.Store, error) { return f, nil }

func (f *fixture) Begin(context.Context, io.Reader) (installcheck.Transaction, error) {
	return f, f.beginErr
}

func (f *fixture) Indexes() (indexes []*installcheck.Index) {
	for _, x := range append([]*installcheck.Index{f.index}, f.others...) {
		stored := *x
		if !osfile.Exists(filepath.Join(x.Dir, x.Main)) {
			stored.Main = ""
			stored.Lists = nil
		}
		indexes = append(indexes, &stored)
	}
	return indexes
}

func (f *fixture) Read(_ *installcheck.Index, _ func(string) bool, each func(repoindex.Entry) error) error {
	if f.readErr != nil {
		return f.readErr
	}
	return each(f.entry)
}

func (*fixture) StrayLists(*installcheck.Index) []installcheck.List { return nil }

func (*fixture) ChangeIndexes(change func() error) error { return change() }

func (f *fixture) IsRemoval() bool { return f.isRemoval }

func (*fixture) IsUsual() bool { return true }

func (*fixture) Upcoming(context.Context) []installcheck.Version { return nil }

func (f *fixture) Packages(_ context.Context, s installcheck.Sources) ([]*installcheck.Package, error) {
	p := f.pending
	for _, x := range s.Verified {
		if !f.isUnlisted {
			p.Listings = append(p.Listings, installcheck.Listing{Entry: f.entry, Index: x})
		}
	}
	return []*installcheck.Package{&p}, nil
}

func (*fixture) Reconsider(context.Context, installcheck.Sources, map[*installcheck.Package]error) {}

func (f *fixture) Fetch(_ context.Context, paths []string, _ int64, each func(string, []byte, error)) {
	for _, path := range paths {
		data, served := f.served[path]
		switch {
		case f.fetchErr != nil:
			each(path, nil, f.fetchErr)
		case path == f.failingPath:
			each(path, nil, errors.New("500 Internal Server Error"))
		case served:
			each(path, data, nil)
		default:
			each(path, nil, installcheck.ErrMissing)
		}
	}
}
