package gitsource_test

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func selecting(s gitsource.Selection) gitsource.Selector {
	return func(fs.FS) (gitsource.Selection, error) { return s, nil }
}

var (
	withHistory     = selecting(gitsource.Selection{History: true})
	withFullHistory = selecting(gitsource.Selection{History: true, Full: true})
)

// forgedHistory is the history of the third commit of a repository, with the tag v1.
type forgedHistory struct {
	packBuilder
	own                     packBuilder
	first, second, released string
}

// newForgedHistory lacks only the list of tags. Its objects are the first commit, a tree and the second commit.
func newForgedHistory() *forgedHistory {
	h := &forgedHistory{}
	absent := strings.Repeat("a", 40)
	h.first = h.object("commit", "tree "+absent+"\nauthor Andr\xe9 <> never\nencoding latin1\n\nparent "+absent+"\n")
	h.second = h.object("commit", "tree "+h.object("tree", treeEntry("100644", "old", absent))+"\nparent "+h.first+"\nparent "+h.first+"\n")
	h.released = h.own.object("commit", "tree "+h.own.object("tree", "")+"\nparent "+h.second+"\ncommitter D <> 1 +0000\n")
	return h
}

func (h *forgedHistory) list(lines ...string) {
	h.object("blob", strings.Join(append(lines, ""), "\n"))
}

func (h *forgedHistory) open(t *testing.T, body []byte, selector gitsource.Selector) error {
	t.Helper()
	path := filepath.Join(t.TempDir(), h.released+".history.pack")
	writeFile(t, path, string(withChecksum(body)))
	tree, err := gitsource.Open(t.Context(), h.released, "v1", []string{h.own.write(t, h.released), path}, selector)
	if err != nil {
		return err
	}
	return tree.Close()
}

func TestAForgedHistoryIsRefused(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*forgedHistory){
		"lacks commit":            func(h *forgedHistory) { h.entries = h.entries[1:]; h.list() },
		"lacks tree":              func(h *forgedHistory) { h.entries = append(h.entries[:1], h.entries[2]); h.list() },
		"lacks the list":          func(*forgedHistory) {},
		"such as commit":          func(h *forgedHistory) { h.object("commit", "foreign"); h.list() },
		"such as blob":            func(h *forgedHistory) { h.list(); h.object("blob", "foreign") },
		"such as tag":             func(h *forgedHistory) { h.list(); h.object("tag", tagText(h.first, "commit", "v0")) },
		`line 1: tag "v9" names`:  func(h *forgedHistory) { h.list(h.released + " v9") },
		"not an earlier commit":   func(h *forgedHistory) { h.list(h.object("tag", tagText(h.released, "commit", "v9")) + " v9") },
		"cannot be renamed":       func(h *forgedHistory) { h.list(h.object("tag", tagText(h.first, "commit", "$(id)")) + " v0") },
		"names a tag":             func(h *forgedHistory) { h.list(h.object("tag", tagText(h.first, "tag", "v0")) + " v0") },
		`"v$(id)" is not allowed`: func(h *forgedHistory) { h.list(h.first + " v$(id)") },
		`"a/../b" is not allowed`: func(h *forgedHistory) { h.list(h.first + " a/../b") },
		`"HEAD" is not allowed`:   func(h *forgedHistory) { h.list(h.first + " HEAD") },
		`"v1" collides`:           func(h *forgedHistory) { h.list(h.first + " v1") },
		`"a/b" collides`:          func(h *forgedHistory) { h.list(h.first+" a", h.first+" a.b", h.first+" a/b") },
		"line 2: expected":        func(h *forgedHistory) { h.list(h.first+" b", h.first+" a") },
		"20000 tags":              func(h *forgedHistory) { h.list(make([]string, 20001)...) },
		"bytes in its history":    func(h *forgedHistory) { h.raw(kinds["commit"], 256<<20, "") },
	} {
		h := newForgedHistory()
		change(h)
		wantError(t, h.open(t, h.body(), withHistory), nil, want)
	}
}

func TestTheCommitDecidesWhetherThereIsAHistory(t *testing.T) {
	t.Parallel()
	h := newForgedHistory()
	h.list(h.first+" v0.1", h.object("tag", tagText(h.second, "commit", "v0.2"))+" v0.2")
	body := h.body()
	testkit.Check(t, h.open(t, body, withHistory))
	for _, without := range []gitsource.Selector{nil, selecting(gitsource.Selection{})} {
		wantError(t, h.open(t, body, without), gitsource.ErrContradiction, "belongs neither")
	}
	_, err := gitsource.Open(t.Context(), h.released, "v1", []string{h.own.write(t, h.released)}, withHistory)
	wantError(t, err, gitsource.ErrContradiction, "the request lacks")
	binary.BigEndian.PutUint32(body[8:], 250_001)
	wantError(t, h.open(t, body, withHistory), gitsource.ErrMalformed, "history: false")
	wantError(t, h.open(t, body, withFullHistory), gitsource.ErrMalformed, "remove history: full")
}

func FuzzEarlierTagsAreReadOrRefused(f *testing.F) {
	first := newForgedHistory().first
	f.Add(first+" a\nTAG b\n", tagText(first, "commit", "b"))
	f.Fuzz(func(t *testing.T, list, tag string) {
		h := newForgedHistory()
		h.object("blob", strings.ReplaceAll(list, "TAG", h.object("tag", tag)))
		if err := h.open(t, h.body(), withHistory); err != nil && !errors.Is(err, gitsource.ErrMalformed) && !errors.Is(err, gitsource.ErrContradiction) {
			t.Errorf("%v counts as a fault of the machine", err)
		}
	})
}
