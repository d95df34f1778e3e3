package builddiff

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// Limits of one archive.
const (
	maxMembers  = 1 << 18
	maxNames    = 64 << 20 // bytes of all names together
	maxUnpacked = 4 << 30  // bytes
	maxTop      = 256      // bytes of a top directory's name; bounds the growth of names in renameTop
)

var (
	errTooManyMembers = fmt.Errorf("it has more than %d members", maxMembers)
	errLongNames      = fmt.Errorf("the names of its members have more than %d MiB", maxNames>>20)
	errTooLarge       = fmt.Errorf("it unpacks to more than %d GiB", maxUnpacked>>30)
)

// significantModeBits are the mode bits whose change counts as more than metadata. 0o100
// makes a file executable for its owner, and 0o002 makes it writable for everyone. The
// other permission bits depend on the packer's umask.
const significantModeBits = fs.ModeSetuid | fs.ModeSetgid | fs.ModeSticky | 0o102

// member describes an archive entry. It stores digests instead of strings, because an
// archive could make the strings arbitrarily long.
type member struct {
	mode       fs.FileMode
	content    attest.Digest // digest of the content, a link's target, or a device's numbers
	attributes attest.Digest // extended attributes and access lists
	// earlier is a digest of the preceding entries with the same name. Unpackers disagree
	// on which duplicate wins, so a change in any of them must be detected.
	earlier attest.Digest
	owner   attest.Digest
	time    int64 // modification time, in Unix nanoseconds
}

func digestOf(values ...any) attest.Digest { return attest.SHA256(fmt.Appendf(nil, "%#v", values)) }

// changesFrom names the differences that are more than metadata.
func (m member) changesFrom(other member) (what []string) {
	if m.mode.Type() != other.mode.Type() {
		return []string{"type"}
	}
	if m.content != other.content {
		what = append(what, "content")
	}
	if m.mode&significantModeBits != other.mode&significantModeBits {
		what = append(what, "mode")
	}
	if m.attributes != other.attributes {
		what = append(what, "extended attributes")
	}
	if m.earlier != other.earlier {
		what = append(what, "other entries of the same name")
	}
	return what
}

// peculiarity describes how m differs from an ordinary file or directory, or returns "".
func (m member) peculiarity(name string) string {
	path, hasSlash := strings.CutSuffix(name, "/")
	switch {
	case !fs.ValidPath(path) || strings.Contains(path, `\`):
		return "unusual path" // With .. in its name, a member is not in the directory that it seems to be in.
	case m.mode.IsDir() && hasSlash:
		return ""
	case m.mode.Type() == fs.ModeSymlink:
		return "symbolic link"
	case !m.mode.IsRegular() || hasSlash:
		return "special file"
	case m.mode&(fs.ModeSetuid|fs.ModeSetgid) != 0:
		return "setuid or setgid"
	case m.mode&0o111 != 0:
		return "executable"
	}
	return ""
}

// listing has the members of an archive. The name of a directory ends in a slash.
type listing struct {
	members map[string]member
	// order has the names in the order of the archive, including duplicates.
	order     []string
	nameBytes int // total length of all names
	// unpacked counts the bytes of content that have been read.
	unpacked int64
	sampler  *sampler // collects the start of selected members; may be nil
}

func (l *listing) add(name string, m member) error {
	l.nameBytes += len(name)
	if l.nameBytes > maxNames {
		return errLongNames
	}
	if len(l.order) == maxMembers {
		return errTooManyMembers
	}
	name = strings.Clone(name) // a substring would keep the whole extended header in memory
	if before, repeated := l.members[name]; repeated {
		m.earlier = digestOf(before.mode&(fs.ModeType|significantModeBits), before.content, before.attributes, before.earlier)
	}
	l.members[name] = m
	l.order = append(l.order, name)
	return nil
}

// hash reads a member's content, and counts it against the limit of the archive.
func (l *listing) hash(ctx context.Context, name string, content io.Reader) (attest.Digest, error) {
	content = io.LimitReader(contextReader{ctx, content}, maxUnpacked-l.unpacked+1)
	if l.sampler.wants(name) {
		start, err := l.sampler.read(name, content)
		if err != nil {
			return attest.Digest{}, err
		}
		content = io.MultiReader(bytes.NewReader(start), content)
	}
	digest, size, err := osfile.ReadDigest(content)
	l.unpacked += size
	if err == nil && l.unpacked > maxUnpacked {
		err = errTooLarge
	}
	return digest, err
}

// contextReader is a reader that fails once its context is done.
type contextReader struct {
	ctx  context.Context
	from io.Reader
}

// Read implements [io.Reader].
func (r contextReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.from.Read(p)
}

// topDirectory returns the top-level directory that contains all members, with a trailing
// slash. It returns "" if there is none, or if its name is longer than maxTop.
func (l *listing) topDirectory() string {
	if len(l.order) == 0 {
		return ""
	}
	top, _, _ := strings.Cut(l.order[0], "/")
	top += "/"
	if len(top) > maxTop || slices.ContainsFunc(l.order, func(name string) bool { return !strings.HasPrefix(name, top) }) {
		return ""
	}
	return top
}

func (l *listing) renameTop(from, to string) {
	renamed := make(map[string]member, len(l.members))
	for i, name := range l.order {
		l.order[i] = to + strings.TrimPrefix(name, from)
		renamed[l.order[i]] = l.members[name]
	}
	l.members = renamed
}

// sharedOrder returns, in l's order, the names of the members that other also has.
func (l *listing) sharedOrder(other *listing) []string {
	return slices.DeleteFunc(slices.Clone(l.order), func(name string) bool {
		_, found := other.members[name]
		return !found
	})
}
