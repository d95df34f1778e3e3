package repodir

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// apt is the [writer] for a suite of an apt repository; that interface documents its
// methods. All its packages are in the component main. A second component may list the same
// packages.
type apt struct{ suite string }

func (a apt) pool() string { return "pool/" + a.suite }

func (a apt) poolDepth() int { return 0 }

func (a apt) namesIn(dir string) []string { return namesOfEntries(dir) }

func (a apt) indexName() string { return "Release" }

func (a apt) neighbours(dir string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(dir, "dists"))
	var paths []string
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") && !e.Type().IsRegular() {
			paths = append(paths, filepath.Join(dir, "dists", e.Name(), a.indexName()))
		}
	}
	return paths, err
}

func (a apt) describe(f io.ReaderAt, size int64, _ string) (packaging.Description, deb822.Paragraph, error) {
	return packaging.ReadFields(f, size, packaging.Deb)
}

func (a apt) stem(d packaging.Description) string {
	_, version, hasEpoch := strings.Cut(d.Version, ":")
	if !hasEpoch {
		version = d.Version
	}
	return d.Name + "_" + version + "_" + d.Architecture
}

func (a apt) links() map[string]string { return map[string]string{a.servedDir(): ""} }

func (a apt) servedDir() string { return "dists/" + a.suite }

// isOwnIndex reports whether the index in dir has the form that [apt.write] produces, and
// belongs to a.suite. The suites of other tools differ in their components and files.
func (a apt) isOwnIndex(dir string) bool {
	release, err := readRelease(dir)
	if err != nil || !hasOwnForm(release) {
		return false
	}
	all, err := readAllFields(dir)
	return err == nil && cmp.Or(all.Get(directoryField), release.Codename) == a.suite
}

// hasOwnForm reports whether a Release file has the form that [apt.write] gives it.
func hasOwnForm(release *repoindex.Release) bool {
	if !release.ByHash || !hasOwnComponents(release) {
		return false
	}
	isNotPackagesList := func(f repoindex.File) bool { return !strings.HasSuffix(strings.TrimSuffix(f.Name, ".gz"), "/Packages") }
	return slices.Contains(release.Architectures, packaging.Independent) && !slices.ContainsFunc(release.Files, isNotPackagesList)
}

// hasOldLayout reports whether an index lists the architecture-independent packages only in
// binary-all, and not in the list of each architecture.
func (a apt) hasOldLayout(dir string) bool {
	release, err := readRelease(dir)
	return err == nil && !release.AllInEveryList
}

func hasDigest(file string, want attest.Digest) bool {
	got, _, err := osfile.Digest(file)
	return err == nil && got == want
}

// indexOnlyFields describe a package's file. Only the index may set them, so they are
// dropped from the package's own fields.
var indexOnlyFields = []string{"filename", "size", "md5sum", "sha1", "sha256", "sha512"}

// namingFields identify a package. dpkg reads their names in any case, but not every client does.
var namingFields = []string{"Package", "Version", "Architecture", "Source"}

func (a apt) newEntry(content io.Reader, name string, d packaging.Description, fields deb822.Paragraph) (indexEntry, error) {
	sha256, size, err := osfile.ReadDigest(content)
	if err != nil {
		return indexEntry{}, err
	}
	p := indexEntry{name: d.Name, architecture: d.Architecture, version: d.Version, file: path.Join(a.pool(), name), size: strconv.FormatInt(size, 10)}
	entry := slices.DeleteFunc(slices.Clone(fields), func(f deb822.Field) bool { return slices.Contains(indexOnlyFields, strings.ToLower(f.Name)) })
	for i, f := range entry {
		if j := slices.IndexFunc(namingFields, func(name string) bool { return strings.EqualFold(name, f.Name) }); j >= 0 {
			entry[i].Name = namingFields[j]
		}
	}
	entry = append(entry, deb822.Field{Name: "Filename", Value: p.file},
		deb822.Field{Name: "Size", Value: p.size}, deb822.Field{Name: "SHA256", Value: sha256.String()})
	p.text = paragraph(entry)
	return p, nil
}

// parse wraps the entries in lists, because the signer's parser reads whole lists.
func (a apt) parse(packages ...indexEntry) ([]repoindex.Entry, error) {
	byList := map[string][]int{} // positions in packages
	for i, p := range packages {
		name := p.ownList()
		byList[name] = append(byList[name], i)
	}
	entries := make([]repoindex.Entry, len(packages))
	for name, positions := range byList {
		var text bytes.Buffer
		for _, i := range positions {
			text.WriteString(packages[i].text)
		}
		list := repoindex.File{Name: name, Size: int64(text.Len()), SHA256: attest.SHA256(text.Bytes())}
		parsed := make([]repoindex.Entry, 0, len(positions))
		err := repoindex.ReadList(list, &text, func(e repoindex.Entry) error {
			parsed = append(parsed, e)
			return nil
		})
		if err != nil {
			return nil, err
		}
		if len(parsed) != len(positions) {
			return nil, fmt.Errorf("list %s: %d entries are read as %d packages", name, len(positions), len(parsed))
		}
		for n, i := range positions {
			entries[i] = parsed[n]
		}
	}
	return entries, nil
}

// paragraph formats fields in control file syntax, followed by an empty line.
func paragraph(fields deb822.Paragraph) string {
	size := len("\n")
	for _, f := range fields {
		size += len(f.Name) + len(f.Value) + len(": \n")
	}
	var b strings.Builder
	b.Grow(size) // Each run does this for every listed package.
	for _, f := range fields {
		b.WriteString(f.Name)
		b.WriteByte(':')
		if f.Value != "" && f.Value[0] != '\n' {
			b.WriteByte(' ')
		}
		b.WriteString(f.Value)
		b.WriteByte('\n')
	}
	b.WriteByte('\n')
	return b.String()
}

func (a apt) read(dir string) (packages []indexEntry, date, until time.Time, err error) {
	release, err := readRelease(dir)
	if err != nil {
		return nil, date, until, err
	}
	packages, err = readLists(release, func(f repoindex.File) (io.ReadCloser, error) {
		return os.Open(filepath.Join(dir, filepath.FromSlash(f.Name)))
	})
	return packages, release.Date, release.ValidUntil, err
}

func (a apt) readSigned(content []byte, open OpenList) (indexContent, error) {
	release, err := repoindex.ParseRelease(content)
	if err != nil {
		return indexContent{}, err
	}
	if !hasOwnForm(release) {
		return indexContent{}, ErrOtherTool
	}
	packages, err := readLists(release, open)
	if err != nil {
		return indexContent{}, err
	}
	fields, err := ParseFields(content)
	return indexContent{packages: packages, fields: fields, date: release.Date}, err
}

// readLists returns the packages in the lists of a Release file, sorted, and each package once.
func readLists(release *repoindex.Release, open OpenList) ([]indexEntry, error) {
	var packages []indexEntry
	isRead := map[attest.Digest]bool{}
	for _, l := range release.Lists {
		if isRead[l.SHA256] {
			continue
		}
		isRead[l.SHA256] = true
		listed, err := readList(l.File, open)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.Name, err)
		}
		packages = append(packages, listed...)
	}
	sortEntries(packages)
	return slices.Compact(packages), nil
}

// readList verifies the list's digest, because a list that is cut off can still be parsed.
func readList(f repoindex.File, open OpenList) (packages []indexEntry, _ error) {
	list, err := open(f)
	if err != nil {
		return nil, err
	}
	defer list.Close()
	hash := sha256.New()
	for paragraphs := deb822.NewReader(io.TeeReader(list, hash)); ; {
		p, err := paragraphs.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		packages = append(packages, indexEntry{
			name: p.Get("Package"), architecture: p.Get("Architecture"), version: p.Get("Version"), file: p.Get("Filename"), size: p.Get("Size"), text: paragraph(p),
		})
	}
	if attest.Digest(hash.Sum(nil)) != f.SHA256 {
		return nil, errors.New("the list does not match its checksum in Release")
	}
	return packages, nil
}

func readRelease(dir string) (*repoindex.Release, error) {
	text, err := os.ReadFile(filepath.Join(dir, "Release"))
	if err != nil {
		return nil, err
	}
	return repoindex.ParseRelease(text)
}
