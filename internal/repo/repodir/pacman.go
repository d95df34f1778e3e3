package repodir

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/klauspost/compress/zstd"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/format/decompress"
)

// pacman writes pacman's index, the database NAME.db, and the files database NAME.files,
// which also lists the contents of each package. The packages lie beside them, where
// clients look for them.
type pacman struct{ name string }

func (p pacman) pool() string { return "." }

func (p pacman) poolDepth() int { return 0 }

func (p pacman) namesIn(dir string) []string { return namesOfEntries(dir) }

func (p pacman) indexName() string { return p.name + ".db" }

// databaseName matches the names under which this package and repo-add store a database.
var databaseName = regexp.MustCompile(`^[^.].*\.db(\.tar(\.(gz|bz2|xz|zst|lz4|lz|lzo|lrz|Z))?)?$`)

func (p pacman) neighbours(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	var paths []string
	for _, e := range entries {
		if databaseName.MatchString(e.Name()) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}

// describe reads a package's metadata with the same reader as the rebuilders. That reader
// supports only zstd, so the metadata of other packages is recompressed first. Do not add
// other compressions to that reader, because rebuilders of all versions have to vote alike.
func (p pacman) describe(f io.ReaderAt, size int64, ending string) (packaging.Description, deb822.Paragraph, error) {
	if ending == "."+packaging.Pacman {
		return packaging.ReadFields(f, size, packaging.Pacman)
	}
	packed, err := metadataAsZstd(io.NewSectionReader(f, 0, size))
	if err != nil {
		return packaging.Description{}, nil, fmt.Errorf("reading the metadata of the package: %w", err)
	}
	return packaging.ReadFields(bytes.NewReader(packed), int64(len(packed)), packaging.Pacman)
}

// maxMetadata bounds the metadata that is read from a package, such as .PKGINFO, in bytes.
const maxMetadata = 16 << 20

// metadataAsZstd returns a zstd-compressed package that contains only the .PKGINFO of pkg,
// which may use any supported compression.
func metadataAsZstd(pkg io.Reader) ([]byte, error) {
	unpacked, err := repoindex.UnpackDatabase(pkg)
	if err != nil {
		return nil, err
	}
	var plain bytes.Buffer
	members := tar.NewWriter(&plain)
	err = eachMember(unpacked, func(h *tar.Header, member io.Reader) error {
		if h.Name != ".PKGINFO" {
			return nil
		}
		if h.Size > maxMetadata-int64(plain.Len()) {
			return fmt.Errorf(".PKGINFO has more than %d MiB", maxMetadata>>20)
		}
		if err := members.WriteHeader(&tar.Header{Typeflag: h.Typeflag, Name: h.Name, Size: h.Size}); err != nil {
			return err
		}
		_, err := io.CopyN(members, member, h.Size)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := members.Close(); err != nil {
		return nil, err
	}
	packer, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	return packer.EncodeAll(plain.Bytes(), nil), packer.Close()
}

func (p pacman) stem(d packaging.Description) string {
	return d.Name + "-" + d.Version + "-" + d.Architecture
}

func (p pacman) hasOldLayout(string) bool { return false }

func (p pacman) prepare(string) error { return nil }

func (p pacman) repair(string) error { return nil }

func (p pacman) servedDir() string { return "." }

// isOwnIndex reports whether dir is readable and has no file such as NAME.db.tar.gz. Only
// pacman's own tool, repo-add, stores a database under such a name.
func (p pacman) isOwnIndex(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err == nil && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), p.indexName()+".tar") })
}

func (p pacman) links() map[string]string {
	links := map[string]string{}
	for _, database := range []string{p.name + ".db", p.name + ".files"} {
		for _, file := range []string{database, database + ".sig", database + ".evidence.json"} {
			links[file] = file
		}
	}
	return links
}

// databaseFields lists the fields of a database entry in the order of repo-add, each with
// its key in .PKGINFO. Fields without a key are computed from the package file.
var databaseFields = []struct{ field, pkginfoKey string }{
	{"FILENAME", ""},
	{"NAME", "pkgname"},
	{"BASE", "pkgbase"},
	{"VERSION", "pkgver"},
	{"DESC", "pkgdesc"},
	{"GROUPS", "group"},
	{"CSIZE", ""},
	{"ISIZE", "size"},
	{"SHA256SUM", ""},
	{"URL", "url"},
	{"LICENSE", "license"},
	{"ARCH", "arch"},
	{"BUILDDATE", "builddate"},
	{"PACKAGER", "packager"},
	{"REPLACES", "replaces"},
	{"CONFLICTS", "conflict"},
	{"PROVIDES", "provides"},
	{"DEPENDS", "depend"},
	{"OPTDEPENDS", "optdepend"},
	{"MAKEDEPENDS", "makedepend"},
	{"CHECKDEPENDS", "checkdepend"},
}

// singleFields are the fields that must have only one line. pacman would parse a second
// line as a field name.
var singleFields = []string{"DESC", "ISIZE", "URL", "BUILDDATE", "PACKAGER"}

// blanks matches runs of white space. In a field that holds a list, each run becomes one
// space, as in repo-add and in the dependencies that rebuilders vote on.
var blanks = regexp.MustCompile(`[[:space:]]+`)

// looksLikeFieldName reports whether line has the form %NAME%, which starts a field in a
// database entry. The signer refuses such a line as a value.
func looksLikeFieldName(line string) bool {
	return strings.HasPrefix(line, "%") && strings.HasSuffix(line, "%")
}

func (p pacman) newEntry(content io.Reader, file string, d packaging.Description, fields deb822.Paragraph) (indexEntry, error) {
	sha256, size, err := osfile.ReadDigest(content)
	if err != nil {
		return indexEntry{}, err
	}
	values := map[string][]string{"FILENAME": {file}, "CSIZE": {strconv.FormatInt(size, 10)}, "SHA256SUM": {sha256.String()}}
	var text strings.Builder
	for _, f := range databaseFields {
		for _, given := range fields {
			if f.pkginfoKey == "" || given.Name != f.pkginfoKey || given.Value == "" {
				continue
			}
			// Quote the value, so that it cannot be read as the start of another field.
			if looksLikeFieldName(given.Value) {
				given.Value = `"` + given.Value + `"`
			}
			if slices.Contains(singleFields, f.field) {
				values[f.field] = nil // the last one counts, as for repo-add
			} else {
				given.Value = blanks.ReplaceAllString(given.Value, " ")
			}
			values[f.field] = append(values[f.field], given.Value)
		}
		if len(values[f.field]) > 0 {
			fmt.Fprintf(&text, "%%%s%%\n%s\n\n", f.field, strings.Join(values[f.field], "\n"))
		}
	}
	return indexEntry{name: d.Name, version: d.Version, file: file, size: strconv.FormatInt(size, 10), text: text.String()}, nil
}

func (p pacman) parse(packages ...indexEntry) ([]repoindex.Entry, error) {
	entries := make([]repoindex.Entry, len(packages))
	for i, pkg := range packages {
		database, err := encodeDatabase([]indexEntry{pkg}, time.Time{}, false)
		if err == nil {
			err = repoindex.ReadPacman(bytes.NewReader(database), func(e repoindex.Entry) error {
				entries[i] = e
				return nil
			})
		}
		if err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// field returns the first line of a field in an entry.
func field(text, name string) string {
	_, rest, _ := strings.Cut("\n"+text, "\n%"+name+"%\n")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// directory returns the name of a package's directory in a database.
func (p indexEntry) directory() string { return p.name + "-" + p.version + "/" }

func (p pacman) read(dir string) (packages []indexEntry, date, until time.Time, err error) {
	contents, err := readContents(filepath.Join(dir, p.name+".files"))
	if err != nil {
		return nil, date, until, fmt.Errorf("%s.files: %w", p.name, err)
	}
	database, err := os.Open(filepath.Join(dir, p.indexName()))
	if err != nil {
		return nil, date, until, err
	}
	defer database.Close()
	packages, date, err = readDatabase(database)
	if err != nil {
		return nil, date, until, fmt.Errorf("%s: %w", p.indexName(), err)
	}
	for i, pkg := range packages {
		packages[i].contents = contents[pkg.directory()+"files"]
	}
	return packages, date, until, nil
}

// readSigned parses content, which may be a database or a files database. It ignores the
// lists of files; [pacman.write] reads them from the packages again.
func (p pacman) readSigned(content []byte, _ OpenList) (indexContent, error) {
	unpacked, err := repoindex.UnpackDatabase(bytes.NewReader(content))
	if err != nil {
		return indexContent{}, err
	}
	packages, date, err := readDatabase(unpacked)
	return indexContent{packages: packages, date: date}, err
}

// readDatabase returns the packages of an unpacked database without their lists of files.
// The date of a database is the modification time of its last member.
func readDatabase(database io.Reader) (packages []indexEntry, date time.Time, err error) {
	err = eachMember(database, func(h *tar.Header, member io.Reader) error {
		date = h.ModTime.UTC()
		if h.Typeflag != tar.TypeReg || strings.HasSuffix(h.Name, "/files") {
			return nil
		}
		if !strings.HasSuffix(h.Name, "/desc") {
			return fmt.Errorf("%w: it has the member %.200q", ErrOtherTool, h.Name)
		}
		data, err := io.ReadAll(member)
		text := string(data)
		packages = append(packages, indexEntry{name: field(text, "NAME"), version: field(text, "VERSION"), file: field(text, "FILENAME"), size: field(text, "CSIZE"), text: text})
		return err
	})
	return packages, date, err
}

func eachMember(archive io.Reader, each func(*tar.Header, io.Reader) error) error {
	for members := tar.NewReader(archive); ; {
		h, err := members.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = each(h, members)
		}
		if err != nil {
			return err
		}
	}
}

// write writes the database as an uncompressed archive, and the much larger files database
// compressed with gzip. It fills in the missing contents of the elements of packages, by
// reading the package files at the paths that find returns.
func (p pacman) write(dir string, packages []indexEntry, _ deb822.Paragraph, date, _ time.Time, find func(string) string) error {
	for i, pkg := range packages {
		if pkg.contents != "" {
			continue
		}
		var err error
		if packages[i].contents, err = contentsOf(find(pkg.file)); err != nil {
			return fmt.Errorf("listing the files in %s: %w", pkg.file, err)
		}
	}
	database, err := encodeDatabase(packages, date, false)
	if err != nil {
		return err
	}
	files, err := encodeDatabase(packages, date, true)
	if err == nil {
		files, err = gzipped(files)
	}
	if err != nil {
		return err
	}
	return durable.ReplaceAll(webfile.File(filepath.Join(dir, p.name+".files"), files), webfile.File(filepath.Join(dir, p.indexName()), database))
}

// encodeDatabase returns an uncompressed pacman database, or a files database if withFiles
// is set.
//
// The members get date as their modification time, which makes each database unique. The
// signer does not sign the same bytes twice, so a repository could otherwise never return
// to an earlier set of packages.
func encodeDatabase(packages []indexEntry, date time.Time, withFiles bool) ([]byte, error) {
	const directoryMode, fileMode = 0o755, 0o644
	var database bytes.Buffer
	members := tar.NewWriter(&database)
	var err error
	add := func(kind byte, mode int64, name, text string) {
		if err == nil { // the format is ustar, with a PAX header for a name that is too long for it
			err = members.WriteHeader(&tar.Header{
				Typeflag: kind, Name: name, Mode: mode, Size: int64(len(text)), ModTime: date, Uname: "root", Gname: "root",
			})
		}
		if err == nil {
			_, err = io.WriteString(members, text)
		}
	}
	for _, pkg := range packages {
		add(tar.TypeDir, directoryMode, pkg.directory(), "")
		add(tar.TypeReg, fileMode, pkg.directory()+"desc", pkg.text)
		if withFiles {
			add(tar.TypeReg, fileMode, pkg.directory()+"files", pkg.contents)
		}
	}
	if len(packages) == 0 { // some member must carry the date, and pacman ignores directories
		add(tar.TypeDir, directoryMode, "empty/", "")
	}
	if err == nil {
		err = members.Close()
	}
	return database.Bytes(), err
}

const contentsHeader = "%FILES%\n"

// contentsOf returns the files database entry for the package at the path file, as repo-add
// writes it. It omits metadata such as .PKGINFO, and names that have control characters or
// look like a field name.
//
// If the package's file was deleted, the entry lists no files, so that other packages can
// still be published.
func contentsOf(file string) (string, error) {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return contentsHeader, nil
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	unpacked, err := repoindex.UnpackDatabase(f) // packages have the same compressions
	if err != nil {
		return "", err
	}
	var lines []string
	err = eachMember(unpacked, func(h *tar.Header, _ io.Reader) error {
		if name := h.Name; name != "" && name[0] != '.' && !looksLikeFieldName(name) && !strings.ContainsFunc(name, unicode.IsControl) {
			lines = append(lines, name+"\n")
		}
		return nil
	})
	slices.Sort(lines)
	return contentsHeader + strings.Join(slices.Compact(lines), ""), err
}

// readContents returns the members of the files database at the path database, keyed by
// name. A missing database is not an error, because earlier versions did not write it.
func readContents(database string) (map[string]string, error) {
	f, err := os.Open(database)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	unpacked, err := decompress.Gzip(f)
	if err != nil {
		return nil, err
	}
	members := map[string]string{}
	return members, eachMember(unpacked, func(h *tar.Header, member io.Reader) error {
		text, err := io.ReadAll(member)
		members[h.Name] = string(text)
		return err
	})
}
