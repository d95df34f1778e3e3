// Package indexformat describes the formats of repository indexes, and holds the rules for the
// dates and the signatures of an index. Signer, verifier, monitor, coordinator and publisher all
// take them from here. Package indexfile reads the files.
//
// Each format is one [Format] value in a file of its own. Callers get it from [Lookup], which
// refuses unknown formats, and never compare its name. It is safe for a format to leave out a
// boolean: the value false either causes more checks, or switches off something besides signing the index.
//
// Packages below attest import this one, so it does no input or output and reads no clock.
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
	// Undated says that the index file has no dates, so clients cannot tell how old it is.
	Undated bool
	// Unnamed says that the index file does not name its repository. Clients know it by the
	// name of the file.
	Unnamed bool
	// ManyArchitectures says that one index may list packages of several architectures.
	ManyArchitectures bool
	// ManyVersions says that one index may list several versions of a package.
	ManyVersions bool
	// SelfContained says that the index file lists the packages itself, and names no lists.
	SelfContained bool
	// FilesDatabase says that a second index, NAME.files, may be stored beside NAME.db. It lists
	// the same packages with their files, and is signed after it.
	FilesDatabase bool

	// SignerReadsPackages says that the packages contain their signature, so that the index lists digests on
	// which nobody has voted. The signer reads each new package, and compares its whole entry with it.
	SignerReadsPackages bool

	// Signatures are all signatures of one certificate over an index, sorted by kind.
	Signatures []Signature
	// SeveralSigners says that clients accept an index if they trust one of its signers. Other
	// clients require the key of every signature, so only one certificate may sign for them.
	SeveralSigners bool
	// FilePrefix is how the name of an index file must begin, so that the names of its
	// signatures follow from it. It is empty if any name will do.
	FilePrefix string
	// IsFileName reports whether a file with this name is an index and not a package.
	IsFileName func(name string) bool
	// ClientPath returns the file that clients download first, below the URL of a repository.
	// name is the name under which the index is published.
	ClientPath func(name string) string

	// PackageKind is the kind of the listed files, as in package packaging.
	PackageKind string
	// PackageEnding is how the names of the listed files end, with the dot.
	PackageEnding string
	// Backend is the name of the back-end that builds the listed files. It is empty if only Git tags do.
	Backend string
	// ClientsVerifyPackages says that clients also verify signatures of single packages, with
	// the keys that they trust for the index.
	ClientsVerifyPackages bool
	// AnyArchitecture is the architecture of packages that run on all machines.
	AnyArchitecture string
	// ArchitectureFamily returns the architectures between which some client chooses, including the given
	// architecture, with the most preferred first. It is nil if each client accepts only its own architecture.
	ArchitectureFamily func(architecture string) []string
	// CompareVersions orders versions of packages as clients do.
	CompareVersions func(a, b string) int
	// DowngradeCommands returns a command for each client, with which users go back to some versions of their
	// packages. versions are arguments of the form NAME=VERSION. Both lists are quoted for a shell.
	DowngradeCommands func(names, versions string) []string
	// Identify returns the name under which clients know a listed package, and how the name of
	// its file must begin.
	Identify func(name, version, architecture string) (knownAs, filePrefix string)

	// recognizes tells an index file of this format from files of all other formats, without validating it.
	recognizes func(content []byte) bool
	// evidenceOf returns the path of the file that the evidence of an index is named after.
	evidenceOf func(index string) string
}

// ErrUnknown is wrapped by errors about a format that this program does not have.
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

// Detect returns the format that an index file seems to have, or an error that wraps
// [ErrUnknown]. It is for publishers. Signer and verifier take the format from the policy.
func Detect(content []byte) (*Format, error) {
	found := slices.DeleteFunc(All(), func(f *Format) bool { return !f.recognizes(content) })
	if len(found) != 1 {
		return nil, fmt.Errorf("%w, expected an index for %s", ErrUnknown, Names())
	}
	return found[0], nil
}

// EvidenceEnding is how the name of a file with evidence ends.
const EvidenceEnding = ".evidence.json"

// EvidencePath returns where the evidence of the index file at a path is stored.
func (f *Format) EvidencePath(index string) string { return f.evidenceOf(index) + EvidenceEnding }
