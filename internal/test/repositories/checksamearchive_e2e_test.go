//go:build e2e

package repositories_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// aptArchive holds the successive editions of an apt repository with two suites that an
// honest installation has published, and some third-party packages. All cases of the
// comparison share it.
type aptArchive struct {
	*history

	editions []string // directories with the repository as reprosign publish left it, the oldest first

	preinstalled    []deb // the first versions of hello, world and libc
	ownFile         deb   // is in no repository
	oldLibcs, libcs []deb // of the distribution, for amd64 and i386
	plugin          deb   // of a vendor
}

// manyPackages exceeds the largest index for which the check stores the evidence of all
// packages.
const manyPackages = 260

// archiveOrigin is the field Origin of the repository's Release files.
const archiveOrigin = "Example"

var sameOnAllArchitectures = field{"Multi-Arch", "same"}

func newAptArchive(t *testing.T) *aptArchive {
	t.Helper()
	a := &aptArchive{history: &history{programs: t.TempDir()}}
	harness.BuildPrograms(t, a.programs)
	// With a file: URL, apt reads the editions as a user of its own.
	testkit.Check(t, os.Chmod(filepath.Dir(a.programs), 0o755))
	a.repoFixture = newRepoFixture(t, repoTool{format: policy.IndexApt, start: startPublish}, a.programs, addOtherSuite)
	a.random = rand.New(rand.NewPCG(1, 1))
	a.otherKey = a.newKey("other")
	a.strangerKey = a.newKey("stranger")

	home := a.newBuild("home", 0)
	a.preinstalled = []deb{home.pack("hello", "amd64"), home.pack("world", "amd64"), home.pack("libc", "amd64", sameOnAllArchitectures)}
	a.ownFile = home.pack("own", "all", field{"Depends", "tool"})
	a.oldLibcs = a.newBuild("distribution", 1).packLibrary("libc")
	a.libcs = a.newBuild("distribution", 2).packLibrary("libc")
	a.plugin = a.newBuild("vendor", 1).pack("plugin", "all", field{"Depends", "hello (>= 1.1)"})

	a.publishFirstEdition()
	a.publishSecondEdition()
	a.publishLargeEdition()
	return a
}

// publishFirstEdition publishes an edition in which each suite has its own build of the
// same version of hello. It also contains an exempt package.
func (a *aptArchive) publishFirstEdition() {
	stable := a.newBuild(evidencetest.Suite, 1)
	stable.pack("hello", "amd64")
	stable.pack("world", "amd64", field{"Depends", "libc (>= 1.1)"})
	stable.pack("tool", "amd64", field{"Depends", "libtool"}, field{"Recommends", "manual"}, field{"Suggests", "plugin"})
	stable.pack("manual", "all")
	stable.packLibrary("libtool")
	stable.release()

	firmware := a.newBuild(evidencetest.Suite, 1).pack("firmware", "all")
	a.exemptFor(&packageFile{path: firmware.path}, 24*time.Hour)
	a.publishDebs(evidencetest.Suite, firmware)

	next := a.newBuild(otherSuite, 1)
	next.pack("hello", "amd64")
	next.pack("tool", "amd64")
	next.release()
	a.keepEdition()
}

// publishSecondEdition publishes an edition under a new policy, with upgrades that add and
// remove packages.
func (a *aptArchive) publishSecondEdition() {
	a.enactPolicy(func(*policy.Policy) {})
	stable := a.newBuild(evidencetest.Suite, 2)
	stable.pack("hello", "amd64")
	stable.pack("world", "amd64", field{"Depends", "newcomer"})
	stable.pack("newcomer", "amd64", field{"Conflicts", "manual"})
	stable.release()

	next := a.newBuild(otherSuite, 2)
	next.pack("hello", "amd64")
	next.pack("tool", "amd64", field{"Pre-Depends", "hello (>= 1.2)"})
	next.release()
	a.keepEdition()
}

func (a *aptArchive) publishLargeEdition() {
	stable := a.newBuild(evidencetest.Suite, 3)
	stable.pack("hello", "amd64")
	for i := range manyPackages {
		stable.pack(fmt.Sprintf("part%d", i), "all")
	}
	stable.release()
	a.keepEdition()
}

func (a *aptArchive) publishDebs(suite string, debs ...deb) {
	command := []string{"reprosign", "publish", "www", "--suite", suite, "--field", "Origin=" + archiveOrigin}
	a.Run(a.t, 0, append(command, a.pathsOf(debs...)...)...)
}

func (a *aptArchive) keepEdition() {
	dir := a.in(fmt.Sprintf("edition-%d", len(a.editions)))
	a.Run(a.t, 0, "cp", "-RL", "www", dir)
	a.editions = append(a.editions, dir)
}

func (a *aptArchive) pathsOf(debs ...deb) (paths []string) {
	for _, d := range debs {
		paths = append(paths, a.in(d.path))
	}
	return paths
}

// deb is a package file.
type deb struct {
	path         string // in the workspace
	architecture string
	control      []field
}

// sourceBuild is one build of a source package for a suite. All its packages have one version.
type sourceBuild struct {
	archive        *aptArchive
	suite, version string
	debs           []deb
}

func (a *aptArchive) newBuild(suite string, number int) *sourceBuild {
	return &sourceBuild{archive: a, suite: suite, version: fmt.Sprintf("1.%d-1", number)}
}

// pack adds a package to the build. Its description tells the builds of one version apart.
func (b *sourceBuild) pack(name, architecture string, more ...field) deb {
	a := b.archive
	d := deb{path: fmt.Sprintf("%s/%s_%s_%s.deb", b.suite, name, b.version, architecture), architecture: architecture}
	d.control = append([]field{
		{"Package", name},
		{"Source", evidencetest.Source},
		{"Version", b.version},
		{"Architecture", architecture},
		{"Maintainer", "A Person <person@example.org>"},
		{"Description", "built for " + b.suite},
	}, more...)
	a.must(os.RemoveAll(a.in("tree")))
	a.Write(a.t, "tree/DEBIAN/control", paragraph(d.control))
	if b.suite == otherSuite {
		// apt reuses any cached file of the right size, so two builds of one version need different sizes.
		a.Write(a.t, "tree/usr/share/doc/"+name+"/build", attest.SHA256([]byte(d.path)).String())
	}
	a.must(os.MkdirAll(a.in(b.suite), 0o755))
	a.Run(a.t, 0, "dpkg-deb", "--root-owner-group", "-Zgzip", "--build", "tree", d.path)
	b.debs = append(b.debs, d)
	return d
}

func (b *sourceBuild) packLibrary(name string) []deb {
	return []deb{b.pack(name, "amd64", sameOnAllArchitectures), b.pack(name, "i386", sameOnAllArchitectures)}
}

// release gets the packages of b signed by a quorum of votes, and publishes them.
func (b *sourceBuild) release() {
	a := b.archive
	slices.SortFunc(b.debs, func(x, y deb) int { return strings.Compare(x.path, y.path) })
	var built harness.Built
	for _, d := range b.debs {
		artifact, state, err := attest.HashArtifact(bytes.NewReader(a.read(d.path)), path.Base(d.path), packaging.Deb)
		a.must(err)
		built.Artifacts = append(built.Artifacts, artifact)
		built.States = append(built.States, state)
	}
	request := testkit.Must(attest.ParseRequest(a.Request(a.t, b.version, nil).Request.Payload))
	request.Suite = b.suite
	release := a.Submit(a.t, bus.SubmitRequest{Request: testkit.Must(request.Seal(a.Publisher))})
	for _, key := range a.quorum() {
		a.Publish(a.t, key.Name(), a.Statement(a.t, release, key, built))
	}
	a.AwaitState(a.t, release, bus.StateSigned)
	a.publishDebs(b.suite, b.debs...)
}
