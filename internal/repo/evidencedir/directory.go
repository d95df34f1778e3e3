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
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// directory is the evidence directory of one suite. It stores the evidence of a package or
// an index under that file's SHA-256, as ab/abcd….json. In its methods, a "file" is such a
// digest.
type directory struct {
	root, suite string

	present  set             // the files that have evidence; set by scan
	unsynced map[string]bool // directories with new hard links that are not synced yet
}

func (d *directory) local(path string) string { return filepath.Join(d.root, filepath.FromSlash(path)) }

func (d *directory) path() string { return d.local(evidencelayout.Directory(d.suite)) }

func (d *directory) pathOf(file attest.Digest) string {
	return d.local(evidencelayout.EvidencePath(d.suite, file))
}

func (d *directory) create() error {
	if err := makeDirectory(filepath.Dir(d.path())); err != nil {
		return err
	}
	return makeDirectory(d.path())
}

// makeDirectory creates the directory path unless it exists, and syncs its parent so that
// it survives a crash.
func makeDirectory(path string) error {
	if osfile.Exists(path) {
		return nil
	}
	if err := webfile.MakeDirectory(path); err != nil {
		return err
	}
	return durable.SyncDirectory(filepath.Dir(path))
}

// repairModes makes the evidence of files readable for the web server. It does the same for
// the trust file, the notices (withdrawals and exemptions) and the [inventory].
func (d *directory) repairModes(files []attest.Digest, warn webfile.Warn) {
	names := []string{
		evidencelayout.TrustPath(d.suite), evidencelayout.NoticesPath(d.suite), filepath.Join(evidencelayout.Directory(d.suite), inventoryName),
	}
	for _, file := range files {
		names = append(names, evidencelayout.EvidencePath(d.suite, file))
	}
	webfile.Repair(d.root, names, warn)
}

// scan sets d.present from the file names in the directory. It reads no evidence.
func (d *directory) scan() error {
	d.unsynced = map[string]bool{}
	parts, err := os.ReadDir(d.path())
	if err != nil {
		return err
	}
	found := make([][]attest.Digest, len(parts))
	var reading errgroup.Group
	reading.SetLimit(maxConcurrent)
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

// filesIn returns the files whose evidence is in subdir, which is named after the first two
// hex digits of their digests.
func (d *directory) filesIn(subdir string) ([]attest.Digest, error) {
	dir, err := os.Open(filepath.Join(d.path(), subdir))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0) // os.ReadDir would take time to sort them
	files := make([]attest.Digest, 0, len(names))
	for _, name := range names {
		name, isJSON := strings.CutSuffix(name, ".json")
		if file, err := attest.ParseDigest(name); err == nil && isJSON && strings.HasPrefix(name, subdir) {
			files = append(files, file)
		}
	}
	return files, err
}

// read parses the stored evidence of file, without verifying it.
func (d *directory) read(file attest.Digest) (*evidencefile.File, error) {
	data, err := userfile.ReadFile(d.pathOf(file), evidence.MaxBundle)
	if err != nil {
		return nil, err
	}
	return evidencefile.Parse(data)
}

// groupByInode groups files so that the files in each group share one hard-linked evidence
// file.
func (d *directory) groupByInode(files []attest.Digest) [][]attest.Digest {
	type inode struct{ device, number uint64 }
	groups := map[inode][]attest.Digest{}
	for _, file := range files {
		var s syscall.Stat_t
		_ = syscall.Stat(d.pathOf(file), &s) // files without evidence form one group
		id := inode{uint64(s.Dev), s.Ino}    //nolint:unconvert // its type depends on the system
		groups[id] = append(groups[id], file)
	}
	return slices.Collect(maps.Values(groups))
}

// write stores data as the evidence of each of files. It uses hard links if the file system
// supports them, so that data is stored once. siblings are the files of the same release;
// if one of them already has the same evidence, write links to that.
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

// sync flushes the directories with new hard links to disk.
func (d *directory) sync() error {
	for dir := range d.unsynced {
		if err := durable.SyncDirectory(dir); err != nil {
			return err
		}
	}
	clear(d.unsynced)
	return nil
}

// writeIfChanged writes data to path, unless the file already has that content. Mirrors
// then need not copy it again.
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
