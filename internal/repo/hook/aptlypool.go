package hook

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// newPackages is the subdirectory of a version (one copy of the index; see [versions]) that
// holds its new packages until it is published. The hook needs its own links to them,
// because aptly may delete them from its pool before a later call of the hook finishes an
// interrupted one.
const newPackages = ".packages"

// stagePackages links the package files that the version in dir lists, and that are not
// published yet, into its directory [newPackages]. It ignores the other files in aptly's
// pool, which may belong to a refused index.
func (a *aptly) stagePackages(dir string) error {
	listed, err := listedFiles(dir)
	if err != nil {
		return err
	}
	// The served index's checksums only save comparing files, so an error does no harm.
	served, _ := listedFiles(a.served)
	for name, checksum := range listed {
		if !filepath.IsLocal(name) {
			return fmt.Errorf("the file %q is outside the repository", name)
		}
		from := filepath.Join(a.staging, name)
		to := filepath.Join(a.published, name)
		// Skip a file that is already published with the same content: either both indexes
		// list the same checksum, or a comparison finds the files equal.
		if osfile.Exists(to) && (checksum != "" && served[name] == checksum || sameContent(to, from)) {
			continue
		}
		if err := linkFile(from, filepath.Join(dir, newPackages, name)); err != nil {
			return err
		}
	}
	return nil
}

// publishPackages moves the new packages of the version in dir into the published pool.
func (a *aptly) publishPackages(dir string) error {
	kept := filepath.Join(dir, newPackages)
	err := walk(kept, func(name string, e fs.DirEntry) error {
		if e.IsDir() {
			return nil
		}
		return linkFile(filepath.Join(kept, name), filepath.Join(a.published, name))
	})
	if err != nil {
		return err
	}
	return os.RemoveAll(kept)
}

// listedFiles returns the checksums of the binary and source package files that the
// distribution in dir lists, by path. It reads the uncompressed lists, which aptly always
// writes.
func listedFiles(dir string) (map[string]string, error) {
	release, err := readRelease(filepath.Join(dir, "Release"))
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for _, list := range release.Files {
		if name := path.Base(list.Name); name != "Packages" && name != "Sources" {
			continue
		}
		if err := readList(filepath.Join(dir, list.Name), files); err != nil {
			return nil, fmt.Errorf("%s: %w", list.Name, err)
		}
	}
	return files, nil
}

// readList adds the files that a Packages or Sources list names to files, which maps each
// path to its checksum.
func readList(list string, files map[string]string) error {
	f, err := os.Open(list)
	if err != nil {
		return err
	}
	defer f.Close()
	for entries := deb822.NewReader(f); ; {
		entry, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		// An entry in Packages has one Filename. An entry in Sources lists several Files.
		if name := entry.Get("Filename"); name != "" {
			files[name] = entry.Get("SHA256")
			continue
		}
		for line := range strings.Lines(entry.Get("Files")) {
			if words := strings.Fields(line); len(words) == 3 { // checksum, size, name
				files[path.Join(entry.Get("Directory"), words[2])] = words[0]
			}
		}
	}
}
