package roots

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// startPacman makes the user root the owner of the unpacked files, and creates pacman's
// directories. Packages are installed in stages (see [installer]). This script runs before
// installPacmanPackages in the first stage, which starts from an empty directory.
const startPacman = `set -e
find / -xdev \( -path /run -o -path /dev -o -path /proc -o -path /sys \) -prune -o -exec chown -h 0:0 {} +
mkdir -p /var/lib/pacman /var/cache/pacman/pkg
`

// installPacmanPackages lets the root directory's own pacman install the packages, which
// gives files their owners, and runs the packages' scripts. Its arguments are the
// architecture and the package files, whose signatures are verified already. It generates
// the same locales as devtools, Arch Linux's build tools.
//
// Without DisableSandboxNetwork, the pacman of CachyOS would skip scripts and hooks,
// because it may not create a network namespace for them. The sandbox has no network
// anyway. A pacman that does not know the option only prints a warning.
const installPacmanPackages = `set -e
printf '[options]\nArchitecture = %s\nSigLevel = Never\nLocalFileSigLevel = Never\nDisableSandboxNetwork\n' "$1" >/tmp/pacman.conf
shift
pacman --config /tmp/pacman.conf --upgrade --noconfirm --noprogressbar --overwrite '*' "$@"
locales=$(printf '%s.UTF-8 UTF-8\n' C en_US de_DE)
if [ -x /usr/bin/locale-gen ] && [ "$(cat /etc/locale.gen)" != "$locales" ]; then
	echo "$locales" >/etc/locale.gen
	locale-gen
fi
rm -rf /var/log/pacman.log /var/cache/pacman/pkg/*
`

// pacmanInstaller installs pacman packages. [packageLinePattern] requires a regexp group
// that matches error messages. Here that group is empty, so no line counts as an error.
var pacmanInstaller = installer{
	relations:      pacmanRelations,
	bases:          pacmanBases,
	install:        installPacman,
	open:           func(f *io.SectionReader) (*tar.Reader, error) { return packaging.OpenPacman(f) },
	packageLine:    packageLinePattern(`()installing `),
	signedPackages: true,
	checksVersions: true,
}

// pacmanBases returns the packages of one base, a cached intermediate root directory that
// several package lists share. They are the packages that devtools installs for every
// build, and the programs that an installation runs. pacman marks no packages as essential,
// so a list without base-devel has no base.
func pacmanBases(l buildenv.List, _ []string) ([][]string, error) {
	if !slices.ContainsFunc(l.Packages, func(p buildenv.Package) bool { return p.Name == "base-devel" }) {
		return nil, nil
	}
	return [][]string{{"base-devel", "bash", "coreutils", "filesystem", "findutils", "pacman", "util-linux"}}, nil
}

// maxPackageInfo is the maximum number of bytes read from a .PKGINFO file.
const maxPackageInfo = 1 << 20

// pacmanRelations reads the dependencies and provided names of p from its .PKGINFO.
func pacmanRelations(i *installation, p buildenv.Package) (relations, error) {
	f, err := i.store.files.open(p.File)
	if err != nil {
		return relations{}, err
	}
	defer f.Close()
	info, err := packageInfo(f)
	if err != nil {
		return relations{}, fmt.Errorf("%w: %w", attest.ErrMalformed, err)
	}
	var r relations
	for line := range strings.Lines(string(info)) {
		// Such as "depend = glibc>=2.40".
		switch words := strings.FieldsFunc(line, func(r rune) bool { return r <= ' ' || r == '<' || r == '=' || r == '>' }); {
		case len(words) < 2:
		case words[0] == "depend":
			r.needs = append(r.needs, words[1])
		case words[0] == "provides":
			r.provides = append(r.provides, words[1])
		}
	}
	return r, nil
}

// packageInfo returns the .PKGINFO of a package, which is among its first files.
func packageInfo(f io.Reader) ([]byte, error) {
	files, err := packaging.OpenPacman(f)
	if err != nil {
		return nil, err
	}
	for {
		h, err := files.Next()
		if err != nil {
			return nil, err
		}
		if h.Name == ".PKGINFO" {
			return io.ReadAll(io.LimitReader(files, maxPackageInfo))
		}
	}
}

// installPacman installs the packages of one stage with the root directory's own pacman. In
// the first stage there is no pacman yet, so it first unpacks them with the host's tar.
func installPacman(ctx context.Context, s *step) error {
	script := installPacmanPackages
	if s.first {
		if err := s.unpack(ctx, s.plainTar, ""); err != nil {
			return err
		}
		script = startPacman + script
	}
	return s.run(ctx, "installing the packages", sandbox.Spec{
		Command: append([]string{"/bin/sh", "-c", script, "sh", s.list.Architecture}, s.files()...), Root: s.dir, Install: true,
		Mounts: []sandbox.Mount{{Host: s.store.files.dir, Inside: packagesPath}},
		Env:    map[string]string{"PATH": "/usr/local/sbin:/usr/local/bin:/usr/bin:/usr/sbin", "HOME": "/root"},
	})
}

// plainTar writes the files of the package f as an uncompressed tar archive, and counts
// their sizes toward the root directory's limit. It omits metadata files such as .PKGINFO.
// It decompresses because the host may have no zstd program.
func (i *installation) plainTar(out io.Writer, f *io.SectionReader) error {
	from, err := packaging.OpenPacman(f)
	if err != nil {
		return fmt.Errorf("%w: %w", attest.ErrMalformed, err)
	}
	to := tar.NewWriter(out)
	for {
		h, err := from.Next()
		if errors.Is(err, io.EOF) {
			return to.Close()
		}
		if err != nil {
			return fmt.Errorf("%w: %w", attest.ErrMalformed, err)
		}
		const block = 4096 // an empty file needs room too
		if err := i.reserve(max(h.Size, block)); err != nil {
			return err
		}
		if strings.HasPrefix(h.Name, ".") {
			continue
		}
		if err := to.WriteHeader(h); err != nil {
			return err
		}
		if _, err := io.Copy(to, from); err != nil {
			return err
		}
	}
}
