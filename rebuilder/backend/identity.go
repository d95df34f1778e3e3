package backend

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/pure/tagpackage"
)

// A publisher may request some source names only, and the policy knows the request alone. So each agent sees to it that
// what it builds is what the request names.

// request returns what the job was made from, as far as a source or a package can contradict it.
func (j Job) request() attest.Request {
	return attest.Request{Source: j.Source, Version: j.Version, Architecture: j.Architecture, Recipe: j.Recipe}
}

// contradicted makes the failure for a source or file that is not what was requested. Every agent finds the same.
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

// checkFile judges an output before it is hashed, and returns its kind.
type checkFile func(f *os.File, size int64, name string) (kind string, err error)

func anyFile(f *os.File, size int64, _ string) (string, error) { return packaging.KindOf(f, size), nil }

// readerAt is a file as a function.
type readerAt func(p []byte, at int64) (int, error)

func (r readerAt) ReadAt(p []byte, at int64) (int, error) { return r(p, at) }

// cancelableReaderAt returns f for as long as ctx lasts: a small package can unpack to so much that reading it takes hours.
func cancelableReaderAt(ctx context.Context, f io.ReaderAt) io.ReaderAt {
	return readerAt(func(p []byte, at int64) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return f.ReadAt(p, at)
	})
}

// checkOutput refuses a package that is not of the job's source, version and architecture.
func (j Job) checkOutput(f io.ReaderAt, size int64, name, kind string) error {
	description, err := packaging.Read(f, size, kind)
	var unreadable *fs.PathError
	switch {
	case errors.As(err, &unreadable):
		return err // the disk's fault, not the package's
	case err != nil:
		return failure(attest.BuildFailed, "output %q is damaged, or is no valid %s file: %w", name, kind, err)
	}
	if err := description.Check(name, j.request()); err != nil {
		return contradicted(err)
	}
	// A tag rule reserves only file names that go on with a version.
	if fits, hasVersion := tagpackage.Package(description).FitsName(name); fits && !hasVersion {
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
