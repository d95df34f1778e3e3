package backend

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// The policy restricts which source names a publisher may request, but it can check only
// the request. So each rebuilder verifies that the source name, version and architecture of
// what it builds are those of the request.

// request returns the parts of the job's request that a source or a package could
// contradict.
func (j Job) request() attest.Request {
	return attest.Request{Source: j.Source, Version: j.Version, Architecture: j.Architecture, Recipe: j.Recipe}
}

// contradicted converts a [packaging.Contradiction] into a failed build, because every
// rebuilder would find the same contradiction. It returns other errors, and nil, unchanged.
func contradicted(err error) error {
	var c *packaging.Contradiction
	if !errors.As(err, &c) {
		return err
	}
	return &Failure{Outcome: attest.BuildFailed, Err: &explained{err, map[string]string{
		attest.EnvironmentCause:     string(attest.CauseContradiction),
		attest.EnvironmentRequested: c.What + " " + c.Requested,
		attest.EnvironmentFound:     c.What + " " + c.Found,
	}}}
}

// checkFile checks an output before it is hashed, and returns its kind.
type checkFile func(f *os.File, size int64, name string) (kind string, err error)

// anyFile is the checkFile that accepts every file.
func anyFile(f *os.File, size int64, _ string) (string, error) { return packaging.KindOf(f, size), nil }

// readerAt adapts a function to [io.ReaderAt].
type readerAt func(p []byte, at int64) (int, error)

func (r readerAt) ReadAt(p []byte, at int64) (int, error) { return r(p, at) }

// cancelableReaderAt returns a reader of f that fails once ctx has ended. A small package
// can decompress to so much data that reading it takes hours.
func cancelableReaderAt(ctx context.Context, f io.ReaderAt) io.ReaderAt {
	return readerAt(func(p []byte, at int64) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return f.ReadAt(p, at)
	})
}

// checkOutput refuses a damaged package, and one whose metadata contradicts the job's
// source, version or architecture.
func (j Job) checkOutput(f io.ReaderAt, size int64, name, kind string) error {
	description, err := packaging.Read(f, size, kind)
	var unreadable *fs.PathError
	switch {
	case errors.As(err, &unreadable):
		return err // the disk's fault, not the package's
	case err != nil:
		return failuref(attest.BuildFailed, "output %q is damaged, or is no valid %s file: %w", name, kind, err)
	}
	if err := description.Check(name, j.request()); err != nil {
		return contradicted(err)
	}
	// The policy reserves file names for a source by patterns. The pattern for hello
	// matches hello_1.0_amd64.deb, but not hello_amd64.deb. So if the file name lacks the
	// version, check the package's own name instead.
	if fits, hasVersion := pkgname.Package(description).FitsName(name); fits && !hasVersion {
		return j.checkReserved(description.Name)
	}
	return nil
}

// checkReserved refuses a name that the suite reserves for another source.
func (j Job) checkReserved(name string) error {
	if j.CheckFileName == nil {
		return nil
	}
	if err := j.CheckFileName(j.Source, name); err != nil {
		return &Failure{Outcome: attest.BuildFailed, Err: err}
	}
	return nil
}
