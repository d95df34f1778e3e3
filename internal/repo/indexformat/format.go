// Package indexformat describes the formats of repository indexes, and holds the rules for
// the dates and the signatures of an index. The signer, verifier, monitor, coordinator and
// publisher share these definitions. Package indexfile parses the index files.
//
// Each format is one [Format] value in a file of its own. Callers get it from [Lookup],
// which rejects unknown formats, and should test its fields rather than its name. Phrase a
// new boolean field so that false is the safe value, because a format may leave it unset.
//
// Packages under attest import this package, so it performs no I/O and does not read the
// clock.
package indexformat

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
)

// formats has one entry for each of [policy.IndexFormats].
var formats = []*Format{&apt, &pacman, &rpm}

// Format describes one format of repository indexes. Callers must not change it.
type Format struct {
	Name policy.IndexFormat

	// MaxSize is the size in bytes above which an index file is invalid.
	MaxSize int64
	// Undated is true if the index file has no dates, so that clients cannot tell how old
	// it is.
	Undated bool
	// Unnamed is true if the index file does not contain the name of its repository.
	// Clients then identify the repository by the name of the file.
	Unnamed bool
	// ManyArchitectures is true if one index may list packages of several architectures.
	ManyArchitectures bool
	// ManyVersions is true if one index may list several versions of a package.
	ManyVersions bool
	// SelfContained is true if the index file lists the packages itself instead of
	// referring to separate list files.
	SelfContained bool
	// FilesDatabase is true if a second index, NAME.files, may be stored beside NAME.db. It
	// lists the same packages with their files, and is signed after NAME.db.
	FilesDatabase bool

	// SignerReadsPackages is true if signatures are embedded in the packages. Signing then
	// changes a package's digest, so nobody has voted on the digests in the index. The
	// signer therefore reads each new package, and compares the whole index entry with it.
	SignerReadsPackages bool

	// Signatures lists the signatures that one certificate makes over an index, sorted by
	// kind.
	Signatures []Signature
	// SeveralSigners is true if clients accept an index as soon as they trust one of its
	// signers. If it is false, clients require the key of every signature, so only one
	// certificate may sign.
	SeveralSigners bool
	// FilePrefix is the required prefix of an index file's name, which ensures that the
	// names of the signature files can be derived from it. It is empty if any name is
	// allowed.
	FilePrefix string
	// IsFileName guesses from a file's name whether the file is an index and not a package.
	IsFileName func(name string) bool
	// ClientPath returns the path of the file that clients download first, relative to the
	// repository's URL. name is the name under which the index is published.
	ClientPath func(name string) string

	// PackageKind is the kind of the listed files, as in package packaging.
	PackageKind string
	// PackageEnding is the file name extension of the listed files, including the dot.
	PackageEnding string
	// Backend is the name of the back-end that builds the listed files. It is empty if they
	// are only built from Git tags.
	Backend string
	// ClientsVerifyPackages is true if clients also verify the signatures of individual
	// packages, with the keys that they trust for the index.
	ClientsVerifyPackages bool
	// AnyArchitecture is the architecture of packages that run on all machines.
	AnyArchitecture string
	// ArchitectureFamily returns the compatible architectures among which a client may
	// choose, including the given one, the most preferred first. It returns nil for a name
	// that is no machine's architecture. The field is nil if the format has no such
	// families.
	ArchitectureFamily func(architecture string) []string
	// CompareVersions orders versions of packages as clients do.
	CompareVersions func(a, b string) int
	// DowngradeCommands returns, for each client, the shell command with which users
	// downgrade installed packages. names is a list of package names, and versions a list
	// of NAME=VERSION arguments. Both must already be quoted for a shell.
	DowngradeCommands func(names, versions string) []string
	// Identify returns the name under which clients know a listed package, and the prefix
	// that its file name must have.
	Identify func(name, version, architecture string) (knownAs, filePrefix string)

	// recognizes reports whether content looks like an index file of this format rather
	// than of another format. It does not validate content.
	recognizes func(content []byte) bool
	// evidenceOf returns the path of an index's evidence without [EvidenceEnding], given
	// the path of the index file.
	evidenceOf func(index string) string
}

// ErrUnknown is wrapped by errors about a format that this program does not support.
var ErrUnknown = errors.New("unknown index format")

// Lookup returns the format with this name, or an error that wraps [ErrUnknown].
func Lookup(name policy.IndexFormat) (*Format, error) {
	for _, f := range formats {
		if f.Name == name {
			return f, nil
		}
	}
	return nil, fmt.Errorf("%w %.40q, expected %s", ErrUnknown, name, Names())
}

// All returns all formats.
func All() []*Format { return slices.Clone(formats) }

// Names returns the names of all formats for a message: "apt, pacman or rpm".
func Names() string {
	names := make([]string, len(formats))
	for i, f := range formats {
		names[i] = string(f.Name)
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// Detect guesses the format of an index file from its content, or returns an error that
// wraps [ErrUnknown]. It is meant for publishers; the signer and the verifier take the
// format from the policy.
func Detect(content []byte) (*Format, error) {
	found := slices.DeleteFunc(All(), func(f *Format) bool { return !f.recognizes(content) })
	if len(found) != 1 {
		return nil, fmt.Errorf("%w, expected an index for %s", ErrUnknown, Names())
	}
	return found[0], nil
}

// EvidenceEnding is the suffix of the name of an evidence file.
const EvidenceEnding = ".evidence.json"

// EvidencePath returns the path of the evidence file, given the path of the index file.
func (f *Format) EvidencePath(index string) string { return f.evidenceOf(index) + EvidenceEnding }
