package rebuilder_test

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
)

// curious is a coordinator that wants files of builds.
type curious struct {
	working map[attest.Digest]int // how often an agent said that it builds a release
	wants   func(release attest.Digest) []bus.BuildFile
	got     map[bus.BuildFile][]byte
	missing map[string]string // the first reasons, by the name of the file
}

func (h *fixture) WantedFiles(_ context.Context, _ string, releases []attest.Digest) (wanted []bus.BuildFile, _ *bus.Error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, release := range releases {
		if h.curious.wants != nil {
			wanted = append(wanted, h.curious.wants(release)...)
		}
	}
	return wanted, nil
}

func (h *fixture) UploadBuildPiece(_ context.Context, _ string, p bus.BuildPiece) *bus.Error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.curious.got[p.File] = append(h.curious.got[p.File], p.Data...)
	return nil
}

func (h *fixture) ReportMissingFile(_ context.Context, _ string, m bus.MissingFile) *bus.Error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.curious.missing[m.File.Name] = cmp.Or(h.curious.missing[m.File.Name], m.Reason)
	return nil
}

func (h *fixture) Heartbeat(_ context.Context, _ string, w bus.Working) *bus.Error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, release := range w.Releases {
		if h.curious.working == nil {
			h.curious.working = map[attest.Digest]int{}
		}
		h.curious.working[release]++
	}
	return nil
}

// uploaded returns a file that was wanted, once it is there.
func (h *fixture) uploaded(t *testing.T, kind, name string) []byte {
	t.Helper()
	var content []byte
	testkit.Eventually(t, kind+" "+name+" uploaded", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		for f, data := range h.curious.got {
			if f.Kind == kind && f.Name == name && int64(len(data)) >= f.File.Size {
				content = data
				return attest.SHA256(data[:f.File.Size]) == f.File.SHA256
			}
		}
		return false
	})
	return content
}

func TestAgentBringsTheLogsAndOutputsThatAreWantedAndNothingElse(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	w := h.workshop(t)
	w.Explainer, w.ExplainPause = w.faults.Bus.(*bus.Conn), shortPause
	// 16 bytes a line, more of them than a log keeps.
	long := w.script(t, "long", `seq 100000000000001 100000001000000; echo the reason; exit 1`)
	good := w.script(t, "good", `echo fine; echo content > $REPROSIGN_OUT/thing`)
	w.start(t)
	h.send(t, long, good)
	failed, built := h.statement(t, long), h.statement(t, good)

	log := w.file(t, long, "log")
	if attest.SHA256(log) != failed.Log {
		t.Error("the statement names another log than the one that is kept")
	}
	text := string(log)
	if len(text) > bus.MaxBuildLog || !strings.HasSuffix(text, "100000001000000\nthe reason\n") {
		t.Errorf("a log of %d bytes is kept that ends with %q, want the end of the build's", len(text), text[max(0, len(text)-40):])
	}
	first, rest, _ := strings.Cut(text, "\n")
	if !strings.Contains(first, "were not kept") || !strings.HasPrefix(rest, "10000000") {
		t.Errorf("the log begins with %.100q, want a note and a whole line", text)
	}

	secret := bus.BuildFile{Release: good.release, Kind: bus.FileOutput, Name: "../vote.json", File: bus.RepositoryFile{SHA256: attest.SHA256(w.file(t, good, "vote.json"))}}
	output := bus.BuildFile{Release: good.release, Kind: bus.FileOutput, Name: "thing", File: bus.RepositoryFile{SHA256: attest.SHA256([]byte("content\n"))}}
	h.mu.Lock()
	h.curious.got = map[bus.BuildFile][]byte{}
	h.curious.wants = func(release attest.Digest) []bus.BuildFile {
		logged := map[attest.Digest]attest.Digest{long.release: failed.Log, good.release: built.Log}[release]
		wanted := []bus.BuildFile{{Release: release, Kind: bus.FileLog, Name: name, File: bus.RepositoryFile{SHA256: logged}}}
		if release == good.release {
			wanted = append([]bus.BuildFile{secret}, append(wanted, output)...)
		}
		return wanted
	}
	h.mu.Unlock()
	if got := h.uploaded(t, bus.FileOutput, "thing"); !bytes.HasPrefix(got, []byte("content\n")) {
		t.Errorf("output: %q", got)
	}
	h.uploaded(t, bus.FileLog, name)
	h.mu.Lock()
	defer h.mu.Unlock()
	for f := range h.curious.got {
		if f.Name == secret.Name {
			t.Error("the agent gave a file that its statement does not name")
		}
	}
}

func TestAgentDownloadsPublishedFilesSoonAfterItsStatementOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	const (
		pool   = "/pool/main/t/thing/"
		listed = "listed-1-1-any.pkg.tar.zst"
		stored = "stored-1-1-any.pkg.tar.zst"
	)
	files := map[string]string{
		pool + "there_1.1_all.deb": "published", pool + "other_1.1_all.deb": "different", pool + "unbuilt_1.1_all.deb": "published",
		"/snapshots/20230103T000000Z" + pool + "removed_1.1_all.deb": "published", // two days after it was made
		"/core/" + listed: "published", "/archive/packages/s/stored/" + stored: "published",
	}
	var notFound atomic.Int64
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == pool+"gone_1.1_all.deb" {
			notFound.Add(1)
		}
		content, ok := files[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = io.WriteString(w, content)
	}))
	t.Cleanup(mirror.Close)
	h := newFixture(t, func(p *policy.Policy) {
		p.Archives = []policy.Archive{{
			Name: "old", Format: policy.IndexApt, Release: "old", Components: []string{"main"}, Keys: []string{strings.Repeat("A1", 20)}, URLs: []string{mirror.URL},
			Snapshots: mirror.URL + "/snapshots",
		}, {
			Name: "rolling", Format: policy.IndexPacman, Release: "core", Keys: []string{strings.Repeat("A1", 20)}, URLs: []string{mirror.URL + "/core"},
			Snapshots: mirror.URL + "/archive",
		}}
		p.Suites[0].Archives = []string{"old", "rolling"}
	})
	h.curious.got, h.curious.missing = map[bus.BuildFile][]byte{}, map[string]string{}
	h.curious.wants = func(release attest.Digest) (wanted []bus.BuildFile) {
		for _, name := range append(slices.Repeat([]string{"gone_1.1_all.deb"}, 5), "unbuilt_1.1_all.deb", "other_1.1_all.deb", "notes.txt", "removed_1.1_all.deb", listed, stored, "there_1.1_all.deb") {
			wanted = append(wanted, bus.BuildFile{Release: release, Kind: bus.FilePublished, Name: name, File: bus.RepositoryFile{SHA256: attest.SHA256([]byte("published")), Size: 9}})
		}
		return append(wanted, bus.BuildFile{Release: release, Kind: bus.FileBuildInfo, Name: name})
	}
	w := h.workshop(t)
	w.Explainer = w.faults.Bus.(*bus.Conn) // with the usual pause of ten minutes
	const script = `mkdir -p -m 755 /tmp/p/DEBIAN
for p in there gone other removed; do
	printf 'Package: %s\nSource: thing\nVersion: 1.1\nArchitecture: all\nMaintainer: <p@example.org>\nDescription: p\n' $p >/tmp/p/DEBIAN/control
	SOURCE_DATE_EPOCH=1672531200 dpkg-deb -Zgzip --build /tmp/p $REPROSIGN_OUT
done
echo notes >$REPROSIGN_OUT/notes.txt
echo 'Format: 1.0' >$REPROSIGN_EVIDENCE/thing.buildinfo`
	const pacman = `cd /tmp
for p in listed stored; do
	printf 'pkgname = %s\npkgbase = thing\npkgver = 1-1\narch = any\n' $p >.PKGINFO
	echo 'format = 2' >.BUILDINFO
	tar --zstd -cf $REPROSIGN_OUT/$p-1-1-any.pkg.tar.zst .BUILDINFO .PKGINFO
done`
	public := func(o *testTask) { o.request.Claim, o.request.ClaimPublic = attest.Digest{1}, true }
	o := w.script(t, "good", script, public)
	ofPacman := w.script(t, "pacman", pacman, public, func(o *testTask) { o.request.Version = "1-1" })
	w.start(t)
	h.send(t, o)

	h.uploaded(t, bus.FilePublished, "there_1.1_all.deb")
	if got := h.uploaded(t, bus.FileBuildInfo, name); !bytes.HasPrefix(got, []byte("Format: 1.0\n")) {
		t.Errorf(".buildinfo: %q", got)
	}
	h.uploaded(t, bus.FilePublished, "removed_1.1_all.deb")

	h.send(t, ofPacman)
	h.uploaded(t, bus.FilePublished, listed)
	h.uploaded(t, bus.FilePublished, stored)

	h.mu.Lock()
	defer h.mu.Unlock()
	for file, want := range map[string]string{"gone_1.1_all.deb": "HTTP status 404", "other_1.1_all.deb": "wrong size or digest", "notes.txt": "only from the suite's archives"} {
		if got := h.curious.missing[file]; !strings.Contains(got, want) || strings.Contains(got, mirror.URL) {
			t.Errorf("%s is missing because of %q, want %q and no address", file, got, want)
		}
	}
	if n := notFound.Load(); n != 3 {
		t.Errorf("a file that the coordinator keeps asking for was requested %d times from the mirror, want 3", n)
	}
	if len(h.curious.got) != 6 {
		t.Errorf("uploaded %v, want only the four published files with the claimed digest and a .buildinfo of each build", slices.Collect(maps.Keys(h.curious.got)))
	}
}

func TestSpoolRemovesTheOutputsOfTheOldestBuildsFirst(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t).start(t)
	first, second := h.sendNew(t), (*testTask)(nil)
	h.statement(t, first)
	second = h.sendNew(t)
	h.statement(t, second)
	earlier := first.opening.Opened.Time().Add(-rebuilder.KeepOutputs)
	if err := os.Chtimes(p.path(first, "vote.json"), earlier, earlier); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "both built", func() bool { return p.has(first, "out") && p.has(second, "out") })
	size := int64(len(p.file(t, second, "inputs.json")) + len(p.file(t, second, "evidence", "note")) + len(p.file(t, second, "out", "thing-"+second.request.Version)))
	if err := p.Spool.Shrink(size); err != nil {
		t.Fatal(err)
	}
	if p.has(first, "out") || p.has(first, "log") || !p.has(second, "out") {
		t.Errorf("first has outputs: %v, second: %v; want those of the second alone", p.has(first, "out"), p.has(second, "out"))
	}
	if !p.has(first, "vote.json") {
		t.Error("the statement went with the outputs")
	}
}

func TestAgentSaysWhatItBuilds(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	w := h.workshop(t)
	w.Explainer, w.Drain = w.faults.Bus.(*bus.Conn), shortPause
	long := w.script(t, "long", `sleep 60`) // the end of the test ends it
	w.start(t)
	h.send(t, long)
	testkit.Eventually(t, "the coordinator hears of the build", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return h.curious.working[long.release] > 0
	})
}
