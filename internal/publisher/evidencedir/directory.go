package evidencedir

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
)

// directory holds the files of one suite. Its methods name evidence by the file that it is about.
type directory struct {
	root, suite string

	present  set             // after scan
	unsynced map[string]bool // directories with new links
}

func (d *directory) local(path string) string { return filepath.Join(d.root, filepath.FromSlash(path)) }

func (d *directory) path() string { return d.local(repoevidence.Directory(d.suite)) }

func (d *directory) pathOf(file attest.Digest) string {
	return d.local(repoevidence.EvidencePath(d.suite, file))
}

func (d *directory) create() error {
	if err := makeDirectory(filepath.Dir(d.path())); err != nil {
		return err
	}
	return makeDirectory(d.path())
}

// makeDirectory makes a directory that survives a crash.
func makeDirectory(path string) error {
	if osfile.Exists(path) {
		return nil
	}
	if err := webfile.MakeDirectory(path); err != nil {
		return err
	}
	return durable.SyncDirectory(filepath.Dir(path))
}

// repairModes lets the web server read the directory, and the evidence of files.
func (d *directory) repairModes(files []attest.Digest, warn webfile.Warn) {
	names := []string{
		repoevidence.TrustPath(d.suite), repoevidence.NoticesPath(d.suite), filepath.Join(repoevidence.Directory(d.suite), inventoryName),
	}
	for _, file := range files {
		names = append(names, repoevidence.EvidencePath(d.suite, file))
	}
	webfile.Repair(d.root, names, warn)
}

// scan finds out which files have evidence. It opens none.
func (d *directory) scan() error {
	d.unsynced = map[string]bool{}
	parts, err := os.ReadDir(d.path())
	if err != nil {
		return err
	}
	found := make([][]attest.Digest, len(parts))
	var reading errgroup.Group
	reading.SetLimit(atOnce)
	for i, part := range parts {
		if part.IsDir() && len(part.Name()) == len("ab") {
			reading.Go(func() (err error) {
				found[i], err = d.filesIn(part.Name())
				return err
			})
		}
	}
	err = reading.Wait()
	d.present = setOf(slices.Concat(found...))
	return err
}

// filesIn returns the files whose evidence is in one subdirectory.
func (d *directory) filesIn(part string) ([]attest.Digest, error) {
	dir, err := os.Open(filepath.Join(d.path(), part))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0) // os.ReadDir would take time to sort them
	files := make([]attest.Digest, 0, len(names))
	for _, name := range names {
		name, isJSON := strings.CutSuffix(name, ".json")
		if file, err := attest.ParseDigest(name); err == nil && isJSON && strings.HasPrefix(name, part) {
			files = append(files, file)
		}
	}
	return files, err
}

// read returns the evidence of a file, and does not verify it.
func (d *directory) read(file attest.Digest) (*evidencefile.File, error) {
	data, err := userfile.ReadFile(d.pathOf(file), evidence.MaxBundle)
	if err != nil {
		return nil, err
	}
	return evidencefile.Parse(data)
}

// groupByInode returns files in groups whose evidence is one file on the disk.
func (d *directory) groupByInode(files []attest.Digest) [][]attest.Digest {
	type inode struct{ device, number uint64 }
	groups := map[inode][]attest.Digest{}
	for _, file := range files {
		var s syscall.Stat_t
		_ = syscall.Stat(d.pathOf(file), &s) // those without evidence make one group
		id := inode{uint64(s.Dev), s.Ino}    //nolint:unconvert // its type depends on the system
		groups[id] = append(groups[id], file)
	}
	return slices.Collect(maps.Values(groups))
}

// write stores the evidence of some files, once if the file system can link them. Of the siblings,
// one may have the same evidence already.
func (d *directory) write(data []byte, files, siblings []attest.Digest) error {
	original := ""
	for _, file := range siblings {
		if d.present[file] && hasContent(d.pathOf(file), data) {
			original = d.pathOf(file)
			break
		}
	}
	for _, file := range files {
		path := d.pathOf(file)
		if err := makeDirectory(filepath.Dir(path)); err != nil {
			return err
		}
		if original != "" && durable.HardLink(path, original) == nil {
			d.unsynced[filepath.Dir(path)] = true
		} else if err := writeIfChanged(path, data); err != nil {
			return err
		}
		original = path
		d.present[file] = true
	}
	return nil
}

// sync returns when all that was written survives a crash.
func (d *directory) sync() error {
	for dir := range d.unsynced {
		if err := durable.SyncDirectory(dir); err != nil {
			return err
		}
	}
	clear(d.unsynced)
	return nil
}

// writeIfChanged leaves a file alone that is right, so that mirrors need not copy it again.
func writeIfChanged(path string, data []byte) error {
	if hasContent(path, data) {
		return nil
	}
	return webfile.File(path, data).Write()
}

func hasContent(path string, data []byte) bool {
	if info, err := os.Stat(path); err != nil || info.Size() != int64(len(data)) {
		return false
	}
	old, err := os.ReadFile(path)
	return err == nil && bytes.Equal(old, data)
}
