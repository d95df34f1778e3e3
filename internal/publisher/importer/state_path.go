package importer

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// statePath returns the path of the state file. It is for one architecture, since its lines name
// none: the first that uses it. Any other one has a default file of its own.
func (o Options) statePath(architecture string) (string, error) {
	path := cmp.Or(o.State, filepath.Join(o.Archives.Cache, "import-"+o.Suite))
	owner, err := ownerOf(path, architecture)
	switch {
	case err != nil || owner == architecture:
		return path, err
	case o.State != "":
		return "", failure.Usagef("%s records the requests for %s; give --state with another file for %s", path, owner, architecture)
	}
	return path + "." + architecture, nil
}

// ownerOf returns the architecture of a state file. One that has none yet gets the given one.
func ownerOf(path, architecture string) (string, error) {
	path += ".arch"
	data, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return strings.TrimSpace(string(data)), err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	return architecture, durable.Replace(path, []byte(architecture+"\n"), 0o600)
}
