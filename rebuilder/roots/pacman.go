package roots

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// installPacmanPackages lets the root directory's own pacman install all packages again, which
// gives files their owners, and runs the packages' scripts. Their signatures are verified
// already. The locales are those that devtools makes.
const installPacmanPackages = `set -e
find / -xdev \( -path /run -o -path /dev -o -path /proc -o -path /sys \) -prune -o -exec chown -h 0:0 {} +
mkdir -p /var/lib/pacman /var/cache/pacman/pkg
printf '[options]\nArchitecture = %s\nSigLevel = Never\nLocalFileSigLevel = Never\n' "$1" >/tmp/pacman.conf
shift
pacman --config /tmp/pacman.conf --upgrade --noconfirm --noprogressbar --overwrite '*' "$@"
if [ -x /usr/bin/locale-gen ]; then
	printf '%s.UTF-8 UTF-8\n' C en_US de_DE >/etc/locale.gen
	locale-gen
fi
rm -rf /var/log/pacman.log /var/cache/pacman/pkg/*
`

var pacmanInstaller = installer{
	install:        installPacman,
	open:           func(f *io.SectionReader) (*tar.Reader, func(), error) { return packaging.OpenPacman(f) },
	steps:          stepPattern(`()installing `),
	signedPackages: true,
}

func installPacman(ctx context.Context, i *installation) error {
	if err := i.unpack(ctx, i.list.Packages, i.plainTar); err != nil {
		return err
	}
	command := []string{"/bin/sh", "-c", installPacmanPackages, "sh", i.list.Architecture}
	for _, p := range i.list.Packages {
		command = append(command, path.Join(packagesPath, p.SHA256.String()))
	}
	return i.run(ctx, "installing the packages", sandbox.Spec{
		Command: command, Root: i.dir, Install: true,
		Mounts: []sandbox.Mount{{Host: i.store.files.dir, Inside: packagesPath}},
		Env:    map[string]string{"PATH": "/usr/local/sbin:/usr/local/bin:/usr/bin:/usr/sbin", "HOME": "/root"},
	})
}

// plainTar writes the files of a package as a plain archive, without those that describe
// the package. The host may have no program for zstd.
func (i *installation) plainTar(out io.Writer, f *io.SectionReader) error {
	from, closeArchive, err := packaging.OpenPacman(f)
	if err != nil {
		return fmt.Errorf("%w: %w", attest.ErrMalformed, err)
	}
	defer closeArchive()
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
