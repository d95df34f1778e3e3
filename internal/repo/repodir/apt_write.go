package repodir

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/webfile"
)

// knownArchitectures are the architectures of Debian, of its ports and of Ubuntu. Every
// index has a list for each of them.
//
// Mirror tools copy only the lists of the architectures that they are asked for. So, as in
// Debian's archive, each list also has the architecture-independent packages, and the
// Release file tells apt not to ask for binary-all. A machine therefore gets these packages
// only if its architecture has a list.
var knownArchitectures = []string{
	"alpha", "amd64", "arm64", "armel", "armhf", "hppa", "hurd-amd64", "hurd-i386", "i386", "ia64", "loong64",
	"m68k", "mips64el", "mipsel", "powerpc", "ppc64", "ppc64el", "riscv64", "s390x", "sh4", "sparc64", "x32",
}

// Prefixes of the list directories in a component. Packages for Debian's installer have
// their own lists, because they would damage an installed system.
const (
	regularLists   = "binary-"
	installerLists = "debian-installer/binary-"
)

const releaseTime = "Mon, 02 Jan 2006 15:04:05 UTC"

// packageList is the text of a Packages file, with the directories in which clients find
// it.
type packageList struct {
	text []byte
	dirs []string
}

// write writes an apt index of packages into dir: the Packages lists, and the unsigned
// Release file with their checksums. A zero until means that the index never expires.
func (a apt) write(dir string, packages []indexEntry, fields deb822.Paragraph, date, until time.Time, _ func(string) string) error {
	architectures := architecturesOf(packages)
	components := componentsFor(fields)
	var checksums strings.Builder
	for _, l := range listsOf(packages, architectures) {
		lines, err := l.inComponents(components).write(dir)
		if err != nil {
			return err
		}
		checksums.WriteString(lines)
	}
	var release bytes.Buffer
	release.WriteString(strings.TrimSuffix(paragraph(a.header(fields)), "\n"))
	fmt.Fprintf(&release, "Date: %s\n", date.UTC().Format(releaseTime))
	if !until.IsZero() {
		fmt.Fprintf(&release, "Valid-Until: %s\n", until.UTC().Format(releaseTime))
	}
	release.WriteString("Acquire-By-Hash: yes\nNo-Support-for-Architecture-all: Packages\n")
	fmt.Fprintf(&release, "Architectures: %s\nComponents: %s\nSHA256:\n%s", strings.Join(architectures, " "), strings.Join(components, " "), &checksums)
	if err := syncDirectories(dir); err != nil {
		return err
	}
	return webfile.File(filepath.Join(dir, a.indexName()), release.Bytes()).Write()
}

// architecturesOf returns the sorted architectures that get a list.
func architecturesOf(packages []indexEntry) []string {
	architectures := append([]string{packaging.Independent}, knownArchitectures...)
	for _, p := range packages {
		if !slices.Contains(architectures, p.architecture) {
			architectures = append(architectures, p.architecture)
		}
	}
	slices.Sort(architectures)
	return architectures
}

// ownList returns the name of the list for the package's own architecture.
func (p indexEntry) ownList() string {
	if strings.HasSuffix(p.file, installerEnding) {
		return path.Join(MainComponent, installerLists+p.architecture, "Packages")
	}
	return path.Join(MainComponent, regularLists+p.architecture, "Packages")
}

// listsOf returns the lists of one component. Lists for the installer are included only if
// there are packages for it.
func listsOf(packages []indexEntry, architectures []string) []packageList {
	var regular, installer []indexEntry
	for _, p := range packages {
		if strings.HasSuffix(p.file, installerEnding) {
			installer = append(installer, p)
		} else {
			regular = append(regular, p)
		}
	}
	lists := listsBelow(regularLists, regular, architectures)
	if len(installer) > 0 {
		lists = append(lists, listsBelow(installerLists, installer, architectures)...)
	}
	return lists
}

// listsBelow returns the lists whose directories begin with prefix. The architectures without packages of
// their own share one list.
func listsBelow(prefix string, packages []indexEntry, architectures []string) []packageList {
	var lists []packageList
	shared := packageList{text: textFor(packaging.Independent, packages)}
	for _, architecture := range architectures {
		hasOwn := slices.ContainsFunc(packages, func(p indexEntry) bool { return p.architecture == architecture })
		if hasOwn && architecture != packaging.Independent {
			lists = append(lists, packageList{text: textFor(architecture, packages), dirs: []string{prefix + architecture}})
		} else {
			shared.dirs = append(shared.dirs, prefix+architecture)
		}
	}
	return append(lists, shared)
}

// textFor returns the entries of the packages that machines of an architecture can install.
func textFor(architecture string, packages []indexEntry) []byte {
	var entries []string
	for _, p := range packages {
		if p.architecture == architecture || p.architecture == packaging.Independent {
			entries = append(entries, p.text)
		}
	}
	return []byte(strings.Join(entries, ""))
}

// inComponents returns a copy of l whose directories are repeated below each of components.
func (l packageList) inComponents(components []string) packageList {
	placed := packageList{text: l.text}
	for _, component := range components {
		for _, place := range l.dirs {
			placed.dirs = append(placed.dirs, path.Join(component, place))
		}
	}
	return placed
}

// write writes the list, plain and gzipped, to each of its directories below dir, and
// returns its checksum lines for the Release file.
func (l packageList) write(dir string) (string, error) {
	packed, err := gzipped(l.text)
	if err != nil {
		return "", err
	}
	if err := webfile.MakeDirectory(filepath.Join(dir, l.dirs[0])); err != nil {
		return "", err
	}
	var lines strings.Builder
	for _, form := range []durable.File{{Path: "Packages", Data: l.text}, {Path: "Packages.gz", Data: packed}} {
		first := filepath.Join(dir, l.dirs[0], form.Path)
		if err := webfile.File(first, form.Data).Write(); err != nil {
			return "", err
		}
		for _, place := range l.dirs[1:] {
			if err := linkOrCopy(first, filepath.Join(dir, place, form.Path)); err != nil {
				return "", err
			}
		}
		digest := sha256.Sum256(form.Data)
		for _, place := range l.dirs {
			fmt.Fprintf(&lines, " %x %d %s\n", digest, len(form.Data), path.Join(place, form.Path))
		}
	}
	return lines.String(), nil
}

func gzipped(data []byte) ([]byte, error) {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write(data); err != nil {
		return nil, err
	}
	err := z.Close()
	return b.Bytes(), err
}
