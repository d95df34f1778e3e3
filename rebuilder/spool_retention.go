package rebuilder

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// Retention limits of a [Spool], the directory in which a rebuilder keeps its builds and
// statements. A statement is final if it is a vote, or reports that the source failed to
// build or timed out. A receipt is the coordinator's signed confirmation of a statement.
const (
	// KeepStatements is how long a statement stays after its receipt: a
	// coordinator that was restored from a backup may need it again.
	KeepStatements = 90 * 24 * time.Hour
	// KeepOutputs is how long outputs, evidence and log may stay after the release's
	// deadline, by which the release has been decided or never will be. They are deleted
	// earlier if space is short.
	KeepOutputs = 7 * 24 * time.Hour
	// DefaultKeep is the default limit on the total size of outputs, evidence and logs, in
	// bytes. It is enough for a few hundred typical packages, or one of the largest.
	DefaultKeep = 20 << 30
)

// Clean removes the files whose retention time has passed. It keeps a final statement
// indefinitely if it has no receipt, or if the rebuilder's complaint that a decision omits
// it is not in the log yet. An error for one release does not stop the cleaning of the
// others.
func (s *Spool) Clean(now time.Time) error {
	return s.each(func(release attest.Digest) error {
		if err := s.cleanRelease(release, now); err != nil {
			return fmt.Errorf("cleaning release %s: %w", release, err)
		}
		return nil
	})
}

func (s *Spool) cleanRelease(release attest.Digest, now time.Time) error {
	receipt, err := os.Stat(s.path(release, receiptFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// Remove the whole release once its receipt is old enough, unless a complaint about
	// it is still unpublished.
	if err == nil && now.Sub(receipt.ModTime()) > KeepStatements && !s.hasUnpublishedComplaint(release) {
		return s.remove(release)
	}
	// Otherwise remove only the result and the build's files, once the deadline is long
	// past.
	task, err := s.Task(release)
	if err != nil {
		return err
	}
	opening, err := attest.ParseOpening(task.Opening.Payload)
	if err != nil {
		return err
	}
	if now.Sub(opening.Deadline.Time()) <= KeepOutputs {
		return nil
	}
	kept, err := s.has(release, resultFile)
	if kept {
		err = s.dropResult(keptResult{release: release, opening: opening})
	}
	if err != nil {
		return err
	}
	return s.removeBuildFiles(release)
}

// Shrink removes the outputs, evidence and logs of the oldest builds until the remaining
// ones take at most limit bytes. It counts and removes only builds that have a final
// statement.
func (s *Spool) Shrink(limit int64) error {
	builds, err := s.storedBuilds()
	errs := []error{err}
	var total int64
	for _, b := range builds {
		total += b.size
	}
	for _, b := range builds {
		if total <= limit {
			break
		}
		errs = append(errs, s.removeBuildFiles(b.release))
		total -= b.size
	}
	return errors.Join(errs...)
}

// storedBuild describes the files of a build that has its final statement.
type storedBuild struct {
	release attest.Digest
	// ended is when the final statement was stored.
	ended    time.Time
	size     int64
	uploaded bool
}

// storedBuilds returns the builds that have a final statement and still have files, oldest
// first. Even with an error, it returns the builds that it could read.
func (s *Spool) storedBuilds() ([]storedBuild, error) {
	var builds []storedBuild
	err := s.each(func(release attest.Digest) error {
		_, hasFinal, err := s.LastWord(release)
		if !hasFinal || err != nil {
			return err
		}
		info, err := os.Stat(s.path(release, voteFile))
		if err != nil {
			return err
		}
		b := storedBuild{release: release, ended: info.ModTime()}
		if b.uploaded, err = s.has(release, uploadedFile); err != nil {
			return err
		}
		for _, name := range buildFiles {
			size, err := sizeOf(s.path(release, name))
			if err != nil {
				return err
			}
			b.size += size
		}
		if b.size > 0 {
			builds = append(builds, b)
		}
		return nil
	})
	slices.SortFunc(builds, func(a, b storedBuild) int { return a.ended.Compare(b.ended) })
	return builds, err
}

// markUploaded records that the outputs that the coordinators requested for release have
// been uploaded.
func (s *Spool) markUploaded(release attest.Digest) {
	_ = s.write(release, uploadedFile, nil) // Without the mark, the outputs are only deleted later.
}

// removePartialOutputs removes the outputs of a build that ended with a fault of the
// machine. No statement names them.
func (s *Spool) removePartialOutputs(release attest.Digest) error {
	return os.RemoveAll(s.path(release, outputsDir))
}

// buildFiles lists the files and directories of a build, other than its result and
// statement.
var buildFiles = []string{outputsDir, evidenceDir, inputsFile, logFile}

// removeBuildFiles removes the result and the buildFiles of release.
func (s *Spool) removeBuildFiles(release attest.Digest) error {
	// The result goes first, so that it never stays without its outputs.
	if err := os.RemoveAll(s.path(release, resultFile)); err != nil {
		return err
	}
	var errs []error
	for _, name := range buildFiles {
		errs = append(errs, os.RemoveAll(s.path(release, name)))
	}
	return errors.Join(errs...)
}

// sizeOf returns the size of a file, or of all files in a directory; 0 if there is none.
func sizeOf(path string) (total int64, err error) {
	err = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			total += info.Size()
		}
		return err
	})
	return total, err
}

// A rebuilder writes a few files when it starts, before it can ask which releases are finished. The
// spare file holds that space, so that the rebuilder also starts on a disk that is full.
const (
	spareFile  = "spare"
	spareBytes = 256 << 10
)

// holdSpare creates the spare file, unless it exists.
func (s *Spool) holdSpare() error {
	path := filepath.Join(s.dir, spareFile)
	if osfile.Exists(path) {
		return nil
	}
	content := make([]byte, spareBytes)
	rand.Read(content) // A file system that compresses would need no space for zeros.
	return durable.Replace(path, content, fileMode)
}

// releaseSpare deletes the spare file, which frees its space.
func (s *Spool) releaseSpare() error { return os.RemoveAll(filepath.Join(s.dir, spareFile)) }
