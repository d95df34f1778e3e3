package checksums

import (
	"crypto"
	_ "crypto/md5"  //nolint:gosec // G501: projects publish such lists, and the votes do not rest on them
	_ "crypto/sha1" //nolint:gosec // G505: the same
	_ "crypto/sha3" // for algorithms
	"fmt"
	"io"
	"slices"

	_ "golang.org/x/crypto/blake2b" // for algorithms
	_ "golang.org/x/crypto/blake2s" // the same

	"github.com/reprosign/reprosign/attest"
)

// algorithms maps a digest size in bytes to the algorithms of that size, the most common
// first. Most checksum lines do not name their algorithm.
var algorithms = map[int][]crypto.Hash{
	16: {crypto.MD5},
	20: {crypto.SHA1},
	28: {crypto.SHA224, crypto.SHA3_224, crypto.SHA512_224},
	32: {crypto.SHA256, crypto.SHA3_256, crypto.BLAKE2b_256, crypto.BLAKE2s_256, crypto.SHA512_256},
	48: {crypto.SHA384, crypto.SHA3_384, crypto.BLAKE2b_384},
	64: {crypto.SHA512, crypto.BLAKE2b_512, crypto.SHA3_512},
}

// Error describes a line of a checksum list that matches no built file.
type Error struct {
	List   string
	Line   int
	Reason string
}

// Error implements error.
func (e *Error) Error() string {
	return fmt.Sprintf("%s:%d: this list of checksums %s", e.List, e.Line, e.Reason)
}

// Opener opens a built file by its name.
type Opener func(name string) (io.ReadCloser, error)

// Scope selects which files [Check] treats as checksum lists.
type Scope int

// The scopes.
const (
	// AllText selects every file that has an [Entry].
	AllText Scope = iota
	// PlainLists selects files that are named like a list, or whose first line is an entry.
	// It is meant to exclude release notes and scripts that merely quote a checksum, so
	// that older recipes keep working.
	PlainLists
)

// Check verifies the checksum lists among files, the outputs of a build, which must be
// sorted by name. A signature over a list vouches for every file in it, so a list may name
// only these files.
//
// Check returns an *[Error] for the first entry that does not match them. Each file is
// hashed at most once with each algorithm.
func Check(files attest.Artifacts, scope Scope, open Opener) error {
	c := checker{files: files, scope: scope, open: open, hashed: map[crypto.Hash]bool{crypto.SHA256: true, crypto.SHA512: true}, names: map[string][]string{}}
	for _, f := range files {
		c.add(f.Name, f.SHA256[:])
		c.add(f.Name, f.SHA512[:])
	}
	for _, f := range files {
		if err := c.checkList(f.Name); err != nil {
			return err
		}
	}
	return nil
}

type checker struct {
	files attest.Artifacts
	scope Scope
	open  Opener
	// hashed has the algorithms whose digests of all files are in names.
	hashed map[crypto.Hash]bool
	names  map[string][]string // file names, keyed by raw digest
}

func (c *checker) add(name string, digest []byte) {
	c.names[string(digest)] = append(c.names[string(digest)], name)
}

func (c *checker) checkList(list string) error {
	f, err := c.open(list)
	if err != nil {
		return err
	}
	defer f.Close()
	// A list called FILE.sha256 may hold a bare digest, which is then about FILE. If list
	// has no such ending, describedFile is the list itself; if FILE was not built, it is
	// zero.
	describedFile, _ := c.files.Find(digestName.ReplaceAllString(list, ""))
	isList := c.scope == AllText || listName.MatchString(list)
	for e, err := range Entries(list, f) {
		// Under PlainLists, a file without the name of a list is skipped unless its first
		// line is an entry.
		isList = isList || e.Line == 1
		if err != nil || !isList {
			return err
		}
		if e.Name == "" && describedFile.Name != list {
			e.Name = describedFile.Name
		}
		if err := c.checkEntry(list, e); err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) checkEntry(list string, e Entry) error {
	if _, built := c.files.Find(e.Name); !built && e.Name != "" {
		return &Error{list, e.Line, fmt.Sprintf("names %.60q, which is not an output", e.Name)}
	}
	for _, algorithm := range algorithms[len(e.Digest)] {
		if err := c.hashAll(algorithm); err != nil {
			return err
		}
		// An entry without a name may match any built file.
		if names := c.names[string(e.Digest)]; e.Name == "" && names != nil || slices.Contains(names, e.Name) {
			return nil
		}
	}
	if e.Name == "" {
		return &Error{list, e.Line, "has a digest of no output"}
	}
	return &Error{list, e.Line, fmt.Sprintf("has a wrong digest or an unknown algorithm for %q", e.Name)}
}

func (c *checker) hashAll(algorithm crypto.Hash) error {
	if c.hashed[algorithm] {
		return nil
	}
	c.hashed[algorithm] = true
	for _, file := range c.files {
		f, err := c.open(file.Name)
		if err != nil {
			return err
		}
		h := algorithm.New()
		_, err = io.Copy(h, f)
		_ = f.Close() // it was only read
		if err != nil {
			return err
		}
		c.add(file.Name, h.Sum(nil))
	}
	return nil
}

// Format returns the checksum list for files in the format of sha256sum. Artifact names
// never require escaping.
func Format(files attest.Artifacts) []byte {
	var list []byte
	for _, f := range files {
		list = fmt.Appendf(list, "%v  %s\n", f.SHA256, f.Name)
	}
	return list
}
