package backend_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/fetch/fetchtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func TestSourcesWithoutURLComeFromTheCoordinators(t *testing.T) {
	t.Parallel()
	content := []byte("a list of packages")
	source := attest.Source{Name: "list", SHA256: attest.SHA256(content), Size: int64(len(content))}
	for _, c := range []struct {
		name    string
		given   []byte
		err     error
		outcome attest.Outcome
	}{
		{"as named", content, nil, attest.Built},
		{"another file", []byte("A list of packages"), nil, attest.FetchFailed},
		{"not there", nil, errors.New("not here any more"), attest.FetchFailed},
	} {
		dir := t.TempDir()
		fetcher := backend.Fetcher{Open: func(_ context.Context, s attest.Source) (io.ReadCloser, error) {
			if s.SHA256 != source.SHA256 {
				t.Errorf("asked for source %v", s)
			}
			return io.NopCloser(bytes.NewReader(c.given)), c.err
		}}
		inputs, err := fetcher.Sources(t.Context(), []attest.Source{source}, dir)
		if got := backend.OutcomeOf(err); got != c.outcome {
			t.Errorf("%s: %s, %v; want %s", c.name, got, err, c.outcome)
		}
		got, err := os.ReadFile(filepath.Join(dir, source.Name))
		if there := c.outcome == attest.Built; there != (err == nil) || there != (len(inputs) == 1) || there && !bytes.Equal(got, content) {
			t.Errorf("%s: inputs %v, file %q, %v", c.name, inputs, got, err)
		}
	}
	if _, err := (backend.Fetcher{}).Sources(t.Context(), []attest.Source{source}, t.TempDir()); backend.OutcomeOf(err) != attest.BuildFailed {
		t.Errorf("an agent that cannot ask coordinators: %v, want the recipe refused", err)
	}
}

func TestAFileOfThePublishersMachineComesFromTheCoordinators(t *testing.T) {
	t.Parallel()
	content := []byte("a source")
	source := attest.Source{Name: "a", SHA256: attest.SHA256(content), Size: int64(len(content)), URLs: []string{"file:///home/publisher/a"}}
	for stored, want := range map[string]attest.Outcome{"a source": attest.Built, "A source": attest.FetchFailed} {
		fetcher := backend.Fetcher{Open: func(context.Context, attest.Source) (io.ReadCloser, error) {
			return io.NopCloser(bytes.NewReader([]byte(stored))), nil
		}}
		if _, err := fetcher.Sources(t.Context(), []attest.Source{source}, t.TempDir()); backend.OutcomeOf(err) != want {
			t.Errorf("the coordinators have %q: got %v, want %s", stored, err, want)
		}
	}
}

func TestOnlyTheRecipesSourceIsStoredWhateverMirrorsDo(t *testing.T) {
	t.Parallel()
	const name = "libstdc++_1.tar"
	content := []byte("a source")
	fetchtest.Run(t, fstest.MapFS{name: {Data: content}}, name, func(t *testing.T, client *http.Client, mirrors []string) error {
		t.Helper()
		source := attest.Source{Name: name, SHA256: attest.SHA256(content), Size: int64(len(content))}
		for _, mirror := range mirrors {
			source.URLs = append(source.URLs, mirror+"/"+name)
		}
		dir := t.TempDir()
		// Also with every directory allowed, a redirect must not lead to a local file.
		_, err := backend.Fetcher{Client: client, FileRoots: []string{"/"}}.Sources(t.Context(), []attest.Source{source}, dir)
		got, _ := os.ReadFile(filepath.Join(dir, name))
		left, _ := os.ReadDir(dir)
		if err == nil && !bytes.Equal(got, content) || err != nil && (len(left) > 0 || backend.OutcomeOf(err) != attest.FetchFailed) {
			t.Errorf("after %v (%s) the directory has %v, and the source is %q", err, backend.OutcomeOf(err), left, got)
		}
		return err
	})
}

func TestAFileURLReachesOnlyRegularFilesBelowTheRoots(t *testing.T) {
	t.Parallel()
	root, outside := t.TempDir(), t.TempDir()
	content := []byte("a source")
	source := sourceFile(t, root, "inside", content)
	sourceFile(t, outside, "secret", content)
	testkit.Check(t, errors.Join(os.Symlink(outside+"/secret", root+"/link"), syscall.Mkfifo(root+"/pipe", 0o600)))
	for path, want := range map[string]attest.Outcome{
		root + "/inside": attest.Built, outside + "/secret": attest.FetchFailed, root + "/link": attest.FetchFailed, root + "/pipe": attest.FetchFailed,
		root + "/../" + filepath.Base(outside) + "/secret": attest.FetchFailed,
	} {
		source.URLs = []string{"file://" + path}
		if _, err := (backend.Fetcher{FileRoots: []string{root}}).Sources(t.Context(), []attest.Source{source}, t.TempDir()); backend.OutcomeOf(err) != want {
			t.Errorf("%s: got %v, want %s", path, err, want)
		}
	}
}
