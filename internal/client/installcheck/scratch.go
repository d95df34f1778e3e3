package installcheck

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

const (
	// A file system with this much room is enough for the temporary files of any usual step.
	ampleBytes  = 64 << 20
	ampleInodes = 1024
	// probeBytes is the size of the file that tests for free space. It is too large to be
	// stored inside an inode, so it needs data blocks.
	probeBytes = 16 << 10
)

// ErrNoRoom means that the check, or a program that it has started, could not write its
// temporary files.
var ErrNoRoom = errors.New("there is no room for temporary files")

// Scratch creates temporary directories. apt and pacman can install packages while /tmp is
// full or read-only, so Scratch also tries other locations.
type Scratch struct {
	State string // the state directory of [Machine], as a further place to try; may be empty
}

// MakeDir makes a directory that only its owner can read. It tries $TMPDIR, /tmp, s.State
// and /dev/shm: first those with ample room, in that order, and then the others, starting
// with the most room. Its error wraps [ErrNoRoom].
func (s Scratch) MakeDir() (string, error) {
	places := slices.Compact([]string{os.TempDir(), "/tmp", s.State, "/dev/shm"})
	places = slices.DeleteFunc(places, func(place string) bool { return !filepath.IsAbs(place) })
	slices.SortStableFunc(places, func(a, b string) int { return cmp.Compare(roomIn(b), roomIn(a)) })
	for _, place := range places {
		dir, err := os.MkdirTemp(place, OwnPackage+"-")
		if err != nil {
			continue
		}
		if CheckRoom(dir) == nil {
			return dir, nil
		}
		_ = os.Remove(dir) // it is empty
	}
	return "", NoRoomIn(words.Or(places))
}

// NoRoomIn returns [ErrNoRoom] with the place and with advice.
func NoRoomIn(place string) error {
	return failure.Advise(fmt.Errorf("%w in %s", ErrNoRoom, place), "free some space, or set TMPDIR to a writable directory, and retry")
}

// roomIn returns the free bytes of a directory's file system, up to ampleBytes. It returns 0 if few inodes are left.
func roomIn(dir string) uint64 {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil {
		return 0
	}
	if disk.Files > 0 && disk.Ffree < ampleInodes {
		return 0
	}
	return min(disk.Bavail*uint64(disk.Bsize), ampleBytes)
}

// HasAmpleRoom reports whether dir has at least ampleBytes free and enough inodes, so that
// lack of room is unlikely to explain a failure there.
func HasAmpleRoom(dir string) bool { return roomIn(dir) == ampleBytes }

// CheckRoom returns an error that wraps [ErrNoRoom] if dir, a directory from
// [Scratch.MakeDir], is full. If little space is reported, it tests by writing a file,
// because root may use blocks that do not count as free.
func CheckRoom(dir string) error {
	if HasAmpleRoom(dir) {
		return nil
	}
	probe := filepath.Join(dir, ".probe")
	defer os.Remove(probe) //nolint:errcheck // the caller removes the whole directory
	if err := os.WriteFile(probe, make([]byte, probeBytes), 0o600); err != nil {
		return NoRoomIn(filepath.Dir(dir))
	}
	return nil
}
