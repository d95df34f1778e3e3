package gitsource

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/klauspost/compress/zlib"
)

// historyConfig is added to .git/config if a checkout has the earlier commits, but not
// their files. It turns off rename detection, for which even git show --no-patch would read
// these files.
const historyConfig = "[diff]\n\trenames = false\n"

// watchConfig reveals that a build needed a missing object. It makes the repository a
// partial clone, so git tries to fetch each object that it lacks. The "remote" is a command
// that only creates a marker file, whose path replaces %s; see git-remote-ext(1). It has no
// remote section, so that git remote and git fetch do not find it.
const watchConfig = `[extensions]
	partialclone = "ext::/bin/sh -c :>\"$0\" %s"
[protocol "ext"]
	allow = always
`

// watchEscapes escapes a path for git-remote-ext, and then for the syntax of Git's config
// file.
var watchEscapes = strings.NewReplacer("%", "%%", " ", "% ", `\`, `\\`, `"`, `\"`, "\n", `\n`)

// addHistory adds the pack and tags of h to files, the contents of a .git directory. It
// returns the text to append to the Git config.
func (w *writer) addHistory(files map[string]io.Reader, h *history) (config string, err error) {
	if err := w.addPack(files, h.pack); err != nil {
		return "", err
	}
	var refs bytes.Buffer
	deflater := zlib.NewWriter(nil)
	for _, tag := range h.tags {
		fmt.Fprintf(&refs, "%s refs/tags/%s\n", tag.id(), tag.name)
		// A tag object that was generated in memory is in no pack, so write it as a loose
		// object.
		if o := tag.object; o != nil && o.pack == nil {
			var loose bytes.Buffer
			deflater.Reset(&loose)
			fmt.Fprintf(deflater, "%s %d\x00%s", o.kind, o.size, o.data)
			if err := deflater.Close(); err != nil {
				return "", err
			}
			files["objects/"+o.id[:2]+"/"+o.id[2:]] = &loose
		}
	}
	files["packed-refs"] = &refs
	if h.full { // with the files of all ancestors, git lacks nothing
		return "", nil
	}
	if w.marker == "" {
		return historyConfig, nil
	}
	// Mark the pack as coming from a partial clone, so that git fsck and git gc accept the
	// missing objects.
	files[h.pack.gitPath()+".promisor"] = strings.NewReader("")
	return historyConfig + fmt.Sprintf(watchConfig, watchEscapes.Replace(w.marker)), nil
}
