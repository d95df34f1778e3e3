//go:build e2e

package cycle_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// addArchive lets the suite of a policy build with the packages of an archive.
func addArchive(p *policy.Policy) {
	p.Archives = []policy.Archive{{
		Name: "trixie", Format: policy.IndexApt, Release: "trixie", Components: []string{"main"},
		Keys: []string{strings.Repeat("A1", 20)}, URLs: []string{"https://deb.example.org/debian"},
	}}
	p.Suites[0].Archives = []string{"trixie"}
}

// requestWith requests a release whose recipe has a file without URL as its source.
func requestWith(t *testing.T, h *harness.Installation, inputs, name string, source bus.RepositoryFile, files ...bus.RepositoryFile) bus.SubmitRequest {
	t.Helper()
	sealed, err := attest.Request{
		Publisher: h.Publisher.Name(), Suite: evidencetest.Suite, Source: evidencetest.Source, Version: "1.0",
		Architecture: evidencetest.Architecture, Inputs: attest.SHA256([]byte(inputs)), Recipe: attest.Recipe{
			Backend: "command", Sources: []attest.Source{{Name: name, SHA256: source.SHA256, Size: source.Size}},
		},
	}.Seal(h.Publisher)
	testkit.Check(t, err)
	return bus.SubmitRequest{Request: sealed, Files: files}
}

// wantRequestRefused wants a submission refused as invalid, with an answer that names what is wrong.
func wantRequestRefused(t *testing.T, h *harness.Installation, names string, r bus.SubmitRequest) {
	t.Helper()
	if _, err := h.PublisherConn.Submit(t.Context(), h.Publisher.Name(), r); bus.KindOf(err) != bus.KindInvalid || !strings.Contains(err.Error(), names) {
		t.Errorf("got %v, want %s: …%s…", err, bus.KindInvalid, names)
	}
}

func TestE2EFilesTravelWithARequestToTheAgents(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: addArchive})
	text, index := "a list of packages", strings.Repeat("an index of the archive. ", bus.MaxPiece/10)
	list := harness.RepositoryFile(text)
	r := requestWith(t, h, "first", buildenv.SourceName, list, list, harness.RepositoryFile(index))

	reply := h.Ask(t, r)
	if diff := cmp.Diff(bus.SubmitReply{Missing: []attest.Digest{list.SHA256, r.Files[1].SHA256}}, reply); diff != "" {
		t.Fatalf("answer before the files are there (-want +got):\n%s", diff)
	}
	for _, file := range []string{text, index} {
		f := harness.RepositoryFile(file)
		for n := range f.Pieces() {
			piece := []byte(file[n*bus.MaxPiece : min((n+1)*bus.MaxPiece, len(file))])
			h.Ask(t, bus.SubmitRequest{Piece: &bus.Piece{PieceOf: bus.PieceOf{File: f, Number: n}, Data: piece}})
		}
	}
	release := h.Submit(t, r)
	h.AwaitState(t, release, bus.StateBuilding)

	agent := h.Agents[h.Rebuilders[0].Name()]
	fetcher := backend.Fetcher{Open: func(ctx context.Context, s attest.Source) (io.ReadCloser, error) {
		return agent.OpenFile(ctx, bus.RepositoryFile{SHA256: s.SHA256, Size: s.Size})
	}}
	dir := t.TempDir()
	if _, err := fetcher.Sources(t.Context(), []attest.Source{{Name: "list", SHA256: list.SHA256, Size: list.Size}, {Name: "index", SHA256: r.Files[1].SHA256, Size: r.Files[1].Size}}, dir); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"list": text, "index": index} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(got) != want {
			t.Errorf("%s: agent has %d bytes, %v; want %d", name, len(got), err, len(want))
		}
	}

	// As reprosign retry does, which knows only the old request.
	again := h.Submit(t, requestWith(t, h, "second", buildenv.SourceName, list))
	if again == release || again.IsZero() {
		t.Errorf("requested anew without naming files: release %v", again)
	}
	kept, err := h.Writer.EarlierFiles(t.Context(), attest.Request{
		Publisher: h.Publisher.Name(), Suite: evidencetest.Suite, Source: evidencetest.Source, Version: "1.0", Architecture: evidencetest.Architecture,
	}, nil)
	if err != nil || len(kept) != 2 {
		t.Errorf("the new request keeps files %v, %v; want both", kept, err)
	}
}

func TestE2EFilesOfARequestAreCheckedBeforeItIsStored(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	list, other := harness.RepositoryFile("a list"), harness.RepositoryFile("another file")
	wantRequestRefused(t, h, buildenv.SourceName, requestWith(t, h, "", buildenv.SourceName, list))
	wantRequestRefused(t, h, `"hello.dsc" has no URL`, requestWith(t, h, "", "hello.dsc", list))
	wantRequestRefused(t, h, `"hello.dsc"`, requestWith(t, h, "", "hello.dsc", list, other))
	wantRequestRefused(t, h, "0 bytes", requestWith(t, h, "", "hello.dsc", list, list, bus.RepositoryFile{SHA256: other.SHA256}))
	wantRequestRefused(t, h, "1024 MiB", requestWith(t, h, "", "hello.dsc", list, list, bus.RepositoryFile{SHA256: other.SHA256, Size: coordinator.MaxRequestFiles}))
	wantRequestRefused(t, h, "4096", requestWith(t, h, "", "hello.dsc", list, make([]bus.RepositoryFile, bus.MaxRepositoryFiles+1)...))
	wantRequestRefused(t, h, "exactly one of", bus.SubmitRequest{Files: []bus.RepositoryFile{list}, Piece: &bus.Piece{}})
}
