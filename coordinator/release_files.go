package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// MaxRequestFiles bounds the files of one release request together, in bytes.
	MaxRequestFiles = 1 << 30
	// RequestFilesStay is how long a request's files are kept after the deadline of its
	// last release, unless the suite sets keep_packages.
	RequestFilesStay = 30 * 24 * time.Hour
)

// backendsNeedingUploads are the back-ends that can get a source without a URL only from
// the coordinators.
var backendsNeedingUploads = []string{"archlinux", "command", "debian", attest.GitBackend}

// MissingFiles is an error that lists the files of a request that are not completely
// uploaded.
type MissingFiles []attest.Digest

// Error implements error.
func (m MissingFiles) Error() string {
	return fmt.Sprintf("%d files that the request names are missing", len(m))
}

// requestFiles returns the files that rebuilders must download from the coordinator to
// build r, or nil if the build needs none. These are the files that the publisher has
// declared, and the recipe's non-empty sources without a URL.
//
// If there are such sources but declared is empty, the publisher may be repeating a
// request. The files of the earlier request then take the place of declared.
func (c *Coordinator) requestFiles(ctx context.Context, r attest.Request, declared []bus.RepositoryFile) ([]bus.RepositoryFile, error) {
	if err := checkFiles(declared); err != nil {
		return nil, err
	}
	withoutURL := slices.DeleteFunc(slices.Clone(r.Recipe.Sources), func(s attest.Source) bool { return len(s.URLs) > 0 || s.Size == 0 })
	files := slices.Clone(declared)
	if len(declared) == 0 && len(withoutURL) > 0 {
		var err error
		if files, err = c.store.EarlierFiles(ctx, r, withoutURL); err != nil {
			return nil, err
		}
	}
	// The build needs no uploads if all of these hold: there are no declared or earlier
	// files, its back-end is not one of backendsNeedingUploads, and the package list of
	// its build environment is not among the sources without a URL.
	if len(files) == 0 && !slices.Contains(backendsNeedingUploads, r.Recipe.Backend) && !slices.ContainsFunc(withoutURL, func(s attest.Source) bool { return s.Name == buildenv.SourceName }) {
		return nil, nil // the back-end gets its sources elsewhere, such as Go modules from a proxy
	}
	for _, s := range withoutURL {
		if f := (bus.RepositoryFile{SHA256: s.SHA256, Size: s.Size}); !slices.Contains(files, f) {
			files = append(files, f)
		}
	}
	return files, nil
}

// explainUnnamedFiles returns err, unless it is a [MissingFiles] with a file that is not in
// declared. The publisher's client does not know that it should upload such a file, so the
// result is then an error that explains this.
func explainUnnamedFiles(err error, r attest.Request, declared []bus.RepositoryFile) error {
	missing, _ := errors.AsType[MissingFiles](err)
	for _, d := range missing {
		if slices.ContainsFunc(declared, func(f bus.RepositoryFile) bool { return f.SHA256 == d }) {
			continue
		}
		what := "file " + d.String()
		if i := slices.IndexFunc(r.Recipe.Sources, func(s attest.Source) bool { return s.SHA256 == d }); i >= 0 {
			what = fmt.Sprintf("source %q", r.Recipe.Sources[i].Name)
		}
		return bus.Errorf(bus.KindInvalid, "%s has no URL, and is neither stored nor among the files of the request; submit the package again together with this file", what)
	}
	return err
}

// checkFiles returns an error if there are too many files, if one is empty, or if they
// exceed [MaxRequestFiles] in total.
func checkFiles(files []bus.RepositoryFile) error {
	if n := len(files); n > bus.MaxRepositoryFiles {
		return bus.Errorf(bus.KindInvalid, "%d files in the request, at most %d allowed", n, bus.MaxRepositoryFiles)
	}
	left := int64(MaxRequestFiles)
	for _, f := range files {
		if f.Size < 1 {
			return bus.Errorf(bus.KindInvalid, "file %s of the request has %d bytes; leave out empty files", f.SHA256, f.Size)
		}
		left -= f.Size
		if left < 0 {
			return bus.Errorf(bus.KindInvalid, "the files of the request have more than %d MiB together; give large sources a URL", MaxRequestFiles>>20)
		}
	}
	return nil
}

// filesUntil returns the time until which the files of a release with the given deadline
// are kept.
func filesUntil(s *policy.Suite, deadline attest.Time) attest.Time {
	return deadline.Add(cmp.Or(s.KeepPackages.Duration(), RequestFilesStay))
}
