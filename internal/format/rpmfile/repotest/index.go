package repotest

import (
	"bytes"
	"compress/gzip"
	"io"
	"maps"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Positions of the three XML lists in [Index].Lists.
const (
	Primary = iota
	Filelists
	Other
)

// Index is an index for dnf and zypper that a test can falsify before it calls [Index.Files].
type Index struct {
	Date     time.Time
	Lists    [3]string         // unpacked
	Packages map[string][]byte // by their paths below the root of the repository
	// Pack compresses a list. If it is nil, [Gzip] is used.
	Pack func(list string) []byte
}

// NewIndex returns the index that publish writes for some signed packages.
func NewIndex(date time.Time, packages ...[]byte) *Index {
	x := &Index{Date: date, Packages: map[string][]byte{}}
	var all []rpmindex.Lines
	for _, content := range packages {
		s := testkit.Must(rpmfile.Scan(bytes.NewReader(content)))
		lines := testkit.Must(s.LinesAs(s.Name + "-" + s.Version + "-" + s.Release + "." + s.Architecture + ".rpm"))
		all = append(all, lines)
		x.Packages[testkit.Must(lines.Entry()).File] = content
	}
	for i, list := range testkit.Must(rpmindex.WriteLists(all)) {
		x.Lists[i] = Gunzip(list.Content)
	}
	return x
}

// Replace changes the first occurrence of a text in a list, which must contain that text.
func (x *Index) Replace(list int, from, to string) {
	if !strings.Contains(x.Lists[list], from) {
		panic("the list lacks " + from)
	}
	x.Lists[list] = strings.Replace(x.Lists[list], from, to, 1)
}

// Files returns repomd.xml, and all other files by their paths below the root of the repository.
func (x *Index) Files() (repomd []byte, files map[string][]byte) {
	files = map[string][]byte{}
	maps.Copy(files, x.Packages)
	r := rpmindex.Repomd{Date: x.Date}
	for i, kind := range []string{"primary", "filelists", "other"} {
		packed := Gzip(x.Lists[i])
		if x.Pack != nil {
			packed = x.Pack(x.Lists[i])
		}
		file := repoindex.File{Size: int64(len(packed)), SHA256: attest.SHA256(packed)}
		r.Lists[i] = rpmindex.List{File: file, UnpackedSHA256: attest.SHA256([]byte(x.Lists[i])), UnpackedSize: int64(len(x.Lists[i]))}
		files["repodata/"+file.SHA256.String()+"-"+kind+".xml.gz"] = packed
	}
	return r.Encode(), files
}

// Opener returns a function that opens the lists among the files of an index.
func Opener(files map[string][]byte) func(repoindex.File) (io.ReadCloser, error) {
	return func(f repoindex.File) (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(files["repodata/"+f.Name])), nil
	}
}

// Gzip returns text as a single gzip member, without compression.
func Gzip(text string) []byte {
	var packed bytes.Buffer
	w := testkit.Must(gzip.NewWriterLevel(&packed, gzip.NoCompression))
	testkit.Must(io.WriteString(w, text))
	_ = w.Close() // A buffer takes all bytes.
	return packed.Bytes()
}

// Gunzip is the reverse of [Gzip].
func Gunzip(packed []byte) string {
	return string(testkit.Must(io.ReadAll(testkit.Must(gzip.NewReader(bytes.NewReader(packed))))))
}
