package packaging

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/internal/format/decompress"
)

// maxPackage limits the unpacked size of a pacman package, in bytes. It equals the limit
// for all artifacts of a build together.
const maxPackage = 64 << 30

// readPacman parses the .PKGINFO of a zstd-compressed pacman package. It reads the whole
// archive to reject a second .PKGINFO, which could replace the first.
func readPacman(r io.ReaderAt, size int64) (Description, deb822.Paragraph, error) {
	z, err := decompress.Files.Zstd(io.NewSectionReader(r, 0, size))
	if err != nil {
		return Description{}, nil, err
	}
	var info []byte
	err = eachMember(z, maxPackage, func(h *tar.Header, content io.Reader) error {
		// pacman reads only the exact name, but repo-add also takes ./.PKGINFO.
		if path.Clean("/"+h.Name) != "/.PKGINFO" {
			return nil
		}
		if info != nil || h.Name != ".PKGINFO" || h.Typeflag != tar.TypeReg {
			return errors.New("it has two files .PKGINFO, or one that is not a regular file with exactly that name")
		}
		var err error
		info, err = readDescription(content)
		return err
	})
	if err != nil {
		return Description{}, nil, err
	}
	return parsePackageInfo(string(info))
}

// parsePackageInfo parses a .PKGINFO file, a pacman package's metadata, whose lines have
// the form "name = value". It returns the package's description, and every line as a field.
// The type for Debian's control fields serves here as a plain list of names and values.
func parsePackageInfo(info string) (Description, deb822.Paragraph, error) {
	d := Description{Kind: Pacman}
	var all deb822.Paragraph
	fields := map[string]*string{"pkgname": &d.Name, "pkgver": &d.Version, "arch": &d.Architecture, "pkgbase": &d.Source}
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(line, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		all = append(all, deb822.Field{Name: name, Value: value})
		field, ok := fields[name]
		if !ok {
			continue
		}
		if *field != "" {
			return Description{}, nil, fmt.Errorf(".PKGINFO: %s is given twice", name)
		}
		*field = value
	}
	if d.Source == "" {
		d.Source = d.Name
	}
	d.SourceVersion = d.Version
	if d.Architecture == "" {
		return Description{}, nil, errors.New(".PKGINFO: it has no architecture")
	}
	return d, all, nil
}

// maxHeadMembers limits how many archive members are searched for the metadata files that
// precede a pacman package's installed files. Five such files are usual.
const maxHeadMembers = 16

// PacmanHead holds the metadata at the start of a pacman package, before the installed
// files.
type PacmanHead struct {
	Description

	BuildInfo []byte // the file .BUILDINFO, for [ParseBuildInfo]; nil if there is none
}

// compressionByMagic maps the first bytes of a compressed package to the file extension of
// its compression format.
var compressionByMagic = map[string]string{"\x1f\x8b": ".gz", "\xfd7zXZ\x00": ".xz", "\x28\xb5\x2f\xfd": ".zst"}

// OpenPacman returns a tar reader for a pacman package that is compressed with gzip, xz or
// zstd.
func OpenPacman(r io.Reader) (*tar.Reader, error) {
	buffered := bufio.NewReader(r)
	// If no magic matches, unpack rejects "none" as an unknown method.
	method := "none"
	for magic, extension := range compressionByMagic {
		if b, _ := buffered.Peek(len(magic)); string(b) == magic {
			method = extension
		}
	}
	unpacked, err := unpack(buffered, method)
	if err != nil {
		return nil, fmt.Errorf("unpacking the pacman package: %w", err)
	}
	return tar.NewReader(io.LimitReader(unpacked, maxPackage)), nil
}

// ReadPacmanHead reads the metadata at the start of a pacman package. Use it only for
// packages with a trusted signature. For untrusted packages use [Read], which also rejects
// a later archive member that could replace .PKGINFO.
func ReadPacmanHead(r io.Reader) (PacmanHead, error) {
	archive, err := OpenPacman(r)
	if err != nil {
		return PacmanHead{}, err
	}
	head, err := readPacmanHead(archive)
	if err != nil {
		return PacmanHead{}, fmt.Errorf("reading the metadata of the pacman package: %w", err)
	}
	return head, nil
}

func readPacmanHead(archive *tar.Reader) (PacmanHead, error) {
	var head PacmanHead
	var info []byte
	for range maxHeadMembers {
		h, err := archive.Next()
		// The metadata files have names that begin with a dot, so any other name ends the
		// head.
		if errors.Is(err, io.EOF) || err == nil && !strings.HasPrefix(h.Name, ".") {
			break
		}
		if err != nil {
			return head, err
		}
		file := map[string]*[]byte{".PKGINFO": &info, ".BUILDINFO": &head.BuildInfo}[h.Name]
		if file == nil {
			continue
		}
		if *file != nil || h.Typeflag != tar.TypeReg {
			return head, fmt.Errorf("it has two files %s, or one that is not a regular file", h.Name)
		}
		if *file, err = readDescription(archive); err != nil {
			return head, err
		}
	}
	if info == nil {
		return head, errors.New("there is no .PKGINFO before its other files")
	}
	var err error
	if head.Description, _, err = parsePackageInfo(string(info)); err != nil {
		return head, err
	}
	return head, head.checkComplete()
}

// BuildInfo is the content of the file .BUILDINFO, which describes the build of a pacman
// package.
type BuildInfo struct {
	Name         string
	Base         string // names the PKGBUILD, which can make several packages
	Version      string // with epoch and release, such as 1:2.3-4
	Architecture string
	// PKGBUILD is the SHA-256 of the build script of that name.
	PKGBUILD    attest.Digest
	Packager    string
	Date        time.Time // SOURCE_DATE_EPOCH
	BuildDir    string    // where the source was unpacked and built
	StartDir    string    // where the PKGBUILD was; empty in format 1
	Tool        string    // the tool that ran makepkg, such as devtools; empty in format 1
	ToolVersion string
	BuildEnv    []string // as in makepkg.conf
	Options     []string // as in makepkg.conf
	Installed   []InstalledPackage
}

// InstalledPackage is a package that was installed during a build.
type InstalledPackage struct{ Name, Version, Architecture string }

// String returns NAME-VERSION-ARCHITECTURE, the beginning of the package's file name.
func (p InstalledPackage) String() string { return p.Name + "-" + p.Version + "-" + p.Architecture }

// Limits of a .BUILDINFO file.
const (
	// MaxBuildInfo is its size limit in bytes. A list of 1,500 packages takes 60 KB.
	MaxBuildInfo     = 1 << 20
	maxBuildInfoLine = 4096 // bytes
	maxInstalled     = 4096
	maxOptions       = 64
)

const (
	nameText    = `[A-Za-z0-9][A-Za-z0-9@._+-]*`
	versionText = `(?:[0-9]+:)?[A-Za-z0-9._+~]+-[0-9]+(?:\.[0-9]+)?`
	archText    = `[a-z0-9_]+`
)

var (
	buildInfoFormat  = regexp.MustCompile(`\A[12]\z`)
	buildInfoDate    = regexp.MustCompile(`\A(?:0|[1-9][0-9]{0,11})\z`)
	pacmanName       = regexp.MustCompile(`\A` + nameText + `\z`)
	pacmanVersion    = regexp.MustCompile(`\A` + versionText + `\z`)
	pacmanArch       = regexp.MustCompile(`\A` + archText + `\z`)
	installedPackage = regexp.MustCompile(`\A(` + nameText + `)-(` + versionText + `)-(` + archText + `)\z`)
	makepkgOption    = regexp.MustCompile(`\A!?[a-z0-9_-]+\z`)
	absolutePath     = regexp.MustCompile(`\A(?:/[A-Za-z0-9@._+~-]+)+\z`)
	anyText          = regexp.MustCompile(``)
)

// ParseBuildInfo reads a .BUILDINFO file of format 1 or 2 (BUILDINFO(5)). It refuses unknown
// fields: a build that ignores them could give other bytes.
func ParseBuildInfo(text []byte) (BuildInfo, error) {
	fields, err := splitBuildInfo(text)
	if err != nil {
		return BuildInfo{}, fmt.Errorf("reading .BUILDINFO: %w", err)
	}
	b := fields.read()
	if fields.err != nil {
		return BuildInfo{}, fmt.Errorf("reading .BUILDINFO: %w", fields.err)
	}
	return b, nil
}

// buildInfoFields holds the values of a .BUILDINFO file by field name. Reading a field
// deletes it, so that any remaining fields are unknown.
type buildInfoFields struct {
	values map[string][]string
	err    error // the first error
}

func splitBuildInfo(text []byte) (*buildInfoFields, error) {
	if len(text) > MaxBuildInfo {
		return nil, fmt.Errorf("%d bytes, at most %d allowed", len(text), MaxBuildInfo)
	}
	f := &buildInfoFields{values: map[string][]string{}}
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		line = strings.TrimSuffix(line, "\n")
		name, value, ok := strings.Cut(line, " = ")
		if !ok || len(line) > maxBuildInfoLine || !utf8.ValidString(line) || strings.ContainsFunc(line, unicode.IsControl) {
			return nil, fmt.Errorf("line %d is not of the form name = value", number)
		}
		f.values[name] = append(f.values[name], value)
	}
	return f, nil
}

func (f *buildInfoFields) fail(format string, args ...any) {
	if f.err == nil {
		f.err = fmt.Errorf(format, args...)
	}
}

func (f *buildInfoFields) read() BuildInfo {
	var b BuildInfo
	format := f.single("format", buildInfoFormat)
	b.Name, b.Base = f.single("pkgname", pacmanName), f.single("pkgbase", pacmanName)
	b.Version, b.Architecture = f.single("pkgver", pacmanVersion), f.single("pkgarch", pacmanArch)
	b.Packager, b.BuildDir = f.single("packager", anyText), f.directory("builddir")
	if format == "2" {
		b.StartDir = f.directory("startdir")
		b.Tool = f.single("buildtool", anyText)
		b.ToolVersion = f.single("buildtoolver", anyText)
	}
	if err := b.PKGBUILD.UnmarshalText([]byte(f.single("pkgbuild_sha256sum", anyText))); err != nil {
		f.fail("pkgbuild_sha256sum: %w", err)
	}
	seconds, err := strconv.ParseInt(f.single("builddate", buildInfoDate), 10, 64)
	if err != nil {
		f.fail("builddate: %w", err)
	}
	b.Date = time.Unix(seconds, 0).UTC()
	b.BuildEnv, b.Options = f.options("buildenv"), f.options("options")
	b.Installed = f.installed()
	for name := range f.values {
		f.fail("field %.40q is not in format %s", name, format)
	}
	return b
}

// single returns the value of a field that must occur exactly once and match form.
func (f *buildInfoFields) single(name string, form *regexp.Regexp) string {
	all := f.values[name]
	delete(f.values, name)
	switch {
	case len(all) != 1:
		f.fail("%s is given %d times instead of once", name, len(all))
		return ""
	case !form.MatchString(all[0]):
		f.fail("%s is %.80q, which does not match %s", name, all[0], form)
	}
	return all[0]
}

func (f *buildInfoFields) directory(name string) string {
	dir := f.single(name, absolutePath)
	if path.Clean(dir) != dir {
		f.fail("%s is %.80q, which is not a plain path", name, dir)
	}
	return dir
}

func (f *buildInfoFields) options(name string) []string {
	all := f.values[name]
	delete(f.values, name)
	if len(all) > maxOptions {
		f.fail("%d values of %s, at most %d allowed", len(all), name, maxOptions)
	}
	for _, o := range all {
		if !makepkgOption.MatchString(o) {
			f.fail("%s has the value %.80q, which does not match %s", name, o, makepkgOption)
		}
	}
	return all
}

func (f *buildInfoFields) installed() []InstalledPackage {
	all := f.values["installed"]
	delete(f.values, "installed")
	if len(all) > maxInstalled {
		f.fail("%d installed packages, at most %d allowed", len(all), maxInstalled)
		return nil
	}
	var packages []InstalledPackage
	seen := map[string]bool{}
	for _, name := range all {
		m := installedPackage.FindStringSubmatch(name)
		if m == nil {
			f.fail("installed package %.80q is not of the form name-version-release-architecture", name)
			return nil
		}
		if seen[m[1]] {
			f.fail("package %s is listed as installed twice", m[1])
		}
		seen[m[1]] = true
		packages = append(packages, InstalledPackage{Name: m[1], Version: m[2], Architecture: m[3]})
	}
	return packages
}
