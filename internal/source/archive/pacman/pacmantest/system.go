package pacmantest

import (
	"archive/tar"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
)

// programs are the Debian packages that a system with makepkg needs.
var programs = []string{
	"bash", "coreutils", "dash", "diffutils", "fakeroot", "file", "findutils", "gettext-base", "git", "grep", "gzip", "libarchive-tools", "libc-bin",
	"makepkg", "mawk", "pacman-package-manager", "sed", "tar", "util-linux", "xz-utils", "zstd",
}

// skippedDependencies are dependencies that makepkg does not use for a package of text
// files.
var skippedDependencies = []string{
	"debconf", "debugedit", "dpkg", "gcc-12-base", "git-man", "gnupg", "gpg", "liberror-perl", "install-info", "patch", "perl", "perl-base", "pkgconf", "tex-common", "texinfo",
}

const dpkgInfo = "/var/lib/dpkg/info/"

// System repackages some of this machine's installed Debian packages for pacman, so that a
// root directory made from them can run pacman and makepkg. It adds a package named
// filesystem, lists the packages in the database, and returns them. If only is not empty,
// it starts from those Debian packages instead of the default list, which can be faster.
func (r *Repository) System(only ...string) []packaging.InstalledPackage {
	r.t.Helper()
	installed := map[string]deb822.Paragraph{}
	status, err := os.Open("/var/lib/dpkg/status")
	r.must(err)
	defer status.Close()
	for paragraphs := deb822.NewReader(status); ; {
		p, err := paragraphs.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		r.must(err)
		if strings.HasSuffix(p.Get("Status"), " installed") {
			installed[p.Get("Package")] = p
		}
	}
	system := []packaging.InstalledPackage{{Name: "filesystem", Version: "1-1", Architecture: "any"}}
	packages := []string{r.Pack("filesystem", "1-1", "any", filesystem()...)}
	wanted := slices.Clone(programs)
	if len(only) > 0 {
		wanted = slices.Clone(only)
	}
	seen := map[string]bool{}
	for len(wanted) > 0 {
		name := wanted[0]
		wanted = wanted[1:]
		p := installed[name]
		if seen[name] || slices.Contains(skippedDependencies, name) || p == nil {
			continue
		}
		seen[name] = true
		for relation := range strings.SplitSeq(p.Get("Pre-Depends")+","+p.Get("Depends"), ",") {
			dependency, _, _ := strings.Cut(strings.TrimSpace(relation), " ")
			dependency, _, _ = strings.Cut(dependency, ":")
			wanted = append(wanted, dependency)
		}
		version := strings.ReplaceAll(p.Get("Version"), "-", ".") + "-1"
		system = append(system, packaging.InstalledPackage{Name: name, Version: version, Architecture: "x86_64"})
		packages = append(packages, r.Pack(name, version, "x86_64", r.installedFiles(name, p.Get("Architecture"))...))
	}
	r.List(packages...)
	return system
}

// filesystem returns the base files that Debian creates in maintainer scripts instead of
// shipping them in a package.
func filesystem() []File {
	directory := func(name string, mode int64) File {
		return File{Header: tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: mode}}
	}
	return []File{
		Text(".INSTALL", "post_install() {\n  echo filesystem > /etc/installed-by-script\n}\n"),
		directory("etc", 0o755), directory("usr", 0o755), directory("usr/bin", 0o755), directory("usr/lib", 0o755), directory("usr/lib64", 0o755),
		directory("usr/sbin", 0o755), directory("tmp", 0o1777), directory("var", 0o755), directory("var/tmp", 0o1777),
		Link("bin", "usr/bin"), Link("lib", "usr/lib"), Link("lib64", "usr/lib64"), Link("sbin", "usr/sbin"),
		Link("usr/bin/awk", "mawk"), Link("usr/bin/fakeroot", "fakeroot-sysv"),
		Text("etc/passwd", "root:x:0:0:root:/root:/bin/sh\n"), Text("etc/group", "root:x:0:\n"),
	}
}

// installedFiles returns the files of an installed Debian package, without most of
// /usr/share. Paths in /bin, /sbin, /lib and /lib64 are moved below /usr.
func (r *Repository) installedFiles(name, architecture string) []File {
	r.t.Helper()
	list, err := os.ReadFile(dpkgInfo + name + ".list")
	if errors.Is(err, fs.ErrNotExist) {
		list, err = os.ReadFile(dpkgInfo + name + ":" + architecture + ".list")
	}
	r.must(err)
	var files []File
	seen := map[string]bool{}
	for path := range strings.Lines(string(list)) {
		path = strings.TrimSpace(path)
		info, err := os.Lstat(path)
		if errors.Is(err, fs.ErrNotExist) || strings.HasPrefix(path, "/usr/share/") && !strings.HasPrefix(path, "/usr/share/makepkg") && !strings.HasPrefix(path, "/usr/share/misc") {
			continue // documentation is often left out, and not needed
		}
		r.must(err)
		inside := strings.TrimPrefix(path, "/")
		if top, rest, _ := strings.Cut(inside, "/"); slices.Contains([]string{"bin", "lib", "lib64", "sbin"}, top) {
			inside = "usr/" + top
			if rest != "" {
				inside += "/" + rest
			} else {
				// On this machine the directory may be a symlink into /usr. Pack it as a
				// directory.
				info, err = os.Stat(path)
				r.must(err)
			}
		}
		if inside == "" || inside == "." || inside == "/." || seen[inside] {
			continue
		}
		seen[inside] = true
		target := ""
		if info.Mode()&fs.ModeSymlink != 0 {
			target, err = os.Readlink(path)
			r.must(err)
		}
		h, err := tar.FileInfoHeader(info, target)
		r.must(err)
		h.Name = filepath.ToSlash(inside)
		if info.IsDir() {
			h.Name += "/"
		}
		h.Uid = 0
		h.Gid = 0
		h.Uname = "root"
		h.Gname = "root"
		files = append(files, File{Header: *h})
		if info.Mode().IsRegular() {
			files[len(files)-1].From = path
		}
	}
	return files
}

// SystemWith is like [Repository.System], but adds the Debian packages in more to the
// default list.
func (r *Repository) SystemWith(more ...string) []packaging.InstalledPackage {
	r.t.Helper()
	return r.System(slices.Concat(programs, more)...)
}

// Directory returns the files in dir on this machine as files of a package, below the path
// inside. It is meant for a Go installation, and leaves out tests, testdata and src/cmd.
func (r *Repository) Directory(dir, inside string) []File {
	r.t.Helper()
	var files []File
	r.must(fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || strings.HasSuffix(name, "_test.go") {
			return err
		}
		if d.IsDir() && (d.Name() == "testdata" || name == "test" || name == "src/cmd") {
			return fs.SkipDir
		}
		from, to := filepath.Join(dir, name), filepath.Join(inside, name)
		info, err := d.Info()
		switch {
		case err != nil:
		case d.IsDir():
			files = append(files, File{Header: tar.Header{Typeflag: tar.TypeDir, Name: to + "/", Mode: 0o755}})
		case d.Type().IsRegular():
			files = append(files, File{Header: tar.Header{Typeflag: tar.TypeReg, Name: to, Mode: int64(info.Mode().Perm()), Size: info.Size()}, From: from})
		default:
			var target string
			target, err = os.Readlink(from)
			files = append(files, Link(to, target))
		}
		return err
	}))
	return files
}
