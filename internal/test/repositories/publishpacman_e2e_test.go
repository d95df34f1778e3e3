//go:build e2e

package repositories_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
)

// newPacmanPublishing has an index that is published as core, and two packages for it.
func newPacmanPublishing(t *testing.T) (p *publisherFixture, w *harness.Workspace, sesame, doc string) {
	t.Helper()
	certificate, device := harness.AnotherCertificate(t)
	h := harness.Start(t, harness.Options{Also: []signer.Certificate{certificate}, Change: func(p *policy.Policy) {
		harness.AddIndex(p, attest.IndexReport, certificate.Certificate)
		p.Suites[0].Indexes[0].Format, p.Suites[0].Indexes[0].PublishedAs = policy.IndexPacman, "core"
	}})
	p = newPublisherFixture(t, &harness.Repository{Installation: h, IndexDevice: device, IndexCertificate: certificate.Certificate})
	w = &harness.Workspace{Dir: t.TempDir(), Environ: append(os.Environ(), "LC_ALL=C")}
	sesame, doc = filepath.Join(w.Dir, "sesame-1:2.3-1-x86_64.pkg.tar.zst"), filepath.Join(w.Dir, "sesame-doc-1:2.3-1-any.pkg.tar.zst")
	for source, file := range map[string]string{"plain": sesame, "other-name": doc} {
		data, err := os.ReadFile(testkit.Path("attest/packaging/testdata", source+".pkg.tar.zst"))
		if err := errors.Join(err, os.WriteFile(file, data, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	return p, w, sesame, doc
}

// wantFilesForPacman has pacman, with the entry of the manual, list the files of a package.
func (p *publisherFixture) wantFilesForPacman(t *testing.T, name string) {
	t.Helper()
	w := &harness.Workspace{Dir: t.TempDir(), Environ: append(os.Environ(), "LC_ALL=C")}
	w.Write(t, "key.asc", string(p.IndexCertificate.Armor()))
	w.Write(t, "gpg/gpg.conf", "disable-dirmngr\nno-autostart\n")
	w.Write(t, "owners", p.IndexCertificate.Fingerprint()+":6:\n")
	w.Write(t, "db/sync/none", "")
	w.Write(t, "pacman.conf", fmt.Sprintf("[options]\nDBPath = %[1]s/db\nGPGDir = %[1]s/gpg\nLogFile = %[1]s/log\nArchitecture = x86_64\n"+
		"[core]\nSigLevel = PackageNever DatabaseRequired\nServer = file://%s\n", w.Dir, p.dir))
	w.Write(t, "gpg/pubring.gpg", "")
	w.Run(t, 0, "gpg", "--homedir", "gpg", "--import", "key.asc")
	w.Run(t, 0, "gpg", "--homedir", "gpg", "--import-ownertrust", "owners")
	w.Run(t, 0, "pacman", "--config", "pacman.conf", "-Sy")
	w.Run(t, 0, "pacman", "--config", "pacman.conf", "-Fy")
	file, _, _ := strings.Cut(w.Run(t, 0, "pacman", "--config", "pacman.conf", "-Flq", name), "\n")
	if out := w.Run(t, 0, "pacman", "--config", "pacman.conf", "-F", "/"+file); !strings.Contains(out, "is owned by core/"+name+" ") {
		t.Errorf("pacman -F /%s:\n%s", file, out)
	}
}

func TestE2EPacmanFindsTheFilesOfPublishedPackages(t *testing.T) {
	t.Parallel()
	p, _, sesame, doc := newPacmanPublishing(t)
	p.publish(t, nil, sesame)
	for range 2 {
		p.publish(t, nil, doc)
		if _, err := publishOne(t.Context(), p.client, publish.Change{Dir: p.dir, Remove: []string{doc}}); err != nil {
			t.Fatal(err)
		}
	}
	if p.publish(t, nil) != nil {
		t.Error("a database was signed although nothing has changed")
	}
	// Earlier versions wrote no files database.
	for _, name := range []string{"core.files", "core.files.sig", "core.files.evidence.json"} {
		if err := errors.Join(os.Remove(filepath.Join(p.dir, name)), os.Remove(filepath.Join(p.dir, ".core/current", name))); err != nil {
			t.Fatal(err)
		}
	}
	p.publish(t, nil)
	p.wantFilesForPacman(t, "sesame")
	if len(p.warnings) != 0 {
		t.Errorf("notices: %q", p.warnings)
	}
}

// checkAndSign wants the same kind of error from both.
func (p *publisherFixture) checkAndSign(t *testing.T, want error, path string) {
	t.Helper()
	x, err := signindex.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	target, err := signindex.Choose(p.client, x, signindex.Name{Index: "main"})
	if err != nil {
		t.Fatal(err)
	}
	_, checked := signindex.Check(t.Context(), p.client, x, target)
	_, signed := signindex.CheckAndSign(t.Context(), p.client, x, target)
	if !errors.Is(checked, want) || !errors.Is(signed, want) {
		t.Fatalf("checking %s: %v; signing it: %v; want %v", path, checked, signed, want)
	}
}

func TestE2ETheFilesDatabaseOfRepoAddIsSignedWithItsDatabase(t *testing.T) {
	t.Parallel()
	p, w, sesame, doc := newPacmanPublishing(t)
	database, files := filepath.Join(p.dir, "core.db.tar.gz"), filepath.Join(p.dir, "core.files.tar.gz")
	w.Run(t, 0, "repo-add", database, sesame)
	signAgain := func(interruptAt string) error {
		x, err := signindex.Read(database)
		if err != nil {
			t.Fatal(err)
		}
		target, err := signindex.Choose(p.client, x, signindex.Name{})
		if err == nil {
			_, err = signindex.Sign(p.interruptAt(t, interruptAt), p.client, x, target)
		}
		return err
	}
	p.IndexDevice.Fail(key.ErrUnavailable)
	if err := signAgain(key.Fault(key.ErrUnavailable)); err == nil || errors.Is(err, publisher.ErrRefused) {
		t.Fatalf("without the device: %v", err)
	}
	p.IndexDevice.Recover()
	p.checkAndSign(t, nil, database)
	signed := filesBelow(t, p.dir)
	w.Run(t, 0, "sh", "-c", `rm "$0"/*.sig "$0"/*.json`, p.dir) // as if both were signed, and nothing was written
	p.checkAndSign(t, nil, database)
	if diff := cmp.Diff(signed, filesBelow(t, p.dir)); diff != "" || p.IndexDevice.Made.Load() != 2 {
		t.Errorf("%d signatures were made; the second run wrote (-first +second):\n%s", p.IndexDevice.Made.Load(), diff)
	}
	p.wantFilesForPacman(t, "sesame")

	w.Run(t, 0, "cp", database, files, w.Dir)
	w.Run(t, 0, "repo-add", database, doc)
	w.Run(t, 0, "cp", "core.files.tar.gz", files)
	p.checkAndSign(t, publisher.ErrRefused, database)
	if made := p.IndexDevice.Made.Load(); made != 2 {
		t.Errorf("%d signatures after a files database with other packages, want 2", made)
	}

	w.Run(t, 0, "sh", "-c", `echo damaged | gzip | tee "$0" >"$0.sig"`, files)
	p.checkAndSign(t, nil, database)
	if _, err := os.Stat(files + ".sig"); err == nil || p.IndexDevice.Made.Load() != 3 || !strings.Contains(fmt.Sprint(p.warnings), "pacman -Fy will fail") {
		t.Errorf("with a damaged files database: old signature %v, %d made, notices %q", err, p.IndexDevice.Made.Load(), p.warnings)
	}

	// Both are signed, and no longer the newest.
	old := filepath.Join(w.Dir, "core.db.tar.gz")
	p.checkAndSign(t, publisher.ErrRefused, old)
	database = old
	if err := signAgain("no such reason"); !errors.Is(err, publisher.ErrRefused) {
		t.Errorf("an old pair of databases: %v", err)
	}
}
