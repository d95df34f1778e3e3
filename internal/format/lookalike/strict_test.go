package lookalike_test

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/lookalike"
)

func compressed[W io.WriteCloser](t *testing.T, with func(io.Writer) W, text string) string {
	t.Helper()
	var packed bytes.Buffer
	z := with(&packed)
	if _, err := io.WriteString(z, text); errors.Join(err, z.Close()) != nil {
		t.Fatal(err)
	}
	return packed.String()
}

func TestStrictCheckAlsoRefusesStoredAndCompressedForms(t *testing.T) {
	t.Parallel()
	gz := func(text string) string { return compressed(t, gzip.NewWriter, text) }
	// A compressor may store a short text as it is. The text is then refused before it is unpacked, with other words.
	padding := strings.Repeat("Padding: every compressor shortens this line\n", 100)
	const repomd = "<?xml version=\"1.0\"?>\n<!-- c -->\n<repomd xmlns=\"http://linux.duke.edu/metadata/repo\">"
	for file, expected := range map[string]string{
		gitTag:                                "Git would read it as a signed object",
		gz(tarFile("a-1-1/desc", desc)):       "pacman would read it",
		gz(gitTag + padding):                  "compressed Git object",
		gz(gz(padding + aptRelease)):          "compressed Release file",
		repomd:                                "repomd.xml",
		gz(repomd):                            "repomd.xml",
		"blob 2\x00hi":                        "stored object",
		gz(tarFile("Release", aptRelease)):    "",
		gz("text about <repomd> and a tag 1"): "",
		"":                                    "",

		compressed(t, zlib.NewWriter, "tag 120\x00"+gitTag+padding): "stored object",
	} {
		err := lookalike.CheckStrictly(t.Context(), strings.NewReader(file), int64(len(file)))
		if (err == nil) != (expected == "") || err != nil && !strings.Contains(err.Error(), expected) {
			t.Errorf("%.40q: %v, expected %q", file, err, expected)
		}
	}
}
