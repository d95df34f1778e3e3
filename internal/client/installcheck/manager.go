package installcheck

import (
	"context"
	"errors"
	"io"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// OwnPackage is the name of the package that has the program which the hooks run.
const OwnPackage = "reprosign-verify"

// Errors of a [Manager] or [Mirror] that their callers act on.
var (
	ErrNotConfigured = errors.New("the package manager does not use this repository")
	ErrMissing       = errors.New("missing from the repository")
	ErrTooLarge      = errors.New("the file is larger than allowed")
)

// Manager is a package manager. A location names one of its repositories: a URL for apt, the name
// of a section for pacman.
type Manager interface {
	// Locate returns a location as the user wrote it in the form that is stored and shown, which
	// has no credentials. The error wraps [ErrNotConfigured], and then says which there are.
	Locate(ctx context.Context, given string) (location string, err error)
	// Mirror returns the way to the files of a repository, outside a transaction.
	Mirror(ctx context.Context, location string) (Mirror, error)
	// Hooks returns the files that make the package manager run a command before it unpacks anything.
	// The command is an absolute path, and flags. The hooks add "hook NAME" or "refresh" to it, and do
	// nothing if the program is gone.
	Hooks(ctx context.Context, command []string) ([]Hook, error)
	// Pending reads the input of the hook, and returns what is about to be installed from some
	// locations. An error stops the whole transaction.
	Pending(ctx context.Context, input io.Reader, locations []string) ([]Batch, error)
}

// Hook is a file in the configuration of a package manager.
type Hook struct {
	Path    string
	Content []byte
}

// Mirror downloads files of a repository, with the package manager's proxy and credentials.
type Mirror interface {
	// Fetch calls each once for every path, in any order and never concurrently. The paths are below
	// the base URL. The error of a file wraps [ErrMissing], or [ErrTooLarge] above limit bytes, or says
	// why the repository is unavailable. Memory does not grow with the number of files.
	Fetch(ctx context.Context, paths []string, limit int64, each func(path string, data []byte, err error))
}

// Batch is the part of a transaction that comes, or may come, from one repository.
type Batch struct {
	Location string
	Mirror   Mirror // with the settings of this transaction
	Packages []Package
	// Reconsider may be nil. It gets the reason to refuse a package, and returns the one to show, or nil
	// if the package comes from another repository after all. That is too costly to find out for each.
	Reconsider func(p Package, refusal error) error
}

// Package is a file that is about to be installed.
type Package struct {
	Name, Version string        // as the package manager says; any text
	Path          string        // of the downloaded file
	SHA256        attest.Digest // of that file; zero only with Err

	// Listings has the file's entry in each index of the repository that lists it. All of them must
	// verify, because the package manager may have used any.
	Listings []Listing
	// Err says why the package has no listing, although it may be from this repository. It is refused.
	Err error
}

// Listing is an entry of an index that the package manager has stored.
type Listing struct {
	Entry repoindex.Entry
	Index string // path of the InRelease file, the Release file, or the database
}
