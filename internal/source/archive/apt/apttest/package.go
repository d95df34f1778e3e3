package apttest

import (
	"archive/tar"
	"bytes"
	"cmp"
	"crypto/md5" // apt wants these sums in lists of sources
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Package is a package of an archive.
type Package struct {
	Name, Version string
	Architecture  string // by default the archive's architecture
	Source        string // by default Name; a differing version follows in parentheses
	Fields        string // further lines of its description, such as "Depends: libc6\n"
	// Files are its contents by path, such as usr/share/doc/hello/copyright.
	Files     map[string][]byte
	Installer bool   // it is a .udeb for Debian's installer
	Built     []byte // if not nil, a ready-made .deb to publish instead
}

// Add makes a .deb and adds it to the next index. It returns the file's name and content.
func (a *Archive) Add(tb testing.TB, p Package) (name string, deb []byte) {
	tb.Helper()
	p.Architecture = cmp.Or(p.Architecture, Architecture)
	control := fmt.Sprintf("Package: %s\nVersion: %s\nArchitecture: %s\nMaintainer: Nobody <nobody@example.org>\nDescription: a package for tests\n", p.Name, p.Version, p.Architecture)
	if p.Source != "" {
		control += "Source: " + p.Source + "\n"
	}
	control += p.Fields
	deb = []byte("!<arch>\n")
	for _, m := range []struct {
		name string
		data []byte
	}{
		{"debian-binary", []byte("2.0\n")},
		{"control.tar.gz", packed(tb, map[string][]byte{"control": []byte(control)})},
		{"data.tar.gz", packed(tb, p.Files)},
	} {
		deb = fmt.Appendf(deb, "%-16s%-12d%-6d%-6d%-8s%-10d`\n", m.name, 0, 0, 0, "100644", len(m.data))
		deb = append(deb, m.data...)
		if len(m.data)%2 == 1 {
			deb = append(deb, '\n')
		}
	}
	if p.Built != nil {
		deb = p.Built
	}
	ending := ".deb"
	list := packages
	if p.Installer {
		ending = ".udeb"
		list = installer
	}
	_, version, found := strings.Cut(p.Version, ":")
	if !found {
		version = p.Version
	}
	name = p.Name + "_" + version + "_" + p.Architecture + ending
	file := "pool/main/" + name
	a.write(tb, filepath.Join(a.Dir, file), deb)
	a.lists[list] += fmt.Sprintf("%sFilename: %s\nSize: %d\nSHA256: %v\n\n", control, file, len(deb), attest.SHA256(deb))
	return name, deb
}

// Stock adds a minimal base system with build-essential and fakeroot.
func (a *Archive) Stock(tb testing.TB) {
	tb.Helper()
	for _, p := range []Package{
		{Name: "dash", Version: "0.5-1", Fields: "Essential: yes\nPre-Depends: libc6 (>= 2.40), awk\n"},
		{Name: "libc6", Version: "2.41-12", Fields: "Multi-Arch: same\n"},
		{Name: "mawk", Version: "1.3-1", Fields: "Provides: awk\nPriority: required\n"},
		{Name: "gawk", Version: "5.2-1", Fields: "Provides: awk\nPriority: optional\n"},
		{Name: "build-essential", Version: "12.12", Fields: "Depends: gcc, make\n"},
		{Name: "gcc", Version: "4:14.2.0-1", Fields: "Depends: libc6\n"},
		{Name: "make", Version: "4.4-1"},
		{Name: "fakeroot", Version: "1.37-1"},
	} {
		a.Add(tb, p)
	}
}

// packed returns a gzip-compressed tar archive of files.
func packed(tb testing.TB, files map[string][]byte) []byte {
	tb.Helper()
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		testkit.Check(tb, w.WriteHeader(&tar.Header{Name: "./" + name, Mode: 0o644, Size: int64(len(files[name]))}))
		_, err := w.Write(files[name])
		testkit.Check(tb, err)
	}
	testkit.Check(tb, w.Close())
	return gzipped(tb, archive.Bytes())
}

// Source is a source package of an archive.
type Source struct {
	Name, Version string
	Fields        string // further lines of its description, such as "Build-Depends: libc6\n"
	Tar           []byte // its .tar.xz; by default a file that is no real archive
}

// AddSource makes a native source package, and adds it to the next index. It returns the .dsc.
func (a *Archive) AddSource(tb testing.TB, s Source) []byte {
	tb.Helper()
	stem := s.Name + "_" + s.Version
	if s.Tar == nil {
		s.Tar = []byte("source of " + stem)
	}
	files := map[string][]byte{stem + ".tar.xz": s.Tar}
	about := fmt.Sprintf("Version: %s\nArchitecture: any all\nMaintainer: Nobody <nobody@example.org>\n%s", s.Version, s.Fields)
	dsc := []byte("Format: 3.0 (native)\nSource: " + s.Name + "\n" + about + checksums(files))
	files[stem+".dsc"] = dsc
	for name, data := range files {
		a.write(tb, filepath.Join(a.Dir, "pool/main", name), data)
	}
	a.lists[sources] += "Package: " + s.Name + "\nFormat: 3.0 (native)\nDirectory: pool/main\n" + about + checksums(files) + "\n"
	return dsc
}

func checksums(files map[string][]byte) string {
	var sha256Lines, md5Lines strings.Builder
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(&sha256Lines, " %v %d %s\n", attest.SHA256(files[name]), len(files[name]), name)
		fmt.Fprintf(&md5Lines, " %x %d %s\n", md5.Sum(files[name]), len(files[name]), name)
	}
	return "Checksums-Sha256:\n" + sha256Lines.String() + "Files:\n" + md5Lines.String()
}

// AddContents adds a line such as "usr/bin/make devel/make" to the Contents file of the
// next index.
func (a *Archive) AddContents(line string) { a.lists["main/Contents-"+Architecture] += line + "\n" }
