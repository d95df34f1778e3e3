package repodir

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// installerEnding is the extension of packages for Debian's installer.
const installerEnding = ".udeb"

// otherEndings are the endings of package files besides the usual one of a format.
var otherEndings = map[policy.IndexFormat][]string{
	policy.IndexApt:    {".ddeb", installerEnding},
	policy.IndexPacman: {".pkg.tar", ".pkg.tar.gz", ".pkg.tar.bz2", ".pkg.tar.xz", ".pkg.tar.lz4", ".pkg.tar.lz", ".pkg.tar.lzo", ".pkg.tar.Z"},
}

// Endings returns the file name extensions of the packages that an index of format can
// list.
func Endings(format *indexformat.Format) []string {
	return append([]string{format.PackageEnding}, otherEndings[format.Name]...)
}

// EndingOf returns the element of format's [Endings] that file ends with, or "".
func EndingOf(format *indexformat.Format, file string) string {
	for _, ending := range Endings(format) {
		if strings.HasSuffix(file, ending) {
			return ending
		}
	}
	return ""
}

// Missing returns the files of the next index that the repository lacks, or has with another size.
func (r *Repository) Missing() []string {
	var missing []string
	for _, p := range r.packages {
		info, err := os.Stat(r.Path(p.file))
		if err != nil || strconv.FormatInt(info.Size(), 10) != p.size {
			missing = append(missing, p.file)
		}
	}
	return missing
}

const unlistedEnding = ".unlisted.json"

// unlistedRecord returns the path, relative to the repository, of the record of unlisted
// packages. A replaced package stays in the pool, the directory of package files, for
// clients with an older index. The record stores when [Repository.Prune] first found it
// unlisted.
//
// The record is a hidden file beside the served index, because an upload loses hidden
// directories and modification times, but keeps hidden files.
func (r *Repository) unlistedRecord() string {
	name := strings.TrimPrefix(filepath.Base(r.indexes), ".")
	return filepath.Join(filepath.Dir(r.writer.servedDir()), "."+name+unlistedEnding)
}

// oldUnlistedRecord is where earlier versions of this program store the record of an rpm
// index.
const oldUnlistedRecord = ".rpm/" + Repodata + unlistedEnding

// readUnlisted returns the content of [Repository.unlistedRecord]. A record at
// oldUnlistedRecord takes precedence. [Repository.writeUnlisted] deletes that file, so if
// it exists, an earlier version of the program has run since.
func (r *Repository) readUnlisted() map[string]time.Time {
	if old := filepath.Join(r.dir, oldUnlistedRecord); r.format.Name == policy.IndexRPM && osfile.Exists(old) {
		return readTimes(old)
	}
	return readTimes(filepath.Join(r.dir, r.unlistedRecord()))
}

// writeUnlisted replaces the record, or deletes it if since is empty.
func (r *Repository) writeUnlisted(since map[string]time.Time) error {
	record := filepath.Join(r.dir, r.unlistedRecord())
	var err error
	if len(since) == 0 {
		err = osfile.IgnoreMissing(os.Remove(record))
	} else {
		err = writeTimes(record, since)
	}
	if err != nil || r.format.Name != policy.IndexRPM {
		return err
	}
	return osfile.IgnoreMissing(os.Remove(filepath.Join(r.dir, oldUnlistedRecord)))
}

// readTimes reads a JSON map from file names to times. It returns nil if the file is
// missing or damaged, which restarts the retention period of all files.
func readTimes(file string) map[string]time.Time {
	var since map[string]time.Time
	data, err := os.ReadFile(file)
	if err != nil || json.Unmarshal(data, &since) != nil {
		return nil
	}
	return since
}

func writeTimes(file string, since map[string]time.Time) error {
	data, err := json.Marshal(since, json.Deterministic(true))
	if err != nil {
		return err
	}
	return webfile.File(file, data).Write()
}

// resetRelisted removes listed files from the record of unlisted files, so that their
// retention period restarts if they leave the index again.
func (r *Repository) resetRelisted() error {
	since := r.readUnlisted()
	before := len(since)
	for _, p := range r.packages {
		delete(since, p.file)
	}
	if len(since) == before {
		return nil
	}
	return r.writeUnlisted(since)
}

// Prune deletes the packages in the pool, with their signatures, that have been unlisted
// for at least age, measured from the first call that found them unlisted. A package is
// unlisted if it is neither in listed, which must come from [Repository.ListedByAll], nor
// in the next index. Prune returns the deleted files, and the number of unlisted packages
// that are not due yet. It rewrites the record of unlisted packages.
func (r *Repository) Prune(listed map[string]bool, now time.Time, age time.Duration) (deleted []string, waiting int, err error) {
	due, stay, err := r.findUnlisted(listed, now, age)
	if err != nil {
		return nil, 0, err
	}
	deleted, err = r.deletePackages(due)
	if err != nil {
		return deleted, 0, err
	}
	return deleted, len(stay), r.writeUnlisted(stay)
}

// findUnlisted returns the unlisted packages of the pool: those that are due for deletion,
// and the others with the time since which they have been unlisted.
func (r *Repository) findUnlisted(listed map[string]bool, now time.Time, age time.Duration) (due []string, stay map[string]time.Time, _ error) {
	needed := map[string]bool{}
	for file := range listed {
		needed[path.Clean(file)] = true
	}
	for _, p := range r.packages {
		needed[p.file] = true
	}
	stored, err := r.poolFiles()
	if err != nil {
		return nil, nil, fmt.Errorf("pruning %s: %w", r.dir, err)
	}
	recorded := r.readUnlisted()
	stay = map[string]time.Time{}
	for _, file := range stored {
		if needed[file] || !r.isPoolFile(file) {
			continue
		}
		since, known := recorded[file]
		if !known {
			since = now.UTC()
		}
		if now.Sub(since) < age {
			stay[file] = since
			continue
		}
		due = append(due, file)
	}
	return due, stay, nil
}

func (r *Repository) deletePackages(files []string) (deleted []string, _ error) {
	for i, file := range files {
		if err := r.deletePackage(file); err != nil {
			return files[:i], fmt.Errorf("pruning %s: %w", r.dir, err)
		}
	}
	return files, nil
}

// poolFiles returns the paths of the regular files in the places where the pool has its packages.
func (r *Repository) poolFiles() ([]string, error) {
	return r.filesBelow(r.writer.pool(), r.writer.poolDepth(), nil)
}

// filesBelow returns the files that lie depth directories below dir. It does not enter the directories in skipped.
func (r *Repository) filesBelow(dir string, depth int, skipped map[string]bool) ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(r.dir, filepath.FromSlash(dir)))
	if err != nil {
		return nil, osfile.IgnoreMissing(err)
	}
	var files []string
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if depth == 0 && e.Type().IsRegular() {
			files = append(files, name)
		}
		if depth == 0 || !e.IsDir() || skipped[name] {
			continue
		}
		below, err := r.filesBelow(name, depth-1, skipped)
		if err != nil {
			return nil, err
		}
		files = append(files, below...)
	}
	return files, nil
}

// storedAs returns the paths at which the pool may have a package file called name, whether
// or not it is listed.
func (r *Repository) storedAs(name string) []string {
	files := []string{path.Join(r.writer.pool(), name)}
	if r.writer.poolDepth() > 0 {
		files, _ = r.poolFiles() // A pool that cannot be read has nothing to delete.
	}
	return slices.DeleteFunc(files, func(file string) bool { return path.Base(file) != name || !r.isPoolFile(file) })
}

// deletePackage deletes a package, its signature, and its directories below the pool if
// they are empty. The signature goes first, because it would not be found again without its
// package.
func (r *Repository) deletePackage(file string) error {
	for _, ending := range []string{".sig", ""} {
		if err := osfile.IgnoreMissing(os.Remove(filepath.Join(r.dir, filepath.FromSlash(file)) + ending)); err != nil {
			return err
		}
	}
	dir := file
	for range r.writer.poolDepth() {
		dir = path.Dir(dir)
		_ = os.Remove(filepath.Join(r.dir, filepath.FromSlash(dir))) // This fails while another package is in it.
	}
	return nil
}
