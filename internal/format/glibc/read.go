package glibc

import (
	"archive/tar"
	"bufio"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/decompress"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// Limits of one archive.
const (
	maxMembers  = 1 << 18
	maxUnpacked = 4 << 30 // bytes of a tarball
)

// Read returns the system libraries that the programs in files require. The files are in
// dir. It reads ELF files, also inside debs and in the program directories of tarballs. For
// an rpm it reads only the dependencies that the package declares, which rpmbuild computes
// from such files.
//
// Unpacking is slow, and the programs of a Go release are large and static. So a first pass
// stops at the first ELF file of each archive. A second pass reads the rest only if the
// first has found a file that uses glibc or musl, or a deb that depends on glibc.
func Read(dir string, files attest.Artifacts) (Needs, error) {
	first := reader{collector: newCollector(), firstOnly: true}
	if err := first.readFiles(dir, files); err != nil {
		return Needs{}, err
	}
	if first.glibc == "" && first.depends == "" && !first.musl {
		return Needs{}, nil
	}
	all := reader{collector: newCollector()}
	if err := all.readFiles(dir, files); err != nil {
		return Needs{}, err
	}
	return all.needs(), nil
}

type reader struct {
	*collector

	firstOnly bool // stop at the first ELF file of an archive
}

func (r reader) readFiles(dir string, files attest.Artifacts) error {
	for _, file := range files {
		if err := r.readFile(filepath.Join(dir, file.Name), file); err != nil {
			return fmt.Errorf("%s: %w", file.Name, err)
		}
	}
	return nil
}

func (r reader) readFile(name string, file attest.Artifact) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	switch file.Kind {
	case packaging.Deb:
		return r.readDeb(f, file.Size)
	case packaging.RPM:
		return r.readRPM(f)
	case packaging.Executable, packaging.File:
		return r.readPlain(file.Name, f)
	}
	return nil
}

// libcDependency matches the oldest version of glibc in the field Depends.
var libcDependency = regexp.MustCompile(`(?:\A|,)\s*libc6(?:\.1)?(?::\w+)?\s*\(\s*(?:>=|>>|=)\s*(\d{1,3}\.\d{1,3})`)

func (r reader) readDeb(f io.ReaderAt, size int64) error {
	_, fields, err := packaging.ReadFields(f, size, packaging.Deb)
	if err != nil {
		return err
	}
	for _, match := range libcDependency.FindAllStringSubmatch(fields.Get("Pre-Depends")+","+fields.Get("Depends"), -1) {
		if newer(match[1], r.depends) {
			r.depends = match[1]
		}
	}
	members, err := packaging.OpenDeb(f, size)
	if err != nil {
		return err
	}
	return r.readTar(members, func(string) bool { return true })
}

// rpmLibrary matches a dependency such as libc.so.6(GLIBC_2.34)(64bit), libz.so.1()(64bit) or libz.so.1.
var rpmLibrary = regexp.MustCompile(`\A([^/()\s]+\.so[^/()\s]*)(?:\(([^()]*)\))?(?:\(64bit\))?\z`)

func (r reader) readRPM(f io.Reader) error {
	p, err := rpmfile.Describe(f)
	if err != nil {
		return err
	}
	for _, provided := range rpmLibraries(p, "provides") {
		if err := r.add(linkage{soname: provided.library}); err != nil {
			return err
		}
	}
	return r.add(linkage{requires: rpmLibraries(p, "requires")})
}

// rpmLibraries returns the shared libraries among the relations of one kind.
func rpmLibraries(p rpmindex.Package, kind string) []requirement {
	var all []requirement
	for _, relation := range p.Relations[slices.Index(rpmindex.RelationKinds[:], kind)] {
		if match := rpmLibrary.FindStringSubmatch(relation.Name); match != nil {
			all = append(all, requirement{match[1], match[2]})
		}
	}
	return all
}

// decompressors are chosen by the first bytes of a file.
var decompressors = map[string]func(io.Reader) (io.Reader, error){
	"\x1f\x8b":         decompress.Gzip,
	"BZh":              decompress.Bzip2,
	"\xfd7zXZ\x00":     decompress.Files.XZ,
	"\x28\xb5\x2f\xfd": decompress.Files.Zstd,
}

// readPlain reads an ELF file or a tarball, either of which may be compressed. It ignores other files.
func (r reader) readPlain(name string, f io.Reader) error {
	const tarMagicOffset = 257
	content := bufio.NewReader(f)
	for magic, open := range decompressors {
		if hasMagic(content, 0, magic) {
			plain, err := open(content)
			if err != nil {
				return err
			}
			content = bufio.NewReader(decompress.Limit(plain, maxUnpacked))
			break
		}
	}
	if hasMagic(content, tarMagicOffset, "ustar") {
		return r.readTar(tar.NewReader(content), isInstalled)
	}
	_, err := r.readELF(name, content)
	return err
}

// hasMagic reports whether r has magic at offset. It consumes nothing.
func hasMagic(r *bufio.Reader, offset int, magic string) bool {
	start, _ := r.Peek(offset + len(magic))
	return len(start) > offset && string(start[offset:]) == magic
}

// installDirs are the directories of a tarball that hold programs and libraries.
var installDirs = []string{"bin", "sbin", "lib", "lib64", "libexec", "usr", "local", "opt"}

// isInstalled reports whether a member of a tarball is in a place for programs: at most one
// directory deep, or below one of installDirs on the first two levels. In other places,
// source tarballs have ELF files as test data.
func isInstalled(name string) bool {
	parts := strings.SplitN(path.Clean(name), "/", 3)
	return len(parts) < 3 || slices.Contains(installDirs, parts[0]) || slices.Contains(installDirs, parts[1])
}

// readTar reads the ELF files among the members for whose names include returns true.
func (r reader) readTar(members *tar.Reader, include func(name string) bool) error {
	content := bufio.NewReader(members)
	for range maxMembers + 1 {
		header, err := members.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if !include(header.Name) {
			continue
		}
		content.Reset(members)
		found, err := r.readELF(header.Name, content)
		if err != nil {
			return fmt.Errorf("%.200q: %w", header.Name, err)
		}
		if found && r.firstOnly {
			return nil
		}
	}
	return fmt.Errorf("it has more than %d members", maxMembers)
}

// readELF adds the needs of content, and reports whether it is an ELF file. It skips separate
// debugging information, whose headers describe segments that the file lacks.
func (r reader) readELF(name string, content *bufio.Reader) (bool, error) {
	magic, err := content.Peek(len(elf.ELFMAG))
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	if string(magic) != elf.ELFMAG || path.Ext(name) == ".debug" {
		return false, nil
	}
	l, err := readLinkage(content)
	if err != nil {
		return true, err
	}
	return true, r.add(l)
}
