package backend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

const (
	// MaxOutputBytes is the maximum total size of the artifacts of one build. Debian's
	// largest source produces about 20 GB.
	MaxOutputBytes = 64 << 30

	// These limit the number and total size of the evidence files, which document a build,
	// such as its .buildinfo.
	maxEvidence      = 16
	maxEvidenceBytes = 64 << 20
)

// Collect determines the kind of each file in dir, the output directory of a build, and
// hashes it. It returns the artifacts, sorted by name, and the internal state of SHA-512
// after each, with which the signer can sign a file without having it. Unless keep is
// empty, Collect copies each file to that directory while it hashes it. The build's
// processes must have ended.
//
// Everything in dir must be a regular file with a valid artifact name. A symlink, a device
// or a directory is refused, because rebuilders could interpret it differently.
func Collect(dir, keep string) (attest.Artifacts, []attest.State, error) {
	return collectArtifacts(dir, keep, anyFile)
}

// collectRequested is like Collect, and also checks the outputs against job. It refuses a
// reserved file name, a package whose metadata contradicts the job, and a file whose
// signature could be mistaken for that of something else, such as a repository index.
func collectRequested(ctx context.Context, job Job, dir, keep string) (attest.Artifacts, []attest.State, error) {
	return collectArtifacts(dir, keep, func(f *os.File, size int64, name string) (string, error) {
		file := cancelableReaderAt(ctx, f)
		kind := artifactname.Kind(job.request(), name, file, size)
		return kind, job.admitOutput(ctx, file, size, name, kind)
	})
}

func (j Job) admitOutput(ctx context.Context, f io.ReaderAt, size int64, name, kind string) error {
	if err := j.checkName(name, kind); err != nil {
		return err
	}
	if err := j.checkOutput(f, size, name, kind); err != nil {
		return err
	}
	return checkPurpose(ctx, f, size, name)
}

func collectArtifacts(dir, keep string, check checkFile) (attest.Artifacts, []attest.State, error) {
	set, states, err := collect(dir, keep, attest.MaxArtifacts, MaxOutputBytes, check)
	if err != nil {
		return nil, nil, err
	}
	if len(set) == 0 {
		return nil, nil, failuref(attest.BuildFailed, "%w", attest.ErrNoArtifacts)
	}
	if err := set.Check(); err != nil {
		return nil, nil, failuref(attest.BuildFailed, "%w", err)
	}
	return set, states, nil
}

func collectEvidence(dir, keep string) (attest.Artifacts, error) {
	set, _, err := collect(dir, keep, maxEvidence, maxEvidenceBytes, anyFile)
	if err != nil {
		return nil, fmt.Errorf("collecting evidence: %w", err)
	}
	return set, nil
}

func collect(dir, keep string, maxFiles int, maxBytes int64, check checkFile) (attest.Artifacts, []attest.State, error) {
	info, err := os.Lstat(dir)
	if err != nil {
		return nil, nil, fmt.Errorf("checking the output directory: %w", err)
	}
	// Check the owner's permission bits explicitly. A rebuilder that runs as root could
	// still read the directory, and would then vote where others cannot.
	if info.Mode()&0o500 != 0o500 {
		return nil, nil, failuref(attest.BuildFailed, "the build made its output directory unreadable (%v)", info.Mode())
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, nil, fmt.Errorf("opening the output directory: %w", err)
	}
	defer root.Close()
	names, err := outputNames(root, maxFiles)
	if err != nil {
		return nil, nil, err
	}
	var set attest.Artifacts
	var states []attest.State
	bytesLeft := maxBytes
	for _, name := range names {
		a, state, err := collectFile(root, name, keep, bytesLeft, check)
		if err != nil {
			return nil, nil, err
		}
		bytesLeft -= a.Size
		set, states = append(set, a), append(states, state)
	}
	return set, states, nil
}

// outputNames returns the sorted names in root. It fails if there are more than limit, or
// if an entry has an invalid name or is not a regular file.
func outputNames(root *os.Root, limit int) ([]string, error) {
	d, err := root.Open(".")
	if err != nil {
		return nil, fmt.Errorf("opening the output directory: %w", err)
	}
	defer d.Close()
	entries, err := d.ReadDir(limit + 1)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("listing the output directory: %w", err)
	}
	if len(entries) > limit {
		return nil, failuref(attest.BuildFailed, "more than %d output files", limit)
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		if err := attest.CheckArtifactName(e.Name()); err != nil {
			return nil, failuref(attest.BuildFailed, "output file: %w", err)
		}
		if !e.Type().IsRegular() {
			return nil, failuref(attest.BuildFailed, "output %q is not a regular file but %v", e.Name(), e.Type())
		}
		names = append(names, e.Name())
	}
	slices.Sort(names)
	return names, nil
}

// collectFile checks and hashes the named file, and copies it to the directory keep unless
// that is empty. It fails if the file is larger than bytesLeft.
func collectFile(root *os.Root, name, keep string, bytesLeft int64, check checkFile) (attest.Artifact, attest.State, error) {
	if info, err := root.Lstat(name); err != nil || info.Mode()&0o400 == 0 {
		return attest.Artifact{}, nil, failuref(attest.BuildFailed, "output %q is unreadable", name)
	}
	// O_NONBLOCK keeps a named pipe from blocking the open. The file type is checked again
	// below, on the opened file.
	f, err := root.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return attest.Artifact{}, nil, failuref(attest.BuildFailed, "opening output: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return attest.Artifact{}, nil, fmt.Errorf("checking output %q: %w", name, err)
	}
	if !info.Mode().IsRegular() {
		return attest.Artifact{}, nil, failuref(attest.BuildFailed, "output %q is not a regular file", name)
	}
	if info.Size() > bytesLeft {
		return attest.Artifact{}, nil, failuref(attest.BuildFailed, "with %q, the outputs together are larger than the limit", name)
	}
	kind, err := check(f, info.Size(), name)
	if err != nil {
		return attest.Artifact{}, nil, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return attest.Artifact{}, nil, fmt.Errorf("reading output %q: %w", name, err)
	}
	var r io.Reader = f
	closeCopy := func() error { return nil }
	if keep != "" {
		out, err := os.OpenFile(filepath.Join(keep, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if err != nil {
			return attest.Artifact{}, nil, fmt.Errorf("storing output: %w", err)
		}
		r, closeCopy = io.TeeReader(f, out), out.Close
	}
	a, state, err := attest.HashArtifact(r, name, kind)
	if err := errors.Join(err, closeCopy()); err != nil {
		return attest.Artifact{}, nil, fmt.Errorf("reading output: %w", err)
	}
	if a.Size != info.Size() {
		return attest.Artifact{}, nil, fmt.Errorf("output %q changed while it was read: a process of the build is still running", name)
	}
	return a, state, nil
}
