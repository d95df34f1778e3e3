package repository

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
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
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// keepLists is how long a list can be fetched by its digest after it was replaced: a
// client fetches the lists some time after the Release file that names them.
const keepLists = 24 * time.Hour

// apt writes a suite with the component main. Packages for every architecture have a
// list of their own, which clients of all architectures read.
type apt struct {
	suite string
	lists string // directory of the lists by digest, shared by all indexes of the suite
}

func (a apt) pool() string { return "pool/" + a.suite }

func (a apt) index() string { return "Release" }

func (a apt) neighbours(dir string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(dir, "dists"))
	var paths []string
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") && !e.Type().IsRegular() {
			paths = append(paths, filepath.Join(dir, "dists", e.Name(), a.index()))
		}
	}
	return paths, err
}

func (a apt) describe(f io.ReaderAt, size int64, _ string) (packaging.Description, deb822.Paragraph, error) {
	return packaging.ReadFields(f, size, packaging.Deb)
}

func (a apt) stem(d packaging.Description) string {
	_, version, epoch := strings.Cut(d.Version, ":")
	if !epoch {
		version = d.Version
	}
	return d.Name + "_" + version + "_" + d.Architecture
}

func (a apt) links() map[string]string { return map[string]string{a.served(): ""} }

func (a apt) served() string { return "dists/" + a.suite }

// wrote tells the suites of other tools by their further components and files.
func (a apt) wrote(dir string) bool {
	release, err := readRelease(dir)
	return err == nil && release.Codename == a.suite && hasOwnForm(release)
}

// hasOwnForm reports whether a Release file has the form that [apt.write] gives it.
func hasOwnForm(release *repoindex.Release) bool {
	if !release.ByHash || !slices.Equal(release.Components, []string{"main"}) {
		return false
	}
	other := func(f repoindex.File) bool { return !strings.HasSuffix(strings.TrimSuffix(f.Name, ".gz"), "/Packages") }
	return slices.Contains(release.Architectures, packaging.Independent) && !slices.ContainsFunc(release.Files, other)
}

// repair collects the lists by their digests, which clients with an older index still need. If an
// upload was interrupted, a list may belong to another Release file; repair takes the right one.
func (a apt) repair(dir string) error {
	release, err := readRelease(dir)
	if err != nil {
		return err
	}
	for _, l := range release.Lists {
		if err := a.collectLists(dir, path.Dir(l.Name)); err != nil {
			return err
		}
	}
	for _, f := range release.Files {
		list := filepath.Join(dir, filepath.FromSlash(f.Name))
		if hasDigest(list, f.SHA256) {
			continue
		}
		stored := filepath.Join(a.lists, f.SHA256.String())
		if !hasDigest(stored, f.SHA256) {
			return fmt.Errorf("%s is missing, or does not match its checksum in Release", list)
		}
		if err := copyFile(stored, list); err != nil {
			return err
		}
	}
	return nil
}

// collectLists moves the lists out of a directory that was a link to all lists, and restores the link.
func (a apt) collectLists(index, place string) error {
	byHash := filepath.Join(index, place, "by-hash", "SHA256")
	if isLink(byHash) {
		return nil
	}
	for _, dir := range []string{a.lists, byHash} {
		if err := os.MkdirAll(dir, directoryMode); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(byHash)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.Rename(filepath.Join(byHash, e.Name()), filepath.Join(a.lists, e.Name())); err != nil {
			return err
		}
	}
	if err := os.Remove(byHash); err != nil {
		return err
	}
	return os.Symlink(listsFromByHash(place), byHash)
}

// listsFromByHash leads from the directory by-hash in a place of a numbered index to the lists.
func listsFromByHash(place string) string {
	return "../../../" + strings.Repeat("../", strings.Count(place, "/")) + "lists"
}

func hasDigest(file string, want attest.Digest) bool {
	got, _, err := osfile.Digest(file)
	return err == nil && got == want
}

// ownFields are what the index says of a file, and the package cannot.
var ownFields = []string{"filename", "size", "md5sum", "sha1", "sha256", "sha512"}

// namingFields identify a package. dpkg reads their names in any case, but not every client does.
var namingFields = []string{"Package", "Version", "Architecture", "Source"}

func (a apt) list(file string, size int64, sha256 attest.Digest, d packaging.Description, fields deb822.Paragraph) indexEntry {
	entry := slices.DeleteFunc(slices.Clone(fields), func(f deb822.Field) bool { return slices.Contains(ownFields, strings.ToLower(f.Name)) })
	for i, f := range entry {
		if j := slices.IndexFunc(namingFields, func(name string) bool { return strings.EqualFold(name, f.Name) }); j >= 0 {
			entry[i].Name = namingFields[j]
		}
	}
	entry = append(entry, deb822.Field{Name: "Filename", Value: file},
		deb822.Field{Name: "Size", Value: strconv.FormatInt(size, 10)}, deb822.Field{Name: "SHA256", Value: sha256.String()})
	return indexEntry{name: d.Name, architecture: d.Architecture, version: d.Version, file: file, text: paragraph(entry)}
}

func (a apt) parse(p indexEntry) (entry repoindex.Entry, err error) {
	list := repoindex.File{Name: "Packages", Size: int64(len(p.text)), SHA256: attest.SHA256([]byte(p.text))}
	err = repoindex.ReadList(list, strings.NewReader(p.text), func(e repoindex.Entry) error {
		entry = e
		return nil
	})
	return entry, err
}

// paragraph writes fields as control files have them, and an empty line.
func paragraph(fields deb822.Paragraph) string {
	var b strings.Builder
	for _, f := range fields {
		b.WriteString(f.Name + ":")
		if f.Value != "" && f.Value[0] != '\n' {
			b.WriteByte(' ')
		}
		b.WriteString(f.Value + "\n")
	}
	return b.String() + "\n"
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

// readLists returns the packages in the lists of a Release file, sorted.
func readLists(release *repoindex.Release, open OpenList) ([]indexEntry, error) {
	var packages []indexEntry
	for _, l := range release.Lists {
		listed, err := readList(l.File, open)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.Name, err)
		}
		packages = append(packages, listed...)
	}
	slices.SortFunc(packages, compareEntries)
	return packages, nil
}

func readList(f repoindex.File, open OpenList) (packages []indexEntry, _ error) {
	list, err := open(f)
	if err != nil {
		return nil, err
	}
	defer list.Close()
	for paragraphs := deb822.NewReader(list); ; {
		p, err := paragraphs.Next()
		if errors.Is(err, io.EOF) {
			return packages, nil
		}
		if err != nil {
			return nil, err
		}
		packages = append(packages, indexEntry{
			name: p.Get("Package"), architecture: p.Get("Architecture"), version: p.Get("Version"), file: p.Get("Filename"), size: p.Get("Size"), text: paragraph(p),
		})
	}
}

func readRelease(dir string) (*repoindex.Release, error) {
	text, err := os.ReadFile(filepath.Join(dir, "Release"))
	if err != nil {
		return nil, err
	}
	return repoindex.ParseRelease(text)
}

// listsOf returns the sorted architectures, and the lists by their directories. Packages for Debian's
// installer have lists of their own, because they would damage an installed system.
func listsOf(packages []indexEntry) (architectures []string, lists map[string][]byte) {
	const usual, installer = "main/binary-", "main/debian-installer/binary-"
	architectures = []string{packaging.Independent}
	lists = map[string][]byte{}
	used := map[string]bool{usual: true}
	for _, p := range packages {
		kind := usual
		if strings.HasSuffix(p.file, installerEnding) {
			kind = installer
		}
		used[kind] = true
		architectures = append(architectures, p.architecture)
		lists[kind+p.architecture] = append(lists[kind+p.architecture], p.text...)
	}
	slices.Sort(architectures)
	architectures = slices.Compact(architectures)
	if len(architectures) == 1 {
		// Without an empty list, apt says that the repository "doesn't support" its architecture.
		architectures = append(architectures, "amd64", "arm64")
	}
	for kind := range used {
		for _, architecture := range architectures {
			if lists[kind+architecture] == nil { // clients ask for the list of each architecture
				lists[kind+architecture] = []byte{}
			}
		}
	}
	return architectures, lists
}

func (a apt) write(dir string, packages []indexEntry, fields deb822.Paragraph, date, until time.Time, _ func(string) string) error {
	architectures, lists := listsOf(packages)
	var release bytes.Buffer
	release.WriteString(strings.TrimSuffix(paragraph(fields), "\n"))
	fmt.Fprintf(&release, "Suite: %s\nCodename: %[1]s\nDate: %s\n", a.suite, date.UTC().Format(releaseTime))
	if !until.IsZero() {
		fmt.Fprintf(&release, "Valid-Until: %s\n", until.UTC().Format(releaseTime))
	}
	fmt.Fprintf(&release, "Acquire-By-Hash: yes\nArchitectures: %s\nComponents: main\nSHA256:\n", strings.Join(architectures, " "))
	var files []durable.File
	for _, place := range slices.Sorted(maps.Keys(lists)) {
		byHash := filepath.Join(dir, place, "by-hash")
		if err := os.MkdirAll(byHash, directoryMode); err != nil {
			return err
		}
		if err := os.Symlink(listsFromByHash(place), filepath.Join(byHash, "SHA256")); err != nil {
			return err
		}
		packed, err := gzipped(lists[place])
		if err != nil {
			return err
		}
		for _, f := range []durable.File{{Path: "Packages", Data: lists[place]}, {Path: "Packages.gz", Data: packed}} {
			fmt.Fprintf(&release, " %x %d %s\n", sha256.Sum256(f.Data), len(f.Data), place+"/"+f.Path)
			files = append(files, durable.File{Path: filepath.Join(dir, place, f.Path), Data: f.Data, Mode: fileMode})
		}
	}
	return durable.ReplaceAll(append(files, durable.File{Path: filepath.Join(dir, a.index()), Data: release.Bytes(), Mode: fileMode})...)
}

// prepare stores the lists by their digests.
func (a apt) prepare(dir string) error {
	if err := a.pruneLists(dir); err != nil {
		return err
	}
	release, err := readRelease(dir)
	if err != nil {
		return err
	}
	for _, f := range release.Files {
		data, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(f.Name)))
		if err == nil {
			err = durable.Replace(filepath.Join(a.lists, f.SHA256.String()), data, fileMode)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

const releaseTime = "Mon, 02 Jan 2006 15:04:05 UTC"

// pruneLists removes lists that were replaced long ago. The time of each tells when an
// index last named it.
func (a apt) pruneLists(next string) error {
	if err := os.MkdirAll(a.lists, directoryMode); err != nil {
		return err
	}
	now := time.Now()
	release, err := readRelease(filepath.Join(filepath.Dir(next), current))
	if err != nil {
		return nil //nolint:nilerr // The next index is the first one, or replaces a damaged index.
	}
	for _, f := range release.Files {
		if err := os.Chtimes(filepath.Join(a.lists, f.SHA256.String()), now, now); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	entries, err := os.ReadDir(a.lists)
	if err != nil {
		return err
	}
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && info.ModTime().Before(now.Add(-keepLists)) {
			err = os.Remove(filepath.Join(a.lists, e.Name()))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func gzipped(data []byte) ([]byte, error) {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write(data); err != nil {
		return nil, err
	}
	err := z.Close()
	return b.Bytes(), err
}
