package gitsource

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/pjbgf/sha1cd"
)

// kind is the type of a Git object. Its values are the type numbers of Git's pack format.
type kind byte

const (
	kindCommit kind = 1
	kindTree   kind = 2
	kindBlob   kind = 3
	kindTag    kind = 4
)

// kindNames has git's name for each kind.
var kindNames = [...]string{kindCommit: "commit", kindTree: "tree", kindBlob: "blob", kindTag: "tag"}

func (k kind) String() string { return kindNames[k] }

// objectID matches the id of an object in a repository with SHA-1 or with SHA-256.
var objectID = regexp.MustCompile(`^([0-9a-f]{40}|[0-9a-f]{64})$`)

// format is the hash function of a repository, by git's name for it.
type format string

const (
	formatSHA1   format = "sha1"
	formatSHA256 format = "sha256"
)

// formatOf infers the format of a repository from the length of an object id.
func formatOf(id string) format {
	if len(id) == hex.EncodedLen(sha256.Size) {
		return formatSHA256
	}
	return formatSHA1
}

func (f format) hash() hash.Hash {
	if f == formatSHA256 {
		return sha256.New()
	}
	return sha1cd.New()
}

// sumID returns the ID of the object that was written to h. For SHA-1, it fails if it
// detects a collision attack.
func sumID(h hash.Hash) (string, error) {
	if h.Size() != sha1cd.Size {
		return hex.EncodeToString(h.Sum(nil)), nil
	}
	detecting, ok := h.(sha1cd.CollisionResistantHash)
	if !ok {
		return "", errors.New("this program was built with a SHA-1 that cannot detect collisions; build it with the modules that its go.mod names")
	}
	sum, collision := detecting.CollisionResistantSum(nil)
	if collision {
		return "", malformed("an object is part of a SHA-1 collision")
	}
	return hex.EncodeToString(sum), nil
}

// newObject returns an in-memory object that belongs to no pack.
func newObject(f format, k kind, data []byte) *object {
	h := f.hash()
	fmt.Fprintf(h, "%s %d\x00%s", k, len(data), data)
	return &object{id: hex.EncodeToString(h.Sum(nil)), kind: k, size: int64(len(data)), data: data}
}

// rawID decodes id, which must be valid hexadecimal.
func rawID(id string) []byte {
	raw, _ := hex.DecodeString(id)
	return raw
}

// headers returns the first lines of a commit or a tag, up to the message.
func headers(data []byte) string {
	head, _, _ := bytes.Cut(data, []byte("\n\n"))
	return string(head)
}

// parseCommit returns the tree of a commit and the committer's time.
func parseCommit(data []byte) (tree string, at time.Time, err error) {
	first, rest, _ := strings.Cut(headers(data), "\n")
	tree, ok := strings.CutPrefix(first, "tree ")
	if !ok || !objectID.MatchString(tree) {
		return "", at, malformed("the commit does not begin with its tree")
	}
	for line := range strings.Lines(rest) {
		if !strings.HasPrefix(line, "committer ") {
			continue
		}
		date := strings.TrimSpace(line[strings.LastIndexByte(line, '>')+1:])
		text, _, _ := strings.Cut(date, " ")
		// Allow only 32 bits, because the time is stored in Git's index and in gzip
		// headers.
		seconds, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return "", at, malformed("the commit has no time between 1970 and 2106")
		}
		return tree, time.Unix(int64(seconds), 0).UTC(), nil
	}
	return "", at, malformed("the commit has no committer")
}

// tagHeader matches the lines that git requires at the start of a tag object. It captures
// the target's id, the target's type and the tag's name.
var tagHeader = regexp.MustCompile(`^object ([0-9a-f]{40}|[0-9a-f]{64})\ntype (commit|tree|blob|tag)\ntag ([^\n]+)\n`)

// checkTagObject checks that the tag object data is called name and points directly to
// commit.
func checkTagObject(data []byte, name, commit string) error {
	m := tagHeader.FindSubmatch(data)
	switch {
	case m == nil:
		return malformed("the object of tag %q is damaged", name)
	case string(m[2]) != kindCommit.String():
		return contradiction("tag %q names a %s, not a commit; tag the commit itself", name, m[2])
	case string(m[1]) != commit:
		return contradiction("tag %q names commit %s, not %s", name, m[1], commit)
	case string(m[3]) != name:
		return contradiction("the object of tag %q was made for tag %.200q; a tag cannot be renamed, so make a new one", name, m[3])
	}
	return nil
}
