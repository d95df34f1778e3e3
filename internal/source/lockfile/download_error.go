package lockfile

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/download"
)

var (
	// errAmbiguous is about a Python package index, and errNoRegistry about a Cargo mirror.
	errAmbiguous  = errors.New("the index lists one file under two names, or two files under one name")
	errNoRegistry = errors.New("the mirror does not serve the config.json of a sparse index")
)

// adviceFixDigest is the advice after a digest mismatch. A rebuilder cannot tell whether
// the lock file or the server is at fault.
const adviceFixDigest = "find out whether the lock file or the server's file was changed, and fix the changed file (if a mirror was at fault, request the release again)"

// unlistedError reports that no Python index lists a file with a locked digest.
type unlistedError struct {
	digest digest
	// differs is true if an index lists a file that the lock file should cover, but with a
	// digest that is not locked. That suggests a changed file, not an outdated index.
	differs bool
}

func (e unlistedError) Error() string {
	return fmt.Sprintf("the index lists no file with the hash %.12s", e.digest.hex())
}

// DownloadError reports that a locked file could not be downloaded. The lock file may be
// wrong, but a mirror may also be unavailable or out of date.
type DownloadError struct {
	// Found gives the place in the lock file and describes the failure. Remedy is the
	// advice. They name no server, so they may be published.
	Found, Remedy string

	err error
}

// Error implements error.
func (e *DownloadError) Error() string { return e.err.Error() + "; " + e.Remedy }

// Unwrap returns the error of the download.
func (e *DownloadError) Unwrap() error { return e.err }

// explainError converts a failed download of e to a *[Refusal], a permanent error, if a
// digest differs or the file is too large, and otherwise to a *[DownloadError]. It returns
// errors that do not wrap [download.ErrFailed] unchanged.
func (e entry) explainError(err error) error {
	if !errors.Is(err, download.ErrFailed) {
		return err
	}
	// The summary names no server. It is empty for errors that no download has caused.
	summary, _ := fetch.Summarize(err)
	what := summary.Text
	remedy := "check that the machine that builds can download from the registry or its mirror"
	switch unlisted, isUnlisted := errors.AsType[unlistedError](err); {
	// unlisted is the zero value unless isUnlisted is true.
	case unlisted.differs:
		return e.place.refuse("%v: the index has a digest other than %.12s; %s", e, unlisted.digest.hex(), adviceFixDigest)
	case isUnlisted:
		what = unlisted.Error()
		remedy = "remove that hash if it is wrong or its file was deleted, or else use a mirror that lists all files with their SHA-256"
	case errors.Is(err, errAmbiguous):
		what = errAmbiguous.Error()
		remedy = "use another mirror, or pylock.toml"
	case errors.Is(err, errNoRegistry):
		what = errNoRegistry.Error()
	case errors.Is(err, download.ErrNoFile):
		what = download.ErrNoFile.Error()
	case errors.Is(err, fetch.ErrMismatch):
		return e.place.refuse("%v: the file has a different digest, or is larger than %d GiB; %s", e, MaxFileBytes>>30, adviceFixDigest)
	case errors.Is(err, fetch.ErrNotFound):
		remedy = "if the package is private or was removed, add it to the repository or lock another version"
	}
	return &DownloadError{fmt.Sprintf("%v: %v: %s", e.place, e, what), remedy, fmt.Errorf("%v: %w", e.place, err)}
}
