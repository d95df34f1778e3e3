// Package indexfile reads and renews the index files that package indexformat describes. The two
// packages are separate because a verifier of evidence needs neither the parsers nor their decompressors.
package indexfile

import (
	"cmp"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// codecs has an entry for each of [indexformat.All].
var codecs = map[policy.IndexFormat]struct {
	parse func(content []byte) (*Index, error) // [Parse] adds Format and Content
	renew func(*Index) ([]byte, error)         // the content for [Index.Renewed]
}{
	policy.IndexApt:    {parseRelease, renewRelease},
	policy.IndexPacman: {parseDatabase, renewDatabase},
	policy.IndexRPM:    {parseRepomd, renewRepomd},
}

// Index is a parsed index file. Create it with [Parse].
type Index struct {
	Format  *indexformat.Format
	Content []byte
	// Codename and Suite are the names of its repository. Either can be empty.
	Codename, Suite string
	Dates           indexformat.Dates
	// Keep is the index file's setting for how many versions of a package it lists,
	// unparsed. It is empty if the file has no such setting.
	Keep string
	// Lists are the separate package lists that the index file names, in their plain and
	// compressed forms.
	Lists []repoindex.File

	// needed and read implement [Index.Needed] and [Index.Read]. needed is nil if the
	// format has no separate lists.
	needed func(mayMiss func(name string) bool) []repoindex.File
	read   func(open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool, each func(repoindex.Entry) error) error
	// readDistinct, readAgain and digests are optional fast paths. If one is nil, read is
	// used instead.
	readDistinct func(open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool, each func(repoindex.Entry) error) error
	readAgain    func(open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool, recall repoindex.Recall, each func(repoindex.Entry) error) error
	digests      func(open func(repoindex.File) (io.ReadCloser, error)) ([]attest.Digest, error)
}

// Parse parses content, an index file of the format f without an enclosing signature. It
// does not read the packages, so [Index.Read] may still find the file invalid. The result
// retains content.
func Parse(f *indexformat.Format, content []byte) (*Index, error) {
	x, err := codecs[f.Name].parse(content)
	if err != nil {
		return nil, err
	}
	x.Format = f
	x.Content = content
	return x, nil
}

// Read calls each for every listed package, and stops at the first error. Do not use the
// entries before it returns nil. open opens a package list, and mayMiss reports whether a
// list may be missing; see [repoindex.Release.Read].
func (x *Index) Read(open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool, each func(repoindex.Entry) error) error {
	return x.read(open, mayMiss, each)
}

// ReadDistinct is like [Index.Read], but may skip a list that equals an earlier list of the
// same component, as the lists of several architectures often do. Use it if it does not
// matter which of these lists a package is in. open must find a file by its digest.
func (x *Index) ReadDistinct(open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool, each func(repoindex.Entry) error) error {
	if x.readDistinct == nil {
		return x.read(open, mayMiss, each)
	}
	return x.readDistinct(open, mayMiss, each)
}

// ReadAgain is like [Index.Read], but uses recall to look up cached entries instead of
// parsing them again, if the format supports that. See [repoindex.Release.ReadAgain].
func (x *Index) ReadAgain(open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool, recall repoindex.Recall, each func(repoindex.Entry) error) error {
	if x.readAgain == nil {
		return x.read(open, mayMiss, each)
	}
	return x.readAgain(open, mayMiss, recall, each)
}

// Digests returns the SHA-256 of each entry that [Index.ReadDistinct] finds, sorted. It may skip all checks,
// so the result is right only for an index that [Index.Read] accepts, such as a signed index.
func (x *Index) Digests(open func(repoindex.File) (io.ReadCloser, error)) (all []attest.Digest, err error) {
	if x.digests != nil {
		all, err = x.digests(open)
	} else {
		err = x.read(open, func(string) bool { return true }, func(e repoindex.Entry) error {
			all = append(all, e.SHA256)
			return nil
		})
	}
	attest.SortDigests(all)
	return all, err
}

// Needed returns the lists without which [Index.Read] fails.
func (x *Index) Needed(mayMiss func(name string) bool) []repoindex.File {
	if x.needed == nil {
		return nil
	}
	return x.needed(mayMiss)
}

// IsCalled reports whether name is the Codename or the Suite of the index file. It returns
// false for "".
func (x *Index) IsCalled(name string) bool {
	return name != "" && (x.Codename == name || x.Suite == name)
}

// OtherRepository is the advice for an index file that belongs to another repository.
const OtherRepository = "another repository needs its own index (reprosign index add)"

// CheckName returns an error unless the index file belongs to the repository that rules
// names. If rules names none, the file must belong to the same repository as lastSigned.
// lastSigned is nil if no index has been signed yet, and any name is then accepted. It
// returns nil for a format whose index files do not name their repository.
func (x *Index) CheckName(rules *policy.Index, lastSigned *Index) error {
	if x.Format.Unnamed {
		return nil
	}
	name := cmp.Or(x.Codename, x.Suite)
	if want := rules.PublishedAs; want != "" {
		if !x.IsCalled(want) {
			return fmt.Errorf("the index file belongs to %q, but the policy publishes this index as %q; %s", name, want, OtherRepository)
		}
		return nil
	}
	if lastSigned == nil || x.hasNameOf(lastSigned) {
		return nil
	}
	return fmt.Errorf("the index file belongs to %q, but the previous index file belongs to %q; %s; to rename this index, set its published_as in the policy",
		name, cmp.Or(lastSigned.Codename, lastSigned.Suite), OtherRepository)
}

// hasNameOf reports whether the index file belongs to the same repository as an earlier index file.
// If the earlier file names no repository, any name will do.
func (x *Index) hasNameOf(earlier *Index) bool {
	if earlier.Codename == "" && earlier.Suite == "" {
		return true
	}
	// Two distributions can have the same Suite, so Codename decides if both files have that field.
	if earlier.Codename != "" && x.Codename != "" {
		return earlier.Codename == x.Codename
	}
	return x.IsCalled(earlier.Codename) || x.IsCalled(earlier.Suite)
}

// CheckSignable returns an error if one of the signatures cannot be made over the index file.
func (x *Index) CheckSignable() error {
	if x.Format.HasCleartext() {
		return openpgp.CheckText(x.Content)
	}
	return nil
}

// Renewed returns an index file with the same packages and different bytes, which can be
// signed after x. That is necessary because a certificate signs the same bytes only once.
// The result is deterministic, so an interrupted request for it can be continued.
func (x *Index) Renewed() (*Index, error) {
	content, err := codecs[x.Format.Name].renew(x)
	if err != nil {
		return nil, fmt.Errorf("writing the index again: %w", err)
	}
	return Parse(x.Format, content)
}
