package verify_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func encoded(t *testing.T, b interface{ Encode() ([]byte, error) }) []byte {
	t.Helper()
	data, err := b.Encode()
	testkit.Check(t, err)
	return data
}

// dist returns a directory with the files, signatures and evidence of a release, after the changes.
// A change to nil removes the file.
func dist(t *testing.T, r *evidencetest.Release, changes map[string][]byte) string {
	t.Helper()
	files := map[string][]byte{"r.evidence.json": encoded(t, r.Bundle(t))}
	for i, a := range r.Artifacts {
		files[a.Name], files[a.Name+".asc"] = r.Files[i], openpgp.Armor(r.Signatures[i])
	}
	for name, data := range changes {
		files[name] = data
		if data == nil {
			delete(files, name)
		}
	}
	dir := t.TempDir()
	for name, data := range files {
		path := filepath.Join(dir, name)
		testkit.Check(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600)))
	}
	return dir
}

// wantFailing requires that exactly these files fail, with these reasons.
func wantFailing(t *testing.T, dir string, r *evidencetest.Release, e verify.Expected, failing map[string]string) *verify.Gate {
	t.Helper()
	g, err := verify.Directory(dir, evidence.Trust{Policy: r.World.Envelope}, e, verify.Approvals{})
	testkit.Check(t, err)
	expectFailing(t, g, failing)
	return g
}

func expectFailing(t *testing.T, g *verify.Gate, failing map[string]string) {
	t.Helper()
	failed := 0
	for _, f := range g.Files {
		why, fails := failing[f.Path]
		if f.Verified == fails || !strings.Contains(f.Error, why) {
			t.Errorf("%s: verified %v, error %q; want %q", f.Path, f.Verified, f.Error, why)
		}
		if !f.Verified {
			failed++
		}
	}
	if passes := len(failing) == 0; failed != len(failing) || g.Verified != passes || !passes && failure.StatusOf(g.Err()) != failure.Unverified {
		t.Errorf("%d files fail, want %d; verified %v, error %v", failed, len(failing), g.Verified, g.Err())
	}
}

func TestEveryFileOfADirectoryNeedsSignatureAndEvidence(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	r, later := w.Release(t, 1), w.Release(t, 2)
	a, b := r.Artifacts[0].Name, r.Artifacts[1].Name
	const unnamed, unsigned, wrong = "no valid evidence", "which is not verified", "differs from the signature over"
	nothingVerifies := func(why string) map[string]string {
		return map[string]string{a: unnamed, b: unnamed, a + ".asc": unsigned, b + ".asc": unsigned, "r.evidence.json": why}
	}
	withoutVote := *r.Bundle(t)
	withoutVote.Votes = withoutVote.Votes[1:]
	type files = map[string][]byte
	type reasons = map[string]string
	for what, c := range map[string]struct {
		changes files
		failing reasons
	}{
		"as written":              {},
		"binary signature too":    {changes: files{a + ".sig": r.Signatures[0]}},
		"two releases":            {changes: files{"s.evidence.json": encoded(t, later.Bundle(t)), a + ".asc": openpgp.Armor(later.Signatures[0])}},
		"a further file":          {files{"notes.txt": {1}}, reasons{"notes.txt": unnamed}},
		"a hidden empty file":     {files{".keep": {}}, reasons{".keep": unnamed}},
		"a file further down":     {files{".git/x/y": {1}}, reasons{".git/x/y": unnamed}},
		"an unfinished download":  {files{".reprosign-1.partial": {1}}, reasons{".reprosign-1.partial": "unfinished"}},
		"changed":                 {files{a: {1}}, reasons{a: "the decision has"}},
		"swapped":                 {files{b: r.Files[0]}, reasons{b: "decided under the name"}},
		"a copy":                  {files{"copy": r.Files[0]}, reasons{"copy": "decided under the name"}},
		"without its signature":   {files{a + ".asc": nil}, reasons{a: ".asc is missing"}},
		"another signature":       {files{a + ".asc": openpgp.Armor(r.Signatures[1])}, reasons{a + ".asc": wrong}},
		"text after a signature":  {files{a + ".asc": append(openpgp.Armor(r.Signatures[0]), "text"...)}, reasons{a + ".asc": wrong}},
		"an empty signature":      {files{a + ".sig": {}}, reasons{a + ".sig": wrong}},
		"a signature of nothing":  {files{"x.asc": openpgp.Armor(r.Signatures[0])}, reasons{"x.asc": "there is no file x"}},
		"signature of signature":  {files{a + ".asc.sig": r.Signatures[0]}, reasons{a + ".asc.sig": "named as the signature"}},
		"a file named evidence":   {files{"x.evidence.json": {1}}, reasons{"x.evidence.json": "not an evidence bundle"}},
		"evidence without a vote": {files{"r.evidence.json": encoded(t, &withoutVote)}, nothingVerifies("not verified")},
		"evidence alone":          {files{a: nil, b: nil, a + ".asc": nil, b + ".asc": nil}, reasons{"r.evidence.json": "no file of that release"}},
		"unsigned evidence": {
			files{"r.evidence.json": encoded(t, r.UnsignedBundle(t))},
			reasons{a: "no signature", b: "no signature", a + ".asc": wrong, b + ".asc": wrong},
		},
	} {
		t.Run(what, func(t *testing.T) { wantFailing(t, dist(t, r, c.changes), r, verify.Expected{}, c.failing) })
	}
}

func TestLinksAndSpecialFilesFailTheDirectory(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{}).Release(t, 1)
	a := r.Artifacts[0].Name
	dir := dist(t, r, map[string][]byte{a: nil, a + ".asc": nil})
	link := filepath.Join(t.TempDir(), "dist")
	if err := errors.Join(os.Symlink(write(t, a, r.Files[0]), filepath.Join(dir, a)), os.Symlink(t.TempDir(), dir+"/sub"),
		syscall.Mkfifo(dir+"/p.evidence.json", 0o600), os.Symlink(dir, link)); err != nil {
		t.Fatal(err)
	}
	wantFailing(t, link, r, verify.Expected{}, map[string]string{a: "symbolic link", "sub": "symbolic link", "p.evidence.json": "not a regular file"})
}

func TestAnEmptyDirectoryIsNotVerified(t *testing.T) {
	t.Parallel()
	g, err := verify.Directory(t.TempDir(), evidence.Trust{}, verify.Expected{}, verify.Approvals{})
	if err != nil || g.Verified || failure.StatusOf(g.Err()) != failure.Unverified {
		t.Errorf("got %+v, %v", g, err)
	}
}

func TestMissingFilesOfAReleaseAreNamed(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{}).Release(t, 1)
	b := r.Artifacts[1].Name
	g := wantFailing(t, dist(t, r, map[string][]byte{b: nil, b + ".asc": nil}), r, verify.Expected{}, nil)
	if missing := g.Releases[0].Missing; len(missing) != 1 || missing[0] != b {
		t.Errorf("missing: %q, want %s", missing, b)
	}
}

func TestOnlyTheExpectedReleasePasses(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{}).Release(t, 1)
	dir := dist(t, r, nil)
	wantFailing(t, dir, r, verify.Expected{Suite: evidencetest.Suite, Source: evidencetest.Source, Version: evidencetest.Version}, nil)
	for what, e := range map[string]verify.Expected{"suite": {Suite: "x"}, "source": {Source: "x"}, "version": {Version: "x"}} {
		why := "a release with " + what
		wantFailing(t, dir, r, e, map[string]string{r.Artifacts[0].Name: why, r.Artifacts[1].Name: why, "r.evidence.json": why})
	}
}
