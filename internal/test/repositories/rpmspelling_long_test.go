//go:build long

package repositories_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// forEachRPMRelease runs test with the oldest, a current and the newest rpm that Debian has. The systems
// have the same options as those of the guides' customers, so that the tests share them.
func forEachRPMRelease(t *testing.T, test func(t *testing.T, system string, seed uint64)) {
	t.Helper()
	const include = "--include=curl,ca-certificates,gnupg,libfaketime,unattended-upgrades,rpm,zypper,"
	for i, release := range []string{"bullseye", debian13, "unstable"} {
		options := []string{include + "dnf"}
		if release == "unstable" {
			options = []string{include + "dnf5", `--aptopt=Acquire::Check-Valid-Until "false"`}
		}
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			test(t, harness.SharedDebian(t, release, options...), uint64(2+i))
		})
	}
}

func TestLongOnlyDependenciesThatEachRpmbuildOfDebianRejectsAreFaults(t *testing.T) {
	t.Parallel()
	forEachRPMRelease(t, func(t *testing.T, system string, seed uint64) {
		t.Helper()
		compareWithRpmbuild(t, system, seed, 600)
	})
}

// libraries has the major versions of the packages lib and alt on a machine. 0 means that it lacks the package.
type libraries struct{ lib, alt int }

func allLibraries() (all []libraries) {
	for lib := range 4 {
		for alt := range 4 {
			all = append(all, libraries{lib, alt})
		}
	}
	return all
}

// suffix makes the names of packages unique, so that one repository can stand for all machines.
func (l libraries) suffix() string { return fmt.Sprint("_", l.lib, "_", l.alt) }

func (l libraries) rename(text string) string {
	return strings.NewReplacer("lib", "lib"+l.suffix(), "alt", "alt"+l.suffix()).Replace(text)
}

// intention is a dependency as its author writes it, with its meaning.
type intention struct {
	specLine

	allows func(libraries) bool // whether the package is meant to be installable
}

// generateCondition returns a spelling of a dependency on name, and the major versions that it matches.
func generateCondition(d dice, name string) (text string, matches []int) {
	name += oneOf(d, "", "", "", ":any")
	if d.oneIn(4) {
		return name, []int{1, 2, 3}
	}
	meanings := map[string][]int{"<": {1}, "<<": {1}, "<=": {1, 2}, "=": {2}, "==": {2}, ">=": {2, 3}, ">": {3}, ">>": {3}}
	operator := oneOf(d, "<", "<<", "<=", "=", "==", ">=", ">=", ">", ">>")
	forms := []string{"%s %s 2.0", "%s %s 2.0", "%s (%s 2.0)", "%s (%s2.0)", "%s(%s 2.0)", "%s(%s2.0)", "%s%s2.0", "%s %s2.0"}
	return fmt.Sprintf(oneOf(d, forms...), name, operator), meanings[operator]
}

func generateIntention(d dice) intention {
	kind := oneOf(d, "requires", "requires", "conflicts")
	lib, libs := generateCondition(d, "lib")
	alt, alts := generateCondition(d, "alt")
	separator := oneOf(d, "", "", "", " | ", " | ", "|", " or ", ", ")
	text := lib
	if separator != "" {
		text += separator + alt
	}
	if separator != ", " && d.oneIn(4) {
		text = "(" + text + ")"
	}
	return intention{specLine{kind, text}, func(l libraries) bool {
		hasLib := slices.Contains(libs, l.lib)
		hasAlt := slices.Contains(alts, l.alt) && separator != ""
		switch {
		case kind == "conflicts":
			return !hasLib && !hasAlt
		case separator == ", ":
			return hasLib && hasAlt
		}
		return hasLib || hasAlt
	}}
}

// attempt is one spelling of an intention in a package.
type attempt struct {
	intention

	stored         rpmtest.Relation
	faults, doubts []lint.Fault
}

// followAdvice returns the attempts of an author who takes each advice, until the check finds nothing.
func followAdvice(t *testing.T, i intention, store rpmTool) (attempts []attempt) {
	t.Helper()
	const maxAttempts = 3 // With Tauri, lib>=2.0 first becomes lib >= 2.0, which then needs parentheses.
	for range maxAttempts {
		stored, ok := store(i.text)
		if !ok && attempts == nil {
			return nil
		}
		if !ok {
			t.Fatalf("the packaging tool refuses the advice %q", i.text)
		}
		a := attempt{intention: i, stored: stored}
		a.faults, a.doubts = checkRPM(packWith("app", i.kind, stored))
		attempts = append(attempts, a)
		found := slices.Concat(a.faults, a.doubts)
		if found == nil {
			return attempts
		}
		if found[0].Spelling == "" {
			t.Errorf("no spelling for %q: %v", i.text, found[0])
			return attempts
		}
		i.text = found[0].Spelling
	}
	t.Errorf("the advice for %q does not end", attempts[0].text)
	return attempts
}

func attemptName(i int, l libraries) string { return fmt.Sprint("app", i, l.suffix()) }

// writeAttempts writes a repository with a package for each attempt and machine, and returns its directory.
// Its package "all" requires the libraries and recommends the attempts, so one run of a solver tries them all.
func writeAttempts(t *testing.T, attempts []attempt) string {
	t.Helper()
	var packages [][]byte
	all := map[string][]rpmtest.Relation{}
	add := func(kind, name string, content []byte) {
		all[kind] = append(all[kind], rpmtest.Relation{Name: name})
		packages = append(packages, repotest.SignAsOther(t, content))
	}
	for _, l := range allLibraries() {
		for name, major := range map[string]int{l.rename("lib"): l.lib, l.rename("alt"): l.alt} {
			if major > 0 {
				add("requires", name, rpmtest.Pack(rpmtest.Package{Name: name, Version: fmt.Sprint(major, ".0")}))
			}
		}
		for i, a := range attempts {
			renamed := rpmtest.Relation{Name: l.rename(a.stored.Name), Operator: a.stored.Operator, Version: l.rename(a.stored.Version)}
			add("recommends", attemptName(i, l), packWith(attemptName(i, l), a.kind, renamed))
		}
	}
	packages = append(packages, repotest.SignAsOther(t, rpmtest.Pack(rpmtest.Package{Name: "all", Version: "1", Relations: all})))
	repomd, files := repotest.NewIndex(time.Unix(1_700_000_000, 0), packages...).Files()

	w := &harness.Workspace{Dir: t.TempDir()}
	w.Write(t, "www/repodata/repomd.xml", string(repomd))
	for name, content := range files {
		if strings.HasPrefix(name, "repodata/") { // The clients stop before they download packages.
			w.Write(t, "www/"+name, string(content))
		}
	}
	w.Write(t, "repos/a.repo", "[a]\nname=a\ngpgcheck=0\ntype=rpm-md\nbaseurl=file://"+w.Dir+"/www\n")
	return w.Dir
}

// solvers print a transaction for the package "all". They end with an error, because they do not carry it out.
var solvers = map[string]string{
	"dnf": `$(command -v dnf5 || echo dnf) --installroot "$PWD/dnf" --releasever 1 --setopt reposdir="$PWD/repos" --setopt install_weak_deps=1 \
		--noplugins --assumeno install all 2>said | sed '/^Skipping/,$d'`,
	"zypper": `zypper --root "$PWD/zypper" --reposd-dir "$PWD/repos" --non-interactive install --download-only --recommends all 2>said |
		sed -n '/NEW packages are going to be installed/,/^$/p'`,
}

var attemptNames = regexp.MustCompile(`app\d+_\d_\d`)

// misreadings returns the machines on which a client does not treat attempt number i as it is meant.
func (a attempt) misreadings(i int, installed []string) []libraries {
	return slices.DeleteFunc(allLibraries(), func(l libraries) bool {
		return slices.Contains(installed, attemptName(i, l)) == a.allows(l)
	})
}

func compareWithSolvers(t *testing.T, system string, seed uint64) {
	t.Helper()
	d := dice{rand.New(rand.NewPCG(seed, 0))}
	var attempts []attempt
	for len(attempts) < 300 {
		attempts = append(attempts, followAdvice(t, generateIntention(d), oneOf[rpmTool](d, storeAsNFPM, storeAsTauri))...)
	}
	dir := writeAttempts(t, attempts)
	for client, command := range solvers {
		installed := attemptNames.FindAllString(runIn(t, system, "cd '"+dir+"'\n"+command), -1)
		if installed == nil {
			t.Fatalf("%s would install nothing:\n%s", client, runIn(t, "", "cat '"+dir+"/said'"))
		}
		for i, a := range attempts {
			wrong := a.misreadings(i, installed)
			if a.faults == nil && a.doubts == nil && len(wrong) > 0 {
				t.Errorf("%s misreads %q with %v, but the check finds nothing", client, a.specLine, wrong)
			}
			if a.doubts != nil && len(wrong) == 0 {
				t.Errorf("%s reads %q as it is meant, but the check says: %v", client, a.specLine, a.doubts)
			}
		}
	}
}

func TestLongDNFAndZypperOfDebianMisreadADoubtAndResolveItsAdvice(t *testing.T) {
	t.Parallel()
	forEachRPMRelease(t, compareWithSolvers)
}
