package repodir

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
)

// A client fetches the lists some time after the Release file that names them, and the
// index may have been replaced meanwhile. So the client requests each list by its digest,
// and the directory of an index also keeps the lists of earlier indexes.

// keepLists is how long a list can be fetched by its digest after it was replaced.
const keepLists = 24 * time.Hour

const (
	byHash = "by-hash"
	// ReplacedLists is the file in an index's directory that records when each earlier list
	// was replaced. An object store does not preserve the lists' modification times.
	ReplacedLists = "replaced-lists.json"
	// sharedLists is a directory beside the indexes. Earlier versions of this package
	// stored all lists there, and linked to it from each index.
	sharedLists = "lists"
)

// pathByDigest returns the by-hash path of a list, relative to the index's directory.
func pathByDigest(f repoindex.File) string {
	return filepath.Join(path.Dir(f.Name), byHash, "SHA256", f.SHA256.String())
}

// prepare stores the lists of the next index, and the lists that were replaced recently, by their digests.
func (a apt) prepare(next string) error {
	release, err := readRelease(next)
	if err != nil {
		return err
	}
	if err := storeByDigest(next, release); err != nil {
		return err
	}
	indexes := filepath.Dir(next)
	inNext := map[string]bool{}
	for _, f := range release.Files {
		inNext[pathByDigest(f)] = true
	}
	published := filepath.Join(indexes, currentLink)
	if err := keepReplacedLists(published, next, listsByDigest(published), inNext, keepLists); err != nil {
		return err
	}
	// Once the published index stores its own lists, nothing needs the shared directory any
	// more.
	if osfile.Exists(filepath.Join(published, ReplacedLists)) {
		if err := os.RemoveAll(filepath.Join(indexes, sharedLists)); err != nil {
			return err
		}
	}
	return syncDirectories(next)
}

// storeByDigest links each list of the index in dir to its by-hash path, unless the list is
// already there.
func storeByDigest(dir string, release *repoindex.Release) error {
	for _, f := range release.Files {
		stored := filepath.Join(dir, pathByDigest(f))
		// Remove a symlink to sharedLists, which an earlier version has left.
		if isLink(filepath.Dir(stored)) {
			if err := os.Remove(filepath.Dir(stored)); err != nil {
				return err
			}
		}
		if hasDigest(stored, f.SHA256) {
			continue
		}
		if err := linkOrCopy(filepath.Join(dir, filepath.FromSlash(f.Name)), stored); err != nil {
			return err
		}
	}
	return nil
}

// ReadReplacedLists returns when each earlier list in dir, the directory of an index, was replaced.
// The keys are paths below dir.
func ReadReplacedLists(dir string) map[string]time.Time {
	return readTimes(filepath.Join(dir, ReplacedLists))
}

// keepReplacedLists links lists from publishedDir into nextDir, and records in nextDir when
// each was replaced. A list without a record in publishedDir counts as replaced now. It
// skips the lists in inNext, which the next index has itself, and the lists whose retention
// period has ended. A recorded list stays in the record even if publishedDir lacks it, because
// the copy of a remote leaves these lists out.
func keepReplacedLists(publishedDir, nextDir string, lists []string, inNext map[string]bool, retention time.Duration) error {
	now := time.Now()
	kept := map[string]time.Time{}
	for _, name := range lists {
		kept[name] = now.UTC()
	}
	maps.Copy(kept, ReadReplacedLists(publishedDir))
	maps.DeleteFunc(kept, func(name string, since time.Time) bool { return inNext[name] || now.Sub(since) > retention })
	for _, name := range lists {
		if _, isKept := kept[name]; !isKept {
			continue
		}
		if err := linkOrCopy(filepath.Join(publishedDir, name), filepath.Join(nextDir, name)); err != nil {
			return err
		}
	}
	return writeTimes(filepath.Join(nextDir, ReplacedLists), kept)
}

// listsByDigest returns the paths below an index of all lists that are stored by their digests. It
// returns none if there is no index.
func listsByDigest(dir string) []string {
	var names []string
	for _, prefix := range []string{regularLists, installerLists} {
		found, _ := fs.Glob(os.DirFS(dir), path.Join("*", prefix+"*", byHash, "SHA256", "[0-9a-f]*")) // The pattern is valid.
		names = append(names, found...)
	}
	return names
}

// repair completes a downloaded index. If an upload was interrupted, a list may belong to another
// Release file; repair then takes the list with the right digest.
func (a apt) repair(dir string) error {
	release, err := readRelease(dir)
	if err != nil {
		return err
	}
	for _, f := range release.Files {
		list := filepath.Join(dir, filepath.FromSlash(f.Name))
		if hasDigest(list, f.SHA256) {
			continue
		}
		stored := filepath.Join(dir, pathByDigest(f))
		if !hasDigest(stored, f.SHA256) {
			return fmt.Errorf("%s is missing, or does not match its checksum in Release", list)
		}
		if err := linkOrCopy(stored, list); err != nil {
			return err
		}
	}
	return storeByDigest(dir, release)
}

// linkOrCopy creates a hard link at the path to for the file at the path from, with any
// missing directories. It falls back to copying, because some file systems have no hard
// links, and Linux may refuse a link to another user's file. A crash can undo the link
// until [syncDirectories] has returned.
func linkOrCopy(from, to string) error {
	if err := webfile.MakeDirectory(filepath.Dir(to)); err != nil {
		return err
	}
	if durable.HardLink(to, from) == nil {
		return nil
	}
	return copyFile(from, to)
}

// syncDirectories calls fsync on dir and on all directories below it.
func syncDirectories(dir string) error {
	const atOnce = 16 // The disk needs about as long for concurrent requests as for one.
	var syncs errgroup.Group
	syncs.SetLimit(atOnce)
	err := filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			syncs.Go(func() error { return durable.SyncDirectory(name) })
		}
		return err
	})
	return errors.Join(err, syncs.Wait())
}
