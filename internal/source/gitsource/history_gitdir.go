package gitsource

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/klauspost/compress/zlib"
)

// historyConfig keeps git show --no-patch from reading the files of the parents.
const historyConfig = "[diff]\n\trenames = false\n"

// watchConfig makes the repository a partial clone, so git tries to fetch each object that
// it lacks. The "remote" is a command that only creates the marker file; see
// git-remote-ext(1). It has no remote section, so that git remote and git fetch do not find
// it.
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
	if h.full { // git lacks nothing, and finds renamed files as in a clone
		return "", nil
	}
	if w.marker == "" {
		return historyConfig, nil
	}
	files[h.pack.gitPath()+".promisor"] = strings.NewReader("") // git fsck and git gc then expect the gaps
	return historyConfig + fmt.Sprintf(watchConfig, watchEscapes.Replace(w.marker)), nil
}
