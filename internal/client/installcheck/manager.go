package installcheck

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// OwnPackage is the name of the package that contains the program that the hooks run.
const OwnPackage = "reprosign-verify"

// Errors of a [Manager] or [Mirror] that their callers act on.
var (
	ErrNotConfigured = errors.New("the package manager does not use this repository")
	ErrTooLarge      = errors.New("the file is larger than allowed")
	// ErrMissing also covers denied access, because servers such as Amazon S3 respond with
	// 403 for a missing file.
	ErrMissing = errors.New("missing from the repository, or the server denies access to it")
)

// Manager is a package manager, apt or pacman, whose hooks run the check of packages. A
// source is a repository in its configuration. A location names a source: a URL for apt,
// the name of a section for pacman. A repository is enabled if the user has turned on the
// check for it.
type Manager interface {
	// Locate converts a location that the user gave to the form that is stored and shown, which has no
	// credentials. If the package manager does not use the location, the error wraps [ErrNotConfigured] and
	// lists the locations that it does use.
	Locate(ctx context.Context, given string) (location string, err error)
	// Hooks returns the files that make the package manager run command before it unpacks
	// anything and, if it has such a hook, after it updates its indexes. command is an
	// absolute path, followed by flags. The hooks add "hook NAME" or "refresh" to it, and
	// do nothing if the program no longer exists.
	Hooks(ctx context.Context, command []string) ([]Hook, error)
	// CheckHooks returns an error if the package manager's configuration keeps it from running the hooks of a
	// command, although their files are in place.
	CheckHooks(ctx context.Context, command []string) error
	// Open returns the package manager's stored indexes, for use outside a transaction.
	Open(ctx context.Context) (Store, error)
	// Begin reads the input of the hook. It returns nil if there is nothing to check. An error stops
	// the whole transaction, unless it wraps [ErrOnlyWarn].
	Begin(ctx context.Context, input io.Reader) (Transaction, error)
}

// Hook is a file in the configuration of a package manager.
type Hook struct {
	Path    string
	Content []byte
	// Optional is true if packages are checked even without this file.
	Optional bool
}

// Mirror downloads files of a repository, with the package manager's proxy and credentials.
type Mirror interface {
	// Fetch downloads paths, which are relative to the base URL. It calls the function each
	// exactly once for every path, in any order and never concurrently. The error for a
	// file wraps [ErrMissing], or [ErrTooLarge] if the file exceeds limit bytes. Any other
	// error is a local disk fault (see [IsDiskFault]), or reports why the repository is
	// unavailable. Memory use must not grow with the number of files.
	Fetch(ctx context.Context, paths []string, limit int64, each func(path string, data []byte, err error))
}

// Store gives access to the indexes that a package manager has downloaded from its sources.
type Store interface {
	// Mirror returns the mirror that downloads files from location. If the package manager
	// does not use the location, the error wraps [ErrNotConfigured].
	Mirror(location string) (Mirror, error)
	// Indexes returns the index of every source, whether it is enabled or not, and even if nothing of it is stored.
	Indexes() []*Index
	// Read calls the function each for the entries of x whose name satisfies wanted. It
	// verifies the digests of the lists, and parses them as the signer does. If wanted is
	// nil, it checks every field of every entry. If x.Checked is set, it may read only the
	// wanted entries.
	Read(x *Index, wanted func(name string) bool, each func(repoindex.Entry) error) error
	// StrayLists returns the package lists of an index whose digests are not in the signed
	// text of its Release file.
	StrayLists(x *Index) []List
	// ChangeIndexes calls change, which replaces or deletes files of indexes. It ensures that the package
	// manager does not continue to use their old content.
	ChangeIndexes(change func() error) error
	// IsUsual reports whether the store is known to have the machine's default sources and
	// directories. Options of the package manager's command line can replace them.
	IsUsual() bool
	// Upcoming returns the packages that are likely to be installed soon: those that a full
	// upgrade would download, and those in the cache. It may leave out installed versions.
	Upcoming(ctx context.Context) []Version
}

// Index is the stored index of one source. Its files are named relative to Dir.
type Index struct {
	Title    string // for messages
	Location string
	Name     string // the suite in apt's sources, or the section of pacman.conf
	// IsAt reports whether a location is another spelling of Location.
	IsAt   func(location string) bool
	Mirror Mirror
	// Keyrings returns the keys that the package manager accepts for this source. If complete is false, it may
	// accept further keys.
	Keyrings func() (keyrings []Keyring, complete bool)
	// Misconfigured explains why the source's entry prevents installing any package, and
	// how to fix it. It is empty if no such problem is known.
	Misconfigured string

	Dir string
	// ID is a file name that stays the same when the source publishes its next index.
	ID string
	// Main is the InRelease file, the Release file, or the database. It is empty if that file is not stored.
	Main string
	// Signature has the signatures over Main, and may be the same file. It is empty if there are none.
	Signature string
	Lists     []List
	Extras    []string // all other stored files of the source, such as translations

	// Checked is true if Dir holds reprosign-verify's private copy of the index, whose
	// lists were checked in full when it was stored.
	Checked bool
}

func (x *Index) isStored() bool { return x.Main != "" || len(x.Lists) > 0 }

// List is a list of packages that belongs to a Release file.
type List struct {
	Name string // as in the Release file
	File string // the package manager may have compressed it
}

// Version names a version of a package.
type Version struct{ Name, Version string }

// Transaction is a pending transaction of a package manager.
type Transaction interface {
	Store
	Plan
	// Packages returns the packages of the transaction that need a verdict. It leaves out
	// the user's own files.
	Packages(ctx context.Context, s Sources) ([]*Package, error)
	// Reconsider receives the packages that would be refused, with the reasons, and deletes
	// from the map those that it can attribute to a source that is not checked. This is a
	// separate step because it is too slow to do for every package. Reconsider may add
	// advice to the remaining reasons.
	Reconsider(ctx context.Context, s Sources, refused map[*Package]error)
}

// Sources are the indexes of a [Store], grouped by who may have written them.
type Sources struct {
	// Verified are the indexes of the enabled repositories.
	Verified []*Index
	// Others are the indexes that are not at an enabled location, and that no known key of
	// an enabled repository has signed.
	Others []*Index
	// Waived are the indexes that do not verify, but for which the user wants only warnings.
	Waived []*Index
	// CheckForeign returns an error if an OpenPGP signature may be by the key of an enabled repository.
	CheckForeign func(signature []byte) error
}

// Package is a file that is about to be installed.
type Package struct {
	Name, Version string        // as the package manager reports them; untrusted text
	Path          string        // of the downloaded file
	SHA256        attest.Digest // of that file; zero only with Err

	// Listings has the file's entry in each verified index that lists it. All of them must pass,
	// because the package manager may have used any.
	Listings []Listing
	// Err is a reason to refuse the package even if it has valid evidence. It may also
	// explain why Listings is empty.
	Err error
}

// Listing is an entry of one of [Sources].Verified.
type Listing struct {
	Entry repoindex.Entry
	Index *Index
}

// NoInput returns an empty standard input for a child process. With a nil input, os/exec
// would open /dev/null, which a chroot may lack.
func NoInput() io.Reader { return strings.NewReader("") }
