//go:build e2e

package repositories_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// addStaging adds the index staging, which shares the certificate of main, and makes archives of both.
func addStaging(p *policy.Policy, core, staging policy.Archive) {
	suite := &p.Suites[0]
	index := suite.Indexes[0]
	index.Name = "staging"
	index.Rule = attest.IndexReport
	suite.Indexes = append(suite.Indexes, index)
	i := slices.IndexFunc(suite.Certificates, func(c policy.Certificate) bool { return c.Use == policy.UseIndex })
	suite.Certificates[i].Shared = true
	shared := suite.Certificates[i]
	shared.Index = index.Name
	suite.Certificates = slices.Insert(suite.Certificates, i+1, shared)
	staging.Name = index.Name
	staging.Release = index.Name
	p.Archives = []policy.Archive{core, staging}
	suite.Archives = []string{core.Name, staging.Name}
	suite.Backends = append([]string{"archlinux"}, suite.Backends...)
}

// The test follows docs/guides/debian-and-arch.md. The rebuilders' votes are simulated.
func TestE2EALibraryAndItsUserLeaveStagingTogether(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildCommand(t, programs)
	core, staging, packager := pacmantest.New(t, t.TempDir()), pacmantest.New(t, t.TempDir()), pacmantest.New(t, t.TempDir())
	core.List(core.Pack("gcc", "15.1-1", "x86_64"))
	repoAdd := repoTools[slices.IndexFunc(repoTools, func(tool repoTool) bool { return tool.name == "repo-add" })]
	l := newRepoFixture(t, repoAdd, programs, func(p *policy.Policy) { addStaging(p, core.Archive, staging.Archive) })
	pack := func(name string, installed ...string) *packageFile {
		info := strings.NewReplacer("sesame", name, "1:2.0-1", "1.2-1", "= devtools", "= makepkg").Replace(pacmantest.BuildInfo(installed...))
		file := packager.Pack(name, "1.2-1", "x86_64", pacmantest.Text(".BUILDINFO", info))
		l.Run(t, 0, "cp", file, file+".sig", ".")
		l.Write(t, name+"/PKGBUILD", pacmantest.PKGBUILD)
		l.Write(t, name+"/.SRCINFO", fmt.Sprintf("pkgbase = %s\npkgver = 1.2\npkgrel = 1\npkgname = %[1]s\n", name))
		l.Run(t, 0, "tar", "-czf", name+".tar.gz", name)
		l.Run(t, 0, "cp", file, name)
		return &packageFile{name: name, number: 2, path: filepath.Base(file)}
	}
	library, user := pack("library", "gcc-15.1-1-x86_64"), pack("user", "gcc-15.1-1-x86_64", "library-1.2-1-x86_64")
	flags := []string{"--suite", evidencetest.Suite, "--archive-keyring", core.KeyringFile(), "--cache", t.TempDir()}
	submit := append([]string{"reprosign", "submit", "./user"}, flags...)
	l.wantOutput(1, "package library-1.2-1-x86_64: no archive of the suite has it", submit...)

	for _, f := range []*packageFile{library, user} {
		l.Run(t, 0, "cp", f.path, f.path+".sig", staging.Dir)
		l.Run(t, 0, "./sign", "repo-add", filepath.Join(staging.Dir, "staging.db.tar.gz"), filepath.Join(staging.Dir, f.path))
	}
	l.Run(t, 0, submit...)
	l.wantOutput(0, "Requested 2 sources", append([]string{"reprosign", "import", "staging", "--arch=amd64", "--packaging", "file://" + l.in("{base}.tar.gz")}, flags...)...)

	checkQuorum := []string{"bash", "-c", `. "$0/db-functions"; check_quorum "$@" || exit 9`, l.hooks, library.path, user.path}
	move := []string{"./sign", "repo-add", "www/main.db.tar.gz", "www/" + library.path, "www/" + user.path}
	l.Run(t, 0, "cp", library.path, user.path, "www")
	l.rebuild(library)
	l.Run(t, 9, checkQuorum...)
	l.Run(t, repoAdd.refused, move...)

	l.rebuild(user)
	l.Run(t, 0, checkQuorum...)
	l.Run(t, 0, move...)
	l.Run(t, 0, "./sign", "repo-remove", filepath.Join(staging.Dir, "staging.db.tar.gz"), library.name, user.name)
	l.wantOutput(0, "2 of 2 packages reproduced", "reprosign", "verify", "www/main.db.tar.gz")
}
