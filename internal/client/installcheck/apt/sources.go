package apt

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/osfile"
)

// target is a file that apt downloads for a source, such as a list of packages. apt may not have it yet.
type target struct {
	source  address
	release string // the suite, as the source has it
	name    string // as in the Release file, such as main/binary-amd64/Packages
	file    string // name of apt's copy, without a compression extension
	isList  bool   // the file is a list of binary packages
	entry   sourcesEntry
}

// prefix returns the start of t.file that apt's copies of all files of the same Release
// file share, such as deb.debian.org_debian_dists_stable_.
func (t target) prefix() string {
	// In the name of a copy, an underscore stands for each slash of the URL, and for
	// nothing else. So remove one part from the end for each element of t.name.
	prefix := t.file
	for range strings.SplitSeq(t.name, "/") {
		prefix = prefix[:max(0, strings.LastIndexByte(prefix, '_'))]
	}
	return prefix + "_"
}

// readTargets runs apt-get indextargets to list the files of apt's sources.
func (c *config) readTargets(ctx context.Context) ([]target, error) {
	view, err := c.newListsView(nil)
	if err != nil {
		return nil, err
	}
	defer view.remove()
	const format = "$(REPO_URI)\t$(RELEASE)\t$(METAKEY)\t$(FILENAME)\t$(CREATED_BY)\t$(SOURCESENTRY)"
	out, err := c.run(ctx, aptGet, append(view.options(), "indextargets", "--no-release-info", "--format", format)...)
	if err != nil {
		return nil, err
	}
	var targets []target
	for line := range strings.Lines(out) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(fields) != 6 {
			return nil, fmt.Errorf("unexpected line %q", sanitize(line))
		}
		targets = append(targets, target{
			source:  parseAddress(fields[0]),
			release: fields[1],
			name:    fields[2],
			file:    filepath.Base(fields[3]),
			isList:  fields[4] == "Packages",
			entry:   parseSourcesEntry(fields[5]),
		})
	}
	return targets, nil
}

// listsView is a temporary replacement for apt's directory of lists, with which apt sees
// its usual sources but fewer packages. It omits the lists that a query does not need,
// because apt would parse all of them on a machine that keeps no cache, such as a Docker
// container. It has symlinks to all Release files, because they name the snapshot servers,
// and so affect the URLs of apt's sources.
type listsView struct{ dir string }

// newListsView creates a listsView that contains the lists at the given paths. The caller
// must remove it.
func (c *config) newListsView(lists []string) (listsView, error) {
	stored, err := c.storedFiles()
	if err != nil {
		return listsView{}, err
	}
	paths := slices.Clone(lists)
	for _, name := range stored {
		if strings.HasSuffix(name, "Release") || strings.HasSuffix(name, "Release.gpg") {
			paths = append(paths, filepath.Join(c.listsDir, name))
		}
	}
	dir, err := c.scratch.MakeDir()
	if err != nil {
		return listsView{}, err
	}
	v := listsView{dir}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) { // two sources can share a list
		err := os.Symlink(path, filepath.Join(dir, filepath.Base(path)))
		if err != nil {
			v.remove()
			return listsView{}, err
		}
	}
	return v, nil
}

// options returns the command-line options that make apt use the view, and keep its cache
// of parsed lists there. They do not redirect dpkg's status file, because apt 3 looks
// beside that file for the machine's architectures.
func (v listsView) options() []string {
	return []string{
		"-o", "Dir::State::lists=" + v.dir,
		"-o", "Dir::Cache::pkgcache=" + filepath.Join(v.dir, "parsed"),
		"-o", "Dir::Cache::srcpkgcache=",
		"-o", "pkgCacheFile::Generate=true",
	}
}

func (v listsView) remove() { _ = os.RemoveAll(v.dir) } // a leftover directory is readable only by its owner

// storedFiles returns the names of the files in apt's directory of lists.
func (c *config) storedFiles() ([]string, error) {
	entries, err := os.ReadDir(c.listsDir)
	var names []string
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, osfile.IgnoreMissing(err)
}
