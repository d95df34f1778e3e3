package main

import (
	"bytes"
	"io"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/publisher"
)

// localSource writes a file and returns the source that it is on this machine.
func localSource(t *testing.T, dir, name string, content []byte) attest.Source {
	t.Helper()
	path := filepath.Join(dir, name)
	write(t, path, content, nil)
	return attest.Source{Name: name, SHA256: attest.SHA256(content), Size: int64(len(content)), URLs: []string{"file://" + path}}
}

func TestLocalSourcesAreSentWithTheRequest(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	c, dir := startCoordinator(t, w), t.TempDir()
	a := &app{stderr: io.Discard, settings: defaults()}
	a.settings.Name, a.settings.NATS.URL, a.settings.NATS.Seed = w.Publisher.Name(), c.url, filepath.Join(dir, "seed")
	if err := config.WriteSecretFile(a.settings.NATS.Seed, w.seeds["publisher"]); err != nil {
		t.Fatal(err)
	}
	conn, err := a.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	content := bytes.Repeat([]byte("source "), bus.MaxPiece/5)
	recipe := attest.Recipe{Sources: []attest.Source{localSource(t, dir, "hello.dsc", []byte("description")), localSource(t, dir, "hello.tar", content)}}
	files := localSources(&recipe)
	for range 2 { // the second time the coordinator has them
		reply, err := a.sender(conn).Submit(t.Context(), bus.SubmitRequest{Request: w.first.Request}, files)
		if err != nil || reply.Release != w.first.ID {
			t.Fatalf("submitted with files: %+v, %v", reply, err)
		}
	}
	for _, s := range recipe.Sources {
		var got []byte
		c.signing.with(func(x *indexSigner) { got = bytes.Join(x.pieces[s.SHA256], nil) })
		if attest.SHA256(got) != s.SHA256 || len(s.URLs) > 0 {
			t.Errorf("%s: the coordinator has %d bytes of %d; URLs %q", s.Name, len(got), s.Size, s.URLs)
		}
	}
}

func TestOnlySmallLocalSourcesAreSent(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	local, empty := localSource(t, dir, "a", []byte("a")), localSource(t, dir, "b", nil)
	remote, large := local, local
	remote.Name, remote.URLs = "c", []string{"https://example.org/c"}
	large.Name, large.Size = "d", maxLocalSources

	recipe := attest.Recipe{Sources: []attest.Source{local, empty, remote}}
	want := []publisher.File{{RepositoryFile: bus.RepositoryFile{SHA256: local.SHA256, Size: 1}, Path: filepath.Join(dir, "a")}}
	if diff := cmp.Diff(want, localSources(&recipe)); diff != "" {
		t.Errorf("sent (-want +got):\n%s", diff)
	}
	if s := recipe.Sources; s[0].URLs != nil || s[1].URLs != nil || s[2].URLs == nil {
		t.Errorf("sources after that: %+v", s)
	}
	recipe = attest.Recipe{Sources: []attest.Source{local, large}}
	if got := localSources(&recipe); got != nil || recipe.Sources[0].URLs == nil {
		t.Errorf("of sources that are too large together %v is sent", got)
	}
}
