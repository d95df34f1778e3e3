package lookalike_test

import (
	"compress/gzip"
	"encoding/binary"
	"encoding/xml"
	"strings"
	"testing"
	"unicode/utf16"
)

const primaryRecord = `<data type="primary"><location href="repodata/primary.xml"/></data>`

// repomdForms returns the ways to write an index with a record.
func repomdForms(t *testing.T, record string) map[string]string {
	t.Helper()
	index := "<repomd>" + record + "</repomd>"
	declare := func(encoding string) string { return `<?xml version="1.0" encoding="` + encoding + `"?>` }
	convert := func(encoding, text string) string { return must(t, "/", text, "iconv", "-f", "UTF-8", "-t", encoding) }
	blanks := strings.Repeat(" ", 2<<20)
	return map[string]string{
		"plain":             index,
		"byte order mark":   "\ufeff" + index,
		"after blanks":      blanks + index,
		"after a comment":   "<!--" + blanks + "-->" + index,
		"document type":     `<!DOCTYPE x [<!ENTITY a "<b>">]>` + index,
		"UTF-16":            convert("UTF-16", index),
		"UTF-16BE":          convert("UTF-16BE", declare("UTF-16")+index),
		"UTF-32BE":          convert("UTF-32BE", index),
		"UTF-7":             declare("UTF-7") + convert("UTF-7", index),
		"late encoding":     strings.Replace(declare("UTF-7"), " ", blanks, 2) + convert("UTF-7", index),
		"EBCDIC":            convert("IBM037", declare("IBM037")+index),
		"escapes":           declare("ISO-2022-JP") + strings.ReplaceAll(index, "o", "\x1b(Bo"),
		"another root":      "<svg>" + record + "</svg>",
		"gzip":              compressed(t, gzip.NewWriter, index),
		"gzip in two parts": compressed(t, gzip.NewWriter, index[:4]) + compressed(t, gzip.NewWriter, index[4:]),
	}
}

func TestEveryFormOfRepomdIsRefused(t *testing.T) {
	t.Parallel()
	forms := repomdForms(t, primaryRecord)
	forms["zchunk"] = "\x00ZCK1\x81"
	forms["root with a prefix"] = `<r:repomd xmlns:r="http://linux.duke.edu/metadata/repo"/>`
	forms["href from an entity"] = `<!DOCTYPE x [<!ENTITY % a "&#38;#104;ref">]><x><data type="primary"><location/></data></x>`
	forms["key for zypper"] = "<feed><content>gpg-pubkey-1.asc?fpr=0123456789ABCDEF</content></feed>"
	forms["key with references"] = "<content\n>&#0000103;pg&#x2D;pubkey-1.asc</content>"
	for name, file := range forms {
		if err := check(t, file); err == nil || !strings.Contains(err.Error(), "repomd.xml") {
			t.Errorf("%s: got %v, want a refusal as repomd.xml", name, err)
		}
		if err := check(t, tarFile("repomd.xml", file)); err != nil {
			t.Errorf("%s: the remedy does not help: %v", name, err)
		}
	}
}

func TestOtherDocumentsAreNotTakenForRepomd(t *testing.T) {
	t.Parallel()
	for _, file := range []string{
		`<?xml version='1.0' encoding='ISO-8859-1' standalone='no' ?><!DOCTYPE svg [<!ENTITY a "b">]><svg><a href="x"/></svg>`,
		`<?xml version="1.0" encoding="UTF-8"?><bom><data/><location>main.go</location></bom>`,
		`<feed><link href="x"/><content>&#8220;About &lt;repomd&gt;</content></feed>`,
		inUTF16(`<?xml version="1.0" encoding="utf-16"?><Task/>`),
		"Notes about <repomd>" + primaryRecord,
	} {
		if err := check(t, file); err != nil {
			t.Errorf("%q: %v", file, err)
		}
	}
}

func inUTF16(text string) string {
	var encoded []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		encoded = binary.LittleEndian.AppendUint16(encoded, unit)
	}
	return string(encoded)
}

// parsesAsRepomd reports whether Go's XML parser finds an index, a list or a key in a document.
func parsesAsRepomd(document string) bool {
	var root struct {
		XMLName  xml.Name
		Location struct {
			Href string `xml:"href,attr"`
		} `xml:"data>location"`
		Content struct {
			Text string `xml:",chardata"`
			Raw  string `xml:",innerxml"`
		} `xml:"content"`
	}
	// Unlike the clients, Go skips text before the root, ignores prefixes, and joins text across markup.
	if !strings.HasPrefix(document, "<") || strings.Contains(document, ":") || xml.Unmarshal([]byte(document), &root) != nil {
		return false
	}
	namesKey := strings.HasPrefix(root.Content.Text, "gpg-pubkey") && !strings.Contains(root.Content.Raw, "<")
	return root.XMLName.Local == "repomd" || root.Location.Href != "" || namesKey
}

func FuzzWhatParsesAsRepomdIsRefused(f *testing.F) {
	f.Add(`<?xml version="1.0"?><!-- &#x --><repomd/>`)
	f.Add("<a>" + primaryRecord + "</a>")
	f.Add("<a><content b='>'>g&#x70;&#103;-pubkey</content></a>")
	f.Fuzz(func(t *testing.T, document string) {
		for _, file := range []string{document, inUTF16(document), compressed(t, gzip.NewWriter, document)} {
			if check(t, file) == nil && parsesAsRepomd(document) {
				t.Errorf("%q passes", file)
			}
		}
	})
}
