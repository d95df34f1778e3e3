package gitsource_test

import (
	"bytes"
	"compress/zlib"
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// packBuilder builds Git packs by hand, so that they can contain objects that git would not
// write.
type packBuilder struct {
	entries  [][]byte
	ids      []string
	deflater *zlib.Writer
}

var kinds = map[string]byte{"commit": 1, "tree": 2, "blob": 3, "tag": 4}

// raw appends a pack entry. kind and size go into its header unchecked, so they need not
// match content.
func (f *packBuilder) raw(kind byte, size uint64, content string) {
	entry := bytes.NewBuffer(binary.AppendUvarint([]byte{0x80 | kind<<4 | byte(size&15)}, size>>4))
	if f.deflater == nil {
		f.deflater, _ = zlib.NewWriterLevel(entry, zlib.NoCompression)
	}
	f.deflater.Reset(entry)
	_, _ = f.deflater.Write([]byte(content))
	f.deflater.Close()
	f.entries = append(f.entries, entry.Bytes())
}

func (f *packBuilder) object(kind, content string) string {
	id := fmt.Sprintf("%x", sha1.Sum(fmt.Appendf(nil, "%s %d\x00%s", kind, len(content), content)))
	if !slices.Contains(f.ids, id) {
		f.ids = append(f.ids, id)
		f.raw(kinds[kind], uint64(len(content)), content)
	}
	return id
}

func treeEntry(mode, name, id string) string {
	raw, _ := hex.DecodeString(id)
	return mode + " " + name + "\x00" + string(raw)
}

func (f *packBuilder) file(name, content string) string {
	return treeEntry("100644", name, f.object("blob", content))
}

func (f *packBuilder) link(name, target string) string {
	return treeEntry("120000", name, f.object("blob", target))
}

func (f *packBuilder) dir(name string, entries ...string) string {
	return treeEntry("40000", name, f.object("tree", strings.Join(entries, "")))
}

func (f *packBuilder) commit(entries ...string) string {
	const person = "D <d@example.org> 1700000000 +0000\n"
	return f.object("commit", "tree "+f.object("tree", strings.Join(entries, ""))+"\nauthor "+person+"committer "+person+"\nText\n")
}

func tagText(object, kind, name string) string {
	return "object " + object + "\ntype " + kind + "\ntag " + name + "\ntagger D <d@example.org> 1700000000 +0000\n\nText\n"
}

// body returns the pack without its checksum.
func (f *packBuilder) body() []byte {
	return append(binary.BigEndian.AppendUint32([]byte("PACK\x00\x00\x00\x02"), uint32(len(f.entries))), slices.Concat(f.entries...)...)
}

func withChecksum(body []byte) []byte {
	sum := sha1.Sum(body)
	return slices.Concat(body, sum[:])
}

func writePack(t *testing.T, commit string, pack []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), gitsource.PackName(commit))
	testkit.Check(t, os.WriteFile(path, pack, 0o644))
	return path
}

func (f *packBuilder) write(t *testing.T, commit string) string {
	t.Helper()
	return writePack(t, commit, withChecksum(f.body()))
}

// open opens packs as the packs of the tag v1.
func open(t *testing.T, commit string, packs ...string) (*gitsource.Tree, error) {
	t.Helper()
	tree, err := gitsource.Open(t.Context(), commit, "v1", packs, nil)
	if err == nil {
		t.Cleanup(func() { tree.Close() })
	}
	return tree, err
}
