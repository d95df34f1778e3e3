//go:build bench && linux

package main

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

const (
	// The PKGBUILDs are drawn from this commit of this repository.
	collectionURL    = "https://github.com/loongarchlinux/extra"
	collectionCommit = "6ed5cbcf1b52edd05de36141be1fc77df5bd259f"
	drawSize         = 200
)

// collectionOfPKGBUILDs returns the Git directory that BENCH_PKGBUILDS names, or else a new clone.
func collectionOfPKGBUILDs(t *testing.T) string {
	t.Helper()
	if dir := os.Getenv("BENCH_PKGBUILDS"); dir != "" {
		return dir
	}
	dir := filepath.Join(t.TempDir(), "extra.git")
	if _, err := gitsource.Clone(t.Context(), collectionURL, dir); err != nil {
		t.Fatalf("%v; without a network, set BENCH_PKGBUILDS to a bare clone", err)
	}
	return dir
}

// TestBenchImportOfRealPKGBUILDs prints how many PKGBUILDs of a random draw import requests, and
// why it leaves out the others. BENCH_SEED chooses the draw. Their sources come from loopback.
func TestBenchImportOfRealPKGBUILDs(t *testing.T) {
	collection := collectionOfPKGBUILDs(t)
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("BENCH_SEED"), "1"), 10, 64)
	testkit.Check(t, err)
	sandboxtest.RequireEnvironments(t)
	dir := sandboxtest.Dir(t)
	names := drawPKGBUILDs(t, gitsourcetest.At(t, collection), seed, dir)

	p := newPacmanUser(t)
	box := sandboxtest.Open(t, sandboxtest.Config(sandboxtest.Dir(t)))
	s := newStandIns(t)
	var urls []string
	withGit := 0
	for _, name := range names {
		packaging := filepath.Join(dir, name)
		info := s.redirect(srcInfoOf(t, box, packaging))
		if strings.Contains(info, "git+http") {
			withGit++
		}
		urls = append(urls, "pkg:alpm/arch/"+s.publish(t, p.repository, packaging, info))
	}
	_, printed := p.run(t, strings.Join(urls, "\n"), "import", "-", "--open=1000", "--packaging", s.url+"/packaging/{base}")
	for line := range strings.Lines(printed) {
		if strings.Contains(line, "passed over") || strings.Contains(line, "not requested") || strings.HasPrefix(line, "reprosign") {
			t.Log(strings.TrimSpace(line))
		}
	}
	t.Logf("seed %d: %d of %d were requested; %d of the draw have a Git source", seed, len(p.requested(t)), len(names), withGit)
}

// drawPKGBUILDs copies random directories of the collection into dir, and returns their names.
func drawPKGBUILDs(t *testing.T, collection *gitsourcetest.Repository, seed uint64, dir string) []string {
	t.Helper()
	var names []string
	for file := range strings.SplitSeq(collection.Git("--git-dir=.", "ls-tree", "-r", "--name-only", collectionCommit), "\n") {
		if name, ok := strings.CutSuffix(file, "/PKGBUILD"); ok {
			names = append(names, name)
		}
	}
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	names = names[:drawSize]
	for _, name := range names {
		archive := filepath.Join(t.TempDir(), "tar")
		collection.Git("--git-dir=.", "archive", "--prefix="+name+"/", "--output="+archive, collectionCommit+":"+name)
		runTar(t, "-C", dir, "-xf", archive)
	}
	return names
}

func runTar(t *testing.T, args ...string) {
	t.Helper()
	testkit.Check(t, process.Run(t.Context(), process.Streams{Stderr: t.Output()}, "tar", args...))
}

// printSrcInfo is makepkg --printsrcinfo without its checks of style, which take most of its time.
const printSrcInfo = `shopt -s extglob
source /usr/share/makepkg/srcinfo.sh
CARCH=x86_64
cd /packaging && source ./PKGBUILD >/dev/null 2>&1
write_srcinfo_content 2>/dev/null`

// srcInfoOf returns the .SRCINFO, which the collection lacks. That runs the PKGBUILD, so it
// happens in the sandbox, without a network.
func srcInfoOf(t *testing.T, box *sandbox.Sandbox, dir string) string {
	t.Helper()
	slot, err := box.Acquire(t.Context())
	testkit.Check(t, err)
	defer slot.Close()
	var out bytes.Buffer
	_, err = slot.Run(t.Context(), sandbox.Spec{Command: []string{"/bin/bash", "-c", printSrcInfo}, Mounts: []sandbox.Mount{{Host: dir, Inside: "/packaging"}}, Log: &out})
	testkit.Check(t, err)
	if !strings.HasPrefix(out.String(), "pkgbase = ") {
		t.Fatalf("%s has no .SRCINFO:\n%s", dir, &out)
	}
	return out.String()
}

// standIns is a server with the PKGBUILDs, and with one small project in place of all their sources.
type standIns struct {
	url, dir string
	project  *gitsourcetest.Repository
}

func newStandIns(t *testing.T) *standIns {
	t.Helper()
	s := &standIns{dir: t.TempDir(), project: gitsourcetest.New(t, map[string]string{
		"Cargo.lock":        "version = 3\n\n[[package]]\nname = \"hello\"\nversion = \"1.0.0\"\n",
		"go.mod":            "module example.org/hello\n\ngo 1.21\n",
		"go.sum":            "",
		"package-lock.json": `{"name": "hello", "lockfileVersion": 3, "packages": {"": {"name": "hello"}}}`,
	})}
	tarball := filepath.Join(s.dir, "hello.tar.gz")
	s.project.Git("archive", "--prefix=hello/", "--output="+tarball, "HEAD")
	repository := s.project.Serve()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case path.Dir(r.URL.Path) == "/packaging":
			http.ServeFile(w, r, s.packagingOf(path.Base(r.URL.Path)))
		case strings.HasSuffix(r.URL.Path, "/info/refs"):
			http.Redirect(w, r, repository+"/info/refs?service=git-upload-pack", http.StatusFound)
		default:
			_, _ = w.Write(testkit.Must(os.ReadFile(tarball)))
		}
	}))
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

var (
	// respelled matches what differs between the name of a PKGBUILD and its name in URLs.
	respelled = regexp.MustCompile(`plus|^unix-|[^a-z0-9]`)
	// remoteHost matches the start of each URL that import would download.
	remoteHost = regexp.MustCompile(`(https?|git)://[^/#?]*`)
	fragment   = regexp.MustCompile(`#(tag|branch|commit)=([^?]*)`)
	fullID     = regexp.MustCompile(`^[0-9a-f]{40}$`)
)

func (s *standIns) packagingOf(base string) string {
	return filepath.Join(s.dir, respelled.ReplaceAllString(base, "")+".packaging")
}

// redirect returns a .SRCINFO whose downloads are the stand-ins, and have no checksums. The paths
// of their URLs stay, and so do the checksums of the files beside the PKGBUILD.
func (s *standIns) redirect(info string) string {
	var lines []string
	remote := map[string][]bool{} // for each source, by the architecture at the end of its key
	seen := map[string]int{}
	for line := range strings.SplitSeq(info, "\n") {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " = ")
		kind, architecture, _ := strings.Cut(key, "_")
		switch {
		case kind == "source":
			remote[architecture] = append(remote[architecture], strings.Contains(value, "://"))
			line = key + " = " + s.redirectSource(value)
		case strings.HasSuffix(kind, "sums"):
			if i := seen[key]; i < len(remote[architecture]) && remote[architecture][i] {
				line = key + " = SKIP"
			}
			seen[key]++
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

func (s *standIns) redirectSource(entry string) string {
	entry = strings.Replace(strings.Replace(entry, "git+git://", "git://", 1), "git://", "git+http://", 1)
	entry = remoteHost.ReplaceAllString(entry, s.url)
	m := fragment.FindStringSubmatch(entry)
	switch {
	case m == nil || m[0] == "#branch=main":
	case m[1] == "commit" || fullID.MatchString(m[2]):
		return strings.Replace(entry, m[0], "#"+m[1]+"="+s.project.Head(), 1)
	default:
		s.project.Git(m[1], "--force", "--", m[2])
	}
	return entry
}

// publish lists empty packages for a PKGBUILD, serves its directory, and returns its name.
func (s *standIns) publish(t *testing.T, r *pacmantest.Repository, dir, info string) string {
	t.Helper()
	values := map[string][]string{}
	for line := range strings.Lines(info) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " = ")
		values[key] = append(values[key], value)
	}
	base, version := values["pkgbase"][0], values["pkgver"][0]+"-"+values["pkgrel"][0]
	if epoch := values["epoch"]; epoch != nil && epoch[0] != "0" {
		version = epoch[0] + ":" + version
	}
	architecture := "x86_64"
	if values["arch"][0] == "any" {
		architecture = "any"
	}
	script := testkit.Must(os.ReadFile(filepath.Join(dir, "PKGBUILD")))
	r.Base = base
	var packages []string
	for _, name := range values["pkgname"] {
		packages = append(packages, r.Pack(name, version, architecture, pacmantest.Text(".BUILDINFO",
			"format = 2\npkgname = "+name+"\npkgbase = "+base+"\npkgver = "+version+"\npkgarch = "+architecture+"\npkgbuild_sha256sum = "+attest.SHA256(script).String()+
				"\npackager = A Person <person@example.org>\nbuilddate = 1700000000\nbuilddir = /build\nstartdir = /startdir\nbuildtool = makepkg\nbuildtoolver = 7.0.0\n"+
				"buildenv = check\noptions = strip\ninstalled = gcc-15.1-1-x86_64\n")))
	}
	r.List(packages...)
	testkit.Check(t, os.WriteFile(filepath.Join(dir, ".SRCINFO"), []byte(info), 0o644))
	runTar(t, "-C", filepath.Dir(dir), "-czf", s.packagingOf(base), filepath.Base(dir))
	return base
}
