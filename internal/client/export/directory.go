package export

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
)

const (
	manifestFile   = "export.json"
	manifestSchema = "reprosign/trust-export/v1"
	maxManifest    = 16 << 20 // bytes
)

// manifest records the files and settings of an export (a directory of keys and policies
// that [Trust] writes), for the next export into the same directory.
type manifest struct {
	Schema string `json:"schema"`
	// Packages has the name and version of the keyring packages, which bring new keys to
	// users.
	Packages edition `json:"packages,omitzero"`
	// Site has the URLs of the repositories and of the installation page.
	Site site `json:"site,omitzero"`
	// Files are the exported files, which the next export may replace or remove.
	Files []string `json:"files"`
}

// readManifest reads the manifest in dir. It returns the zero value if there is none.
func readManifest(dir string) (manifest, error) {
	name := filepath.Join(dir, manifestFile)
	data, err := userfile.ReadFile(name, maxManifest)
	if errors.Is(err, fs.ErrNotExist) {
		return manifest{}, nil
	}
	if err != nil {
		return manifest{}, err
	}
	var m manifest
	if json.Unmarshal(data, &m) != nil || !m.isValid() {
		return manifest{}, failure.Advise(fmt.Errorf("%s is damaged, or was not written by reprosign trust export", name),
			"choose another directory, or remove this file and pass --force")
	}
	return m, nil
}

func (m manifest) isValid() bool {
	if m.Packages.Name != "" && !packageName.MatchString(m.Packages.Name) {
		return false
	}
	return m.Schema == manifestSchema && m.Site.isValid()
}

func (m manifest) write(root *os.Root) error {
	m.Schema = manifestSchema
	data, err := json.Marshal(m, jsontext.WithIndent("  "))
	if err != nil {
		return err
	}
	return File{manifestFile, append(data, '\n')}.write(root, true)
}

// update replaces the export in o.Dir, which previous describes, with files, and writes
// next as the new manifest. It does not touch files that are in neither export. If a file
// that is not from an export would be overwritten and o.Force is not set, update fails
// without changing anything.
//
// A web server serves the export, or at least its Web Key Directory, so update tries to
// make the files world-readable regardless of the umask.
func update(o Options, files []File, next, previous manifest) error {
	if err := webfile.MakeDirectory(o.Dir); err != nil {
		return fmt.Errorf("creating the directory: %w", err)
	}
	root, err := openDirectory(o.Dir)
	if err != nil {
		return err
	}
	defer root.Close()

	// First only read: find the files to write and to remove.
	var changed []File
	for _, f := range files {
		next.Files = append(next.Files, f.Name)
		old, err := root.ReadFile(f.Name)
		switch {
		case err == nil && bytes.Equal(old, f.Data):
			continue
		// The file exists with other content, or is unreadable, and the previous export
		// did not write it.
		case !errors.Is(err, fs.ErrNotExist) && !o.Force && !slices.Contains(previous.Files, f.Name):
			return failure.Advise(fmt.Errorf("writing %s: it exists already and is not replaced", f.Name), "choose another location, or pass --force")
		}
		changed = append(changed, f)
	}
	obsolete := slices.DeleteFunc(slices.Clone(previous.Files), func(name string) bool { return slices.Contains(next.Files, name) })

	// Until the end, the manifest lists old and new files, so that an interrupted export can be repeated.
	interim := next
	interim.Files = slices.Concat(next.Files, obsolete)
	if err := interim.write(root); err != nil {
		return err
	}
	for _, f := range changed {
		if err := f.write(root, true); err != nil {
			return err
		}
	}
	for _, name := range obsolete {
		if err := remove(root, name); err != nil {
			return err
		}
	}
	if err := next.write(root); err != nil {
		return err
	}
	webfile.Repair(o.Dir, append(next.Files, manifestFile), o.Warn)
	return nil
}

// remove removes a file, and then those of its parent directories that are empty.
func remove(root *os.Root, name string) error {
	if err := root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("removing a file of the previous export: %w", err)
	}
	for dir := path.Dir(name); dir != "." && removeEmpty(root, dir); {
		dir = path.Dir(dir)
	}
	return nil
}

// removeEmpty removes dir if it is an empty directory, and reports whether it did. It does
// not remove a symlink.
func removeEmpty(root *os.Root, dir string) bool {
	info, err := root.Lstat(dir)
	return err == nil && info.IsDir() && root.Remove(dir) == nil
}
