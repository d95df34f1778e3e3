package roots

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// Where an installation finds the kept packages, and what dpkg knows about the new system. In
// /run nothing stays.
const (
	packagesPath = "/run/packages"
	dpkgPath     = "/var/lib/dpkg"
	dpkgDisk     = "/run/dpkg"
)

// installDebianPackages is what debootstrap does too: first the packages that all others may
// rely on, then the rest, which dpkg configures in the order of their dependencies. Services
// are not started. dpkg writes to the disk after each small step, which would take most of the
// time, so its own files are in memory meanwhile.
const installDebianPackages = `set -e
find / -xdev \( -path /dev -o -path /proc -o -path /run -o -path /tmp \) -prune -o -exec chown -h 0:0 {} +
chown -hR 0:0 /run/dpkg
cp -a /run/dpkg/. /var/lib/dpkg/
: >>/var/lib/dpkg/status
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
echo build >/etc/hostname
printf '127.0.0.1 localhost build\n::1 localhost\n' >/etc/hosts
first=$1; shift
essential=; n=0
while [ "$n" -lt "$first" ]; do essential="$essential $1"; shift; n=$((n+1)); done
dpkg --install --force-depends --force-unsafe-io $essential
[ $# = 0 ] || dpkg --install --force-depends --force-unsafe-io "$@"
broken=$(dpkg --audit)
if [ -n "$broken" ]; then printf '%s\n' "$broken"; exit 1; fi
rm -f /usr/sbin/policy-rc.d /var/lib/dpkg/*-old /var/cache/debconf/*-old /var/log/dpkg.log /var/log/alternatives.log
cp -a /var/lib/dpkg/. /run/dpkg/
`

var debianInstaller = installer{
	install: installDebian,
	open:    func(f *io.SectionReader) (*tar.Reader, func(), error) { return packaging.OpenDeb(f, f.Size()) },
	steps:   stepPattern(`(dpkg: error processing (?:package |archive ` + packagesPath + `/))|Setting up `),
}

func installDebian(ctx context.Context, i *installation) error {
	first, rest, err := i.essential()
	if err != nil {
		return err
	}
	if err := i.unpack(ctx, first, copyData); err != nil {
		return err
	}
	command := []string{"/bin/sh", "-c", installDebianPackages, "sh", fmt.Sprint(len(first))}
	for _, p := range append(first, rest...) {
		command = append(command, path.Join(packagesPath, p.SHA256.String()))
	}
	return i.run(ctx, "installing the packages", sandbox.Spec{
		Command: command, Root: i.dir, Install: true,
		Mounts: []sandbox.Mount{
			{Host: i.store.files.dir, Inside: packagesPath}, {Host: filepath.Join(i.dir, dpkgPath), Inside: dpkgDisk, Writable: true},
		},
		InMemory: []string{dpkgPath}, // so the sandbox refuses a link there, which the mount above would follow
		Env:      map[string]string{"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "DEBIAN_FRONTEND": "noninteractive", "DEBCONF_NONINTERACTIVE_SEEN": "true"},
	})
}

// copyData copies the member of a package that holds its files.
func copyData(to io.Writer, from *io.SectionReader) error {
	data, name, err := packaging.DebData(from, from.Size())
	if err != nil {
		return fmt.Errorf("%w: %w", attest.ErrMalformed, err)
	}
	if strings.HasSuffix(name, ".zst") { // as in Ubuntu
		if _, err := os.Stat("/usr/bin/zstd"); err != nil {
			return &MachineError{sandbox.Fault{Cause: attest.CauseConfiguration, Remedy: "install the package zstd"}, err}
		}
	}
	_, err = io.Copy(to, data)
	return err
}

// control returns the fields of a package, and reserves room for it.
func (i *installation) control(p buildenv.Package) (deb822.Paragraph, error) {
	f, err := i.store.files.open(p.File)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	says, fields, err := packaging.ReadFields(f, p.Size, packaging.Deb)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", attest.ErrMalformed, err)
	}
	if says.Name != p.Name || says.Version != p.Version || says.Architecture != p.Architecture {
		return nil, fmt.Errorf("%w: the file says %s %s %s", attest.ErrMalformed, says.Name, says.Version, says.Architecture)
	}
	kibibytes, _ := strconv.ParseUint(fields.Get("Installed-Size"), 10, 32) // the field is optional
	return fields, i.reserve(int64(kibibytes) << 10)
}

// essential splits the packages into those that all others may rely on, with what these
// depend on, and the rest.
func (i *installation) essential() (first, rest []buildenv.Package, err error) {
	fields := make([]deb822.Paragraph, len(i.list.Packages))
	provides := map[string][]int{} // packages by name, virtual ones too
	for n, p := range i.list.Packages {
		if fields[n], err = i.control(p); err != nil {
			return nil, nil, fmt.Errorf("package %s: %w", p, err)
		}
		for name := range names(p.Name + "," + fields[n].Get("Provides")) {
			provides[name] = append(provides[name], n)
		}
	}
	chosen := make([]bool, len(fields))
	var choose func(n int)
	choose = func(n int) {
		if chosen[n] {
			return
		}
		chosen[n] = true
		for name := range names(fields[n].Get("Pre-Depends") + "," + fields[n].Get("Depends")) {
			for _, needed := range provides[name] {
				choose(needed)
			}
		}
	}
	for n := range fields {
		if fields[n].Get("Essential") == "yes" {
			choose(n)
		}
	}
	for n, p := range i.list.Packages {
		if chosen[n] {
			first = append(first, p)
		} else {
			rest = append(rest, p)
		}
	}
	if first == nil {
		return nil, nil, fmt.Errorf("%w: none of them is essential; the list lacks the basic system", ErrInstall)
	}
	return first, rest, nil
}

// names yields the names in a list of dependencies, of all alternatives.
func names(dependencies string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for d := range strings.FieldsFuncSeq(dependencies, func(r rune) bool { return r == ',' || r == '|' }) {
			name, _, _ := strings.Cut(strings.TrimSpace(d), " ")
			name, _, _ = strings.Cut(name, ":")
			if name != "" && !yield(name) {
				return
			}
		}
	}
}
