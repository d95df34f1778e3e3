package publisher

import (
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// localSource writes a file and returns the source that it is on this machine.
func localSource(t *testing.T, dir, name string, content []byte) attest.Source {
	t.Helper()
	path := filepath.Join(dir, name)
	write(t, path, content)
	return attest.Source{Name: name, SHA256: attest.SHA256(content), Size: int64(len(content)), URLs: []string{"file://" + path}}
}

func TestOnlySmallLocalSourcesAreUploaded(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	local, empty := localSource(t, dir, "a", []byte("a")), localSource(t, dir, "b", nil)
	remote, large := local, local
	remote.Name, remote.URLs = "c", []string{"https://example.org/c"}
	large.Name, large.Size = "d", maxLocalSources

	recipe := attest.Recipe{Sources: []attest.Source{local, empty, remote}}
	want := []File{{RepositoryFile: bus.RepositoryFile{SHA256: local.SHA256, Size: 1}, Path: filepath.Join(dir, "a")}}
	if diff := cmp.Diff(want, extractLocalSources(&recipe), cmp.AllowUnexported(File{})); diff != "" {
		t.Errorf("sent (-want +got):\n%s", diff)
	}
	if s := recipe.Sources; s[0].URLs != nil || s[1].URLs != nil || s[2].URLs == nil {
		t.Errorf("sources after that: %+v", s)
	}
	recipe = attest.Recipe{Sources: []attest.Source{local, large}}
	if got := extractLocalSources(&recipe); got != nil || recipe.Sources[0].URLs == nil {
		t.Errorf("of sources that are too large together %v is sent", got)
	}
}
