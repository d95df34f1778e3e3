//go:build e2e

package repositories_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EPublishListsPackagesForDebuggersAndForTheInstaller(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	symbols, installer := filepath.Join(t.TempDir(), "a.ddeb"), filepath.Join(t.TempDir(), "b.udeb")
	testkit.Check(t, os.Rename(buildDeb(t, "hello-dbgsym", "1"), symbols), os.Rename(buildDeb(t, "hello-udeb", "1"), installer))
	p.publish(t, nil, symbols, installer)
	p.dir = copyOf(t, p.dir, servedOnly)
	p.publish(t, nil, buildDeb(t, "hello", "1"))
	wantListed(t, p.releaseFile(), "hello 1", "hello-dbgsym 1", "hello-udeb 1")
	wantApt(t, 0, p.dir, p.IndexCertificate)

	main := filepath.Join(p.dir, "dists/stable/main")
	usual := string(testkit.Must(os.ReadFile(filepath.Join(main, "binary-amd64/Packages"))))
	harness.Expect(t, usual, "Filename: pool/stable/hello-dbgsym_1_amd64.ddeb")
	if strings.Contains(usual, "hello-udeb") {
		t.Errorf("installed systems are offered a package for the installer:\n%s", usual)
	}
	place := filepath.Join(main, "debian-installer/binary-amd64")
	digest := attest.SHA256(testkit.Must(os.ReadFile(filepath.Join(place, "Packages"))))
	harness.Expect(t, string(testkit.Must(os.ReadFile(filepath.Join(place, "by-hash/SHA256", digest.String())))), "Filename: pool/stable/hello-udeb_1_amd64.udeb")
}

func TestE2EPublishListsPacmanPackagesOfEveryCompression(t *testing.T) {
	t.Parallel()
	p, w, _, _ := newPacmanPublishing(t)
	w.Write(t, "usr/file", "content")
	var files, want []string
	for i, ending := range []string{"", ".gz", ".bz2", ".xz", ".zst", ".lz4", ".lz", ".Z"} {
		name := fmt.Sprint("p", i, "-debug")
		w.Write(t, ".PKGINFO", "pkgname = "+name+"\npkgver = 1-1\narch = any\n")
		w.Run(t, 0, "bsdtar", "-acf", name+".pkg.tar"+ending, ".PKGINFO", "usr/file")
		files = append(files, filepath.Join(w.Dir, name+".pkg.tar"+ending))
		want = append(want, name+" 1-1")
	}
	p.publish(t, nil, files...)
	wantListed(t, filepath.Join(p.dir, "core.db"), want...)
	testkit.Must(os.Stat(filepath.Join(p.dir, "p3-debug-1-1-any.pkg.tar.xz")))
	p.wantFilesForPacman(t, "p3-debug")
	if said := fmt.Sprint(p.warnings); strings.Contains(said, "lacks") {
		t.Errorf("no file is missing, but it says %s", said)
	}
}

func TestE2EAPackageOfAnotherSuiteIsRefusedUntilTheIndexCountsThatSuite(t *testing.T) {
	t.Parallel()
	s := newServedSuite(t, harness.Options{})
	s.nextPolicy(func(p *policy.Policy) {
		other := p.Suites[0]
		other.Name = "testing"
		other.Indexes = nil
		i := slices.IndexFunc(other.Certificates, func(c policy.Certificate) bool { return c.Use == policy.UseArtifacts })
		other.Certificates = other.Certificates[i : i+1]
		other.Certificates[0].Shared = true // in both suites
		p.Suites = append(p.Suites, other)
		p.Suites[0].Indexes[0].Rule = attest.IndexAll
		p.Publishers[0].Suites = append(p.Publishers[0].Suites, other.Name)
	})
	s.decide("testing", "signed", "aa")
	s.sign(publisher.ErrRefused, "aa", "bb")
	x := testkit.Must(signindex.Read(s.releaseFile()))
	result, _ := signindex.Check(t.Context(), s.client, x, testkit.Must(signindex.Choose(s.client, x, signindex.Name{})))
	harness.Expect(t, fmt.Sprint(result.Verdict.Problems), "aa_1.0_amd64.deb: it was decided in suite testing", "--suite stable", "`also: [testing]`",
		"bb_1.0_amd64.deb: no decision in the log names it")

	s.nextPolicy(func(p *policy.Policy) { p.Suites[0].Indexes[0].Also = []string{"testing"} })
	s.sign(nil, "aa")
}
