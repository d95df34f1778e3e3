//go:build e2e

package repositories_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// clientTrial compares package lint with the clients of one format.
type clientTrial struct {
	name     string
	generate func(dice) string
	corners  []string // metadata that chance seldom finds
	check    func(string) []lint.Fault
	// pack turns the file metadata into a package and an index. use fails if a client refuses them.
	pack, use string
}

var clientTrials = []clientTrial{
	{
		name: "deb", generate: generateControl, check: lint.InControl,
		corners: []string{
			controlWith("Depends", "good >= 1.0"), controlWith("Depends", "a (=1)"), controlWith("Depends", "a (=1), b"),
			controlWith("Depends", "\n a"), controlWith("Provides", ""), controlWith("Provides", "a (>= 1)"),
			controlWith("Version", "v1.5.5"), controlWith("Multi-Arch", "same"), controlWith("Size", ""),
			controlWith("Section", strings.Repeat("s", 65534)), controlWith("Section", strings.Repeat("s", 65535)),
			controlWith("Conffiles", "\n /etc/a 00"), controlWith("Conffiles", "/etc/a"), controlWith("X", "1"),
			controlWith("Status", "install ok installed"), controlWith("Bugs", "a\n "), controlWith("Bugs", "a\n"),
			controlWith("Bugs", ""), controlWith("Bugs", "a") + " ", strings.TrimSpace(controlWith("Bugs", "a")),
			controlWith("Provides", "\nBugs: a"), controlWith("Depends", "\nBugs: a"), controlWith("Bugs", "\n"),
		},
		pack: `mkdir -p tree/DEBIAN; cp metadata tree/DEBIAN/control; cp metadata Packages
			dpkg-deb --nocheck -Znone --build tree a.deb
			echo "Dir \"$PWD/root\"; Dir::State::status \"/dev/null\"; Dir::Cache \"$PWD/root\";" >apt.conf`,
		use: `APT_CONFIG=apt.conf apt-cache --with-source ./Packages pkgnames &&
			dpkg --root="$PWD/root" --log=/dev/null --force-not-root,bad-path,depends,unsafe-io --unpack a.deb`,
	},
	{
		name: "pacman", generate: generatePackageInfo, check: lint.InPackageInfo,
		corners: []string{
			packageInfoWith("depend = good >= 1.0"), packageInfoWith("depend = good (>= 1.0)"), packageInfoWith("depend = good>=1.0"),
			packageInfoWith("group = a  b"), packageInfoWith("group = "), packageInfoWith("xdata = a"),
			packageInfoWith("pkgver = 1.0"), packageInfoWith("pkgname = .a"),
		},
		pack: `cp metadata .PKGINFO; bsdtar -cf a.pkg.tar .PKGINFO; repo-add main.db.tar a.pkg.tar || true
			printf '[options]\nSigLevel = Never\n[main]\nServer = file://%s\n' "$PWD" >pacman.conf`,
		// The script asks for the package by the name that its author gave it.
		use: `$(command -v fakeroot) pacman --config pacman.conf --root root --dbpath root --cachedir "$PWD/root" --logfile /dev/null \
			--noconfirm --assume-installed good=1.0 -Sy -- "main/$(sed -n 's/^pkgname *= *//p' metadata)"`,
	},
}

// mistype returns a text as it is, or with one character added, replaced or dropped.
func mistype(d dice, text, typos string) string {
	if d.oneIn(3) {
		return text
	}
	at := d.rolls.IntN(len(text))
	other := string(oneOf(d, []rune(typos)...))
	return text[:at] + oneOf(d, "", other, other+text[at:at+1], text[at:at+1]+other) + text[at+1:]
}

func generateControl(d dice) string {
	const typos = " \t()[<>=!,|:-+_~$v0ü"
	version := oneOf(d, "1", "1.0-1", "2:1~a+b-3-4", "0:1:2", "2147483647:1")
	if d.oneIn(2) {
		f := oneOf(d, field{"Version", version}, field{"Version", version}, field{"Package", "Odd_name"},
			field{"Essential", "No"}, field{"Protected", "yes"}, field{"Important", "yes"}, field{"Multi-Arch", "foreign"},
			field{"Priority", "extra"}, field{"Installed-Size", "12"}, field{"Description-md5", strings.Repeat("0", 32)})
		return controlWith(f.name, mistype(d, f.value, typos))
	}
	name := oneOf(d, "Depends", "pre-depends", "Recommends", "Suggests", "Enhances", "Conflicts", "Breaks", "Replaces", "Provides", "Optional", "Built-Using")
	condition := oneOf(d, " (", "(", " ( ") + oneOf(d, "", "=", "= ", ">= ", "<<", "> ") + version + ")"
	list := oneOf(d, "", "", "d, ", "d | ") + oneOf(d, "b", "lib_C+:any") + condition
	return controlWith(name, mistype(d, list, typos)+oneOf(d, "", ",\n  e"))
}

func controlWith(name, value string) string {
	return replaceLine(name, name+": "+value, "Package: app", "Version: 1", "Architecture: all", "Maintainer: m", "Description: d")
}

func generatePackageInfo(d dice) string {
	f := oneOf(d, field{"pkgname", "Odd_name"}, field{"pkgver", "1:v1.0-12"}, field{"size", "12"}, field{"group", "a b"},
		field{"provides", "b=1"}, field{"conflict", "b < 1"}, field{"optdepend", "b: c"}, field{"xdata", "a=b"}, field{"builddate", "12"})
	return packageInfoWith(f.name + oneOf(d, " = ", " = ", " = ", " = ", "=", " =  ") + mistype(d, f.value, " -.:~+@v"))
}

func packageInfoWith(line string) string {
	name := line[:strings.IndexAny(line, " =")]
	return replaceLine(name, line, "pkgname = app", "pkgver = 1-1", "arch = any")
}

// replaceLine returns the usual lines, with another line for one field.
func replaceLine(name, line string, usual ...string) string {
	kept := slices.DeleteFunc(usual, func(l string) bool { return strings.HasPrefix(l, name) })
	return strings.Join(append(kept, line), "\n") + "\n"
}

// compare tries the corners and some generated packages on Debian systems, or else on this machine.
func (c clientTrial) compare(t *testing.T, seed uint64, generated int, systems ...string) {
	t.Helper()
	d := dice{rand.New(rand.NewPCG(seed, 0))}
	texts := slices.Clone(c.corners)
	for range generated {
		texts = append(texts, c.generate(d))
	}
	// This machine has only one version of each client.
	isTried := func(f lint.Fault) bool { return len(systems) > 0 || !strings.Contains(f.Client, " ") }
	for i, refusal := range c.askClients(t, texts, systems) {
		faults := c.check(texts[i])
		if refusal != "" && len(faults) == 0 {
			t.Errorf("no fault is found in %.300q, but a client ends with status %s", texts[i], refusal)
		}
		if refusal == "" && slices.ContainsFunc(faults, isTried) {
			t.Errorf("clients accept %.300q, but the check says: %v", texts[i], faults)
		}
	}
}

// askClients returns for each text the output of the clients that refuse it.
func (c clientTrial) askClients(t *testing.T, texts, systems []string) (refusals []string) {
	t.Helper()
	w := &harness.Workspace{Dir: t.TempDir()}
	for i, text := range texts {
		w.Write(t, fmt.Sprint(i, "/metadata"), text)
	}
	const forEach = "for dir in '%s'/*; do cd \"$dir\"\n%s\ndone"
	harness.Succeed(t, "", nil, "sh", "-ec", fmt.Sprintf(forEach, w.Dir, c.pack))
	use := fmt.Sprintf(forEach, w.Dir, "rm -rf root; mkdir root; : >>refusals\n{ "+c.use+"; } >said 2>&1 || { echo $?; cat said; } >>refusals")
	if len(systems) == 0 {
		harness.Succeed(t, "", nil, "sh", "-ec", use)
	}
	for _, system := range systems {
		dir := harness.MemoryDir(t)
		testkit.Check(t, os.Mkdir(filepath.Join(dir, "changes"), 0o755))
		if out, err := enterMachine(t, system, dir, use).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	for i := range texts {
		said := testkit.Must(os.ReadFile(filepath.Join(w.Dir, fmt.Sprint(i, "/refusals"))))
		refusals = append(refusals, string(said))
	}
	return refusals
}

func TestE2EOnlyFieldsThatClientsRefuseAreFaults(t *testing.T) {
	t.Parallel()
	for _, c := range clientTrials {
		t.Run(c.name, func(t *testing.T) { c.compare(t, 1, len(c.corners)) })
	}
}
