package roots

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// Paths inside the sandbox during an installation. The package cache is mounted at
// packagesPath. dpkg's database at dpkgPath is in memory, and the root directory's own
// /var/lib/dpkg is mounted at dpkgDisk.
const (
	packagesPath = "/run/packages"
	dpkgPath     = "/var/lib/dpkg"
	dpkgDisk     = "/run/dpkg"
)

// mergeUsr moves the unpacked files of /bin, /lib and /sbin below /usr, as debootstrap does.
const mergeUsr = `for dir in bin lib lib32 lib64 libo32 libx32 sbin; do
	if [ -h $dir ] || [ ! -d $dir ]; then continue; fi
	mkdir -p usr/$dir
	cp -a --link --remove-destination $dir/. usr/$dir
	rm -r $dir
	ln -s usr/$dir $dir
done
`

// keepUnmerged writes the file that makes the package usr-is-merged accept an unmerged
// /usr, as on Debian 12's builders.
const keepUnmerged = `mkdir -p etc
echo 'this system will not be supported in the future' >etc/unsupported-skip-usrmerge-conversion
`

// startDebian makes root the owner of the unpacked files, and writes the host name.
// Packages are installed in stages. This script runs before installDebianPackages in the
// first stage, which starts from an empty directory.
const startDebian = `set -e
find / -xdev \( -path /dev -o -path /proc -o -path /run -o -path /tmp \) -prune -o -exec chown -h 0:0 {} +
chown -hR 0:0 /run/dpkg
echo build >/etc/hostname
printf '127.0.0.1 localhost build\n::1 localhost\n' >/etc/hosts
`

// installDebianPackages runs dpkg to unpack all packages and configure them in dependency
// order. As with sbuild, services are not started and manual pages are not indexed. dpkg
// writes its database after each small step, which would take most of the time, so the
// database is in memory during the installation and is copied back at the end.
const installDebianPackages = `set -e
cp -a /run/dpkg/. /var/lib/dpkg/
: >>/var/lib/dpkg/status
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
printf 'Name: man-db/auto-update\nTemplate: man-db/auto-update\nValue: false\nOwners: man-db\n' >/run/answers
DEBCONF_DB_OVERRIDE='File{/run/answers}' dpkg --install --force-depends --force-unsafe-io "$@"
broken=$(dpkg --audit)
if [ -n "$broken" ]; then printf '%s\n' "$broken"; exit 1; fi
rm -f /usr/sbin/policy-rc.d /var/lib/dpkg/*-old /var/cache/debconf/*-old /var/log/dpkg.log /var/log/alternatives.log
find /run/dpkg -mindepth 1 -delete
cp -a /var/lib/dpkg/. /run/dpkg/
`

// debianInstaller installs Debian packages. In packageLine, the capturing group matches
// dpkg's error messages; see [packageLinePattern].
var debianInstaller = installer{
	relations:   debianRelations,
	bases:       debianBases,
	install:     installDebian,
	open:        func(f *io.SectionReader) (*tar.Reader, error) { return packaging.OpenDeb(f, f.Size()) },
	packageLine: packageLinePattern(`(dpkg: error processing (?:package |archive ` + packagesPath + `/))|Setting up `),
}

// debianBases returns the package names for three bases. A base is the cached root
// directory after one stage, which different package lists can share. The bases add, in
// this order:
//
//  1. the essential packages, and the packages that [usrLayout] looks at;
//  2. the packages that every package build needs;
//  3. the packages that nearly every build needs.
func debianBases(_ buildenv.List, essential []string) ([][]string, error) {
	if essential == nil {
		return nil, fmt.Errorf("%w: no package is marked as essential; the list lacks the base system", ErrInstall)
	}
	return [][]string{append(essential, "usrmerge", "usr-is-merged"), {"build-essential", "fakeroot"}, {"debhelper"}}, nil
}

// usrLayout returns the script that gives the first stage the same /usr as on Debian's
// builders.
//
// The builders of Debian 12 have the package usr-is-merged, and yet no merged /usr. Version
// 38 of that package no longer allows this. If packages has neither usrmerge nor
// usr-is-merged, the script is empty: before Debian 12 nothing is merged, and since Debian
// 13 base-files contains the symlinks.
func usrLayout(packages []buildenv.Package) (script string) {
	for _, p := range packages {
		switch {
		case p.Name == "usrmerge", p.Name == "usr-is-merged" && packaging.CompareVersions(p.Version, "38~") >= 0:
			return mergeUsr
		case p.Name == "usr-is-merged":
			script = keepUnmerged
		}
	}
	return script
}

// installDebian installs the packages of one stage with the root directory's own dpkg. In
// the first stage there is no dpkg yet, so it first unpacks them with the host's tar.
func installDebian(ctx context.Context, s *step) error {
	script := installDebianPackages
	if s.first {
		if err := s.unpack(ctx, copyData, usrLayout(s.packages)); err != nil {
			return err
		}
		script = startDebian + script
	}
	return s.run(ctx, "installing the packages", sandbox.Spec{
		Command: append([]string{"/bin/sh", "-c", script, "sh"}, s.files()...), Root: s.dir, Install: true,
		Mounts: []sandbox.Mount{
			{Host: s.store.files.dir, Inside: packagesPath}, {Host: filepath.Join(s.dir, dpkgPath), Inside: dpkgDisk, Writable: true},
		},
		// This also makes the sandbox refuse a symlink at dpkgPath, which the mount above
		// would follow.
		InMemory: []string{dpkgPath},
		Env:      map[string]string{"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "DEBIAN_FRONTEND": "noninteractive", "DEBCONF_NONINTERACTIVE_SEEN": "true"},
	})
}

// copyData copies the data archive of a .deb file, which holds the package's files.
func copyData(to io.Writer, from *io.SectionReader) error {
	data, name, err := packaging.DebData(from, from.Size())
	if err != nil {
		return fmt.Errorf("%w: %w", attest.ErrMalformed, err)
	}
	if strings.HasSuffix(name, ".zst") { // Ubuntu uses zstd, which the host's tar runs as a separate program.
		if _, err := os.Stat("/usr/bin/zstd"); err != nil {
			return &MachineError{sandbox.Fault{Cause: attest.CauseConfiguration, Remedy: "install the package zstd"}, err}
		}
	}
	_, err = io.Copy(to, data)
	return err
}

// debianRelations reads the dependencies and provided names of p from its control fields,
// and counts its installed size toward the root directory's limit. It fails if the file's
// name, version or architecture differs from p.
func debianRelations(i *installation, p buildenv.Package) (relations, error) {
	f, err := i.store.files.open(p.File)
	if err != nil {
		return relations{}, err
	}
	defer f.Close()
	info, fields, err := packaging.ReadFields(f, p.Size, packaging.Deb)
	if err != nil {
		return relations{}, fmt.Errorf("%w: %w", attest.ErrMalformed, err)
	}
	if info.Name != p.Name || info.Version != p.Version || info.Architecture != p.Architecture {
		return relations{}, fmt.Errorf("%w: the file says %s %s %s", attest.ErrMalformed, info.Name, info.Version, info.Architecture)
	}
	kibibytes, _ := strconv.ParseUint(fields.Get("Installed-Size"), 10, 32) // the field is optional
	return relations{
		needs: dependencyNames(fields.Get("Pre-Depends") + "," + fields.Get("Depends")), provides: dependencyNames(fields.Get("Provides")),
		essential: fields.Get("Essential") == "yes", required: fields.Get("Priority") == "required",
	}, i.reserve(int64(kibibytes) << 10)
}

// dependencyNames returns the package names in a Debian dependency field, including all
// alternatives.
func dependencyNames(dependencies string) (names []string) {
	for d := range strings.FieldsFuncSeq(dependencies, func(r rune) bool { return r == ',' || r == '|' }) {
		if words := strings.FieldsFunc(d, func(r rune) bool { return r <= ' ' || r == ':' || r == '(' }); len(words) > 0 {
			names = append(names, words[0])
		}
	}
	return names
}
