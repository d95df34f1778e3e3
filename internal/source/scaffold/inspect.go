package scaffold

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/format/decompress"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/source/project"
)

// Limits on the inspection of one archive.
const (
	maxInspected        = 1 << 30 // bytes, unpacked
	maxInspectedMembers = 1 << 18
)

// unversioned matches the versions that tools write if they find no version, or a modified
// checkout.
var unversioned = regexp.MustCompile(`UNKNOWN|[-.+]dirty\b|0\.0\.0-(development|semantic)`)

// Inspect returns the problems that it finds in the built file name. version is empty if
// the commit has no tag. If the file cannot be read as a tarball, only its name is checked.
func Inspect(built fs.FS, name, version string) []Finding {
	switch {
	case version != "" && unversioned.MatchString(name) && !unversioned.MatchString(version):
		return []Finding{versionMismatch(name, unversioned.FindString(name), version)}
	case path.Ext(name) == ".whl":
		return inspectWheel(name)
	}
	c, err := readContents(built, name)
	if err != nil {
		return nil
	}
	return c.check(name, version)
}

// contents describes a tarball. files has its members other than directories, by their
// paths below the first path element, top. The values are the text of metadata files such
// as package.json, and are empty for other members.
type contents struct {
	top   string
	files map[string]string
	// emptyMember names an empty member that is usually generated from the Git history,
	// such as ChangeLog.
	emptyMember string
}

var unpackers = map[string]func(io.Reader) (io.Reader, error){
	".gz": decompress.Gzip, ".tgz": decompress.Gzip, ".crate": decompress.Gzip,
	".bz2": decompress.Bzip2, ".xz": decompress.Files.XZ, ".zst": decompress.Files.Zstd,
}

// walkTarball calls visit for each member of the compressed tarball name, until visit
// returns an error. It returns [errors.ErrUnsupported] for an unknown file extension or too
// many members.
func walkTarball(built fs.FS, name string, visit func(*tar.Header, io.Reader) error) error {
	unpack := unpackers[path.Ext(name)]
	if unpack == nil {
		return errors.ErrUnsupported
	}
	f, err := built.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	plain, err := unpack(bufio.NewReader(f))
	if err != nil {
		return err
	}
	members := tar.NewReader(decompress.Limit(plain, maxInspected))
	for range maxInspectedMembers {
		header, err := members.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := visit(header, members); err != nil {
			return err
		}
	}
	return errors.ErrUnsupported
}

func readContents(built fs.FS, name string) (*contents, error) {
	c := &contents{files: map[string]string{}}
	return c, walkTarball(built, name, func(header *tar.Header, content io.Reader) (err error) {
		var file string
		var text []byte
		c.top, file, _ = strings.Cut(path.Clean(header.Name), "/")
		if slices.Contains([]string{"package.json", "configure", "Cargo.toml", "PKG-INFO"}, file) {
			text, err = io.ReadAll(io.LimitReader(content, MaxFile))
		}
		if (file == "ChangeLog" || file == "AUTHORS") && header.Typeflag == tar.TypeReg && header.Size == 0 {
			c.emptyMember = file
		}
		if header.Typeflag != tar.TypeDir {
			c.files[file] = string(text)
		}
		return err
	})
}

func (c *contents) has(file string) bool {
	_, ok := c.files[file]
	return ok
}

var configureVersion = regexp.MustCompile(`(?m)^PACKAGE_VERSION='(.*)'$`)

func (c *contents) check(name, version string) []Finding {
	var found []Finding
	statedVersion := group(configureVersion, c.files["configure"])
	// npm pack puts all files into the directory "package".
	if p, err := parseNPM(c.files["package.json"]); err == nil && c.top == "package" {
		statedVersion = p.Version
		found = c.checkNPM(name, p)
	}
	if manifest := new(crate); path.Ext(name) == ".crate" && project.ParseTOML([]byte(c.files["Cargo.toml"]), manifest) == nil {
		_, statedVersion = manifest.identity()
	}
	found = append(found, inspectSdist(name, c.files["PKG-INFO"])...)
	if c.emptyMember != "" {
		found = append(found, Finding{
			Text:     name + " has an empty " + c.emptyMember,
			Advice:   "if a tool writes it from Git, read the output of build --verbose: the build has earlier commits, but not their files",
			Harmless: true, // many projects commit an empty one for Automake
		})
	}
	if version != "" && statedVersion != "" && !pkgname.SamePythonVersion(statedVersion, version) {
		found = append(found, versionMismatch(name, statedVersion, version))
	}
	return found
}

func (c *contents) checkNPM(name string, p *npmPackage) []Finding {
	var found []Finding
	entries := p.entryPoints()
	if at := slices.IndexFunc(entries, func(file string) bool { return !resolves(file, c.has) }); at >= 0 {
		found = append(found, Finding{
			Text:   fmt.Sprintf("%s lacks %.100q, which its package.json names", name, entries[at]),
			Advice: "have the command build that file before npm pack, and check files in package.json",
		})
	}
	if dependency := p.localDependency(); dependency != "" {
		found = append(found, Finding{
			Text:   fmt.Sprintf("%s has a dependency on %.60q, which nobody can install", name, dependency),
			Advice: "have the command replace it by a version, with npm pkg set",
		})
	}
	if p.isPrivate() {
		found = append(found, Finding{Text: name + " is marked private, so npm refuses to publish it", Advice: "pack another directory, or remove private from package.json"})
	}
	return found
}
