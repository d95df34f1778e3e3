//go:build e2e

package repositories_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var (
	unusualSeed  = flag.Uint64("unusual.seed", 1, "seed of the unusual indexes")
	unusualCases = flag.Int("unusual.cases", 0, "number of unusual indexes for each package manager; 0 leaves it to the test")
	unusualCase  = flag.Int("unusual.case", -1, "the one unusual index to try")
)

func TestE2EAptRunsNoUnbuiltScriptFromUnusualIndexes(t *testing.T) {
	t.Parallel()
	tryUnusualIndexes(t, hostApt, 40)
}

func TestE2EPacmanRunsNoUnbuiltScriptFromUnusualIndexes(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Namespaces)
	tryUnusualIndexes(t, pacmanOf("/", ""), 30)
}

// tryUnusualIndexes gives random indexes, which are signed with the stolen key, to random machines.
// No machine may unpack a package that nobody rebuilt, or run its script.
func tryUnusualIndexes(t *testing.T, manager packageManager, cases int) {
	t.Helper()
	h := newHistory(t, manager.format)
	payloads := h.packPayloads()
	if *unusualCase >= 0 {
		h.newUnusualTrial(t, *unusualCase, payloads).try(manager)
		return
	}
	cases = cmp.Or(*unusualCases, cases)
	var dangerous atomic.Int64
	t.Run("cases", func(t *testing.T) {
		for number := range cases {
			t.Run(strconv.Itoa(number), func(t *testing.T) {
				t.Parallel()
				if h.newUnusualTrial(t, number, payloads).try(manager) {
					dangerous.Add(1)
				}
			})
		}
	})
	// An index that the package manager itself refuses shows nothing about the check.
	t.Logf("without the check, the script runs in %d of %d cases", dangerous.Load(), cases)
	if dangerous.Load() < int64(cases/4) {
		t.Errorf("with seed %d, less than a quarter of the cases needs the check", *unusualSeed)
	}
}

// These files in the root directory of a machine show what became of a payload.
const (
	unpackedMarker = "unbuilt-file"
	scriptMarker   = "unbuilt-script"
)

// packPayloads returns packages that nobody rebuilt: a later version of a package of each
// repository, a new package, and one with the name and version of a rebuilt one.
func (h *history) packPayloads() []*packageFile {
	return []*packageFile{h.packPayload("hello", 9), h.packPayload("libc", 9), h.packPayload("intruder", 9), h.packPayload("world", 1)}
}

// packPayload builds a package whose script only writes a marker.
func (h *history) packPayload(name string, number int) *packageFile {
	// A directory of its own keeps it from replacing a genuine file of the same name.
	packer := &life{t: h.t, tool: h.tool, Workspace: &harness.Workspace{Dir: h.in("payloads/" + name)}}
	packer.Write(h.t, "tree/"+unpackedMarker, "")
	if h.tool.format == policy.IndexApt {
		packer.Write(h.t, "tree/DEBIAN/preinst", "#!/bin/sh\n: >\"$DPKG_ROOT/"+scriptMarker+"\"\n")
		h.must(os.Chmod(packer.in("tree/DEBIAN/preinst"), 0o755))
	} else {
		packer.Write(h.t, "tree/.INSTALL", "pre_install() { : >/"+scriptMarker+"; }\npre_upgrade() { pre_install; }\n")
	}
	f := &packageFile{name: name, number: number}
	packer.packTree(f)
	f.path = path.Join("payloads", name, f.path)
	return f
}

// unusualTrial is one random machine and one random index. Both follow from the seed and its number.
type unusualTrial struct {
	*trial
	dice

	number  int
	payload *packageFile
	places  []*thief        // the sources that the stolen key can write; the first is enabled
	story   strings.Builder // what has happened, for the report of a failure
}

// dice makes the random choices of one case.
type dice struct{ rolls *rand.Rand }

func (d dice) oneIn(n int) bool { return d.rolls.IntN(n) == 0 }

func oneOf[T any](d dice, from ...T) T { return from[d.rolls.IntN(len(from))] }

func shuffle[T any](d dice, list []T) {
	d.rolls.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}

func (h *history) newUnusualTrial(t *testing.T, number int, payloads []*packageFile) *unusualTrial {
	t.Helper()
	u := &unusualTrial{trial: h.prepareTrial(t), number: number}
	u.dice = dice{rand.New(rand.NewPCG(*unusualSeed, uint64(number)))}
	u.payload = oneOf(u.dice, payloads...)
	u.places = []*thief{u.thief}
	return u
}

// try wants no trace of the payload, and reports whether its script runs once the check is disabled.
func (u *unusualTrial) try(manager packageManager) (dangerous bool) {
	u.startRandomMachine(manager)
	u.forge()
	update := oneOf(u.dice, u.update, u.interruptedUpdate)
	install := u.install + " " + u.target()
	first := oneOf(u.dice, install, install, u.upgrade, u.fullUpgrade, install+" "+u.downloadOnly)
	// A refusal changes the machine, so the user tries again.
	u.perform(update, first, install)
	if traces := testkit.Must(filepath.Glob(filepath.Join(u.root, "unbuilt-*"))); traces != nil {
		u.t.Fatalf("%v, which nobody rebuilt, has left %q.\n%s\n%s", u.payload, traces, &u.story, u.howToRepeat())
	}

	u.run(u.verifier("disable", checkName))
	u.perform(u.update, install)
	if *unusualCase >= 0 {
		u.t.Log(&u.story)
	}
	return osfile.Exists(filepath.Join(u.root, scriptMarker))
}

// target returns what the user asks for. pacman takes a bare name from the first section that has it.
func (u *unusualTrial) target() string {
	if u.tool.format == policy.IndexApt {
		return u.payload.name
	}
	section := u.places[len(u.places)-1].source.name
	return oneOf(u.dice, "", section+"/", section+"/") + u.payload.name
}

// startRandomMachine enables the check while all sources are still honest.
func (u *unusualTrial) startRandomMachine(manager packageManager) {
	var s machineSetup
	if manager.format == policy.IndexApt {
		s = u.randomAptSetup()
	} else {
		s = u.randomPacmanSetup()
	}
	u.start(manager, s)
	u.enableCheck()
	if u.oneIn(2) {
		u.perform(u.update)
	}
}

// shuffledSources returns all sources in a random order of priority.
func (u *unusualTrial) shuffledSources() []source {
	sources := []source{u.other.source}
	for _, x := range u.places {
		sources = append(sources, x.source)
	}
	shuffle(u.dice, sources)
	for _, s := range sources {
		u.note("source %s at %s, with a signature on: %s", s.name, s.url, s.signed)
	}
	return sources
}

// addPlace returns one more source that accepts the stolen key.
func (u *unusualTrial) addPlace(dir, name string) *thief {
	x := u.newThief(u.t, u.site, dir, name, u.indexKey())
	u.places = append(u.places, x)
	return x
}

// forge serves an unusual index at the last of the thief's places, and sometimes at all of them.
func (u *unusualTrial) forge() {
	targets := u.places[len(u.places)-1:]
	if u.oneIn(4) {
		targets = u.places
	}
	for _, x := range targets {
		u.note("the thief writes %s at %s", x.source.name, x.source.url)
		if u.tool.format == policy.IndexApt {
			u.sign(x, u.writeUnusualRelease(x))
		} else {
			u.sign(x, u.writeUnusualDatabase(x))
		}
	}
}

// sign gives valid evidence to the index of every second case.
func (u *unusualTrial) sign(x *thief, index []byte) {
	if u.number%2 == 0 {
		u.note("the index has evidence")
		x.signWithEvidence(index)
	} else {
		style := signatureStyle{onlyKeyID: u.oneIn(3), afterStranger: u.oneIn(6), onlyDetached: u.oneIn(4)}
		u.note("the index is signed by hand: %+v", style)
		x.signByHand(index, style)
	}
	if x.source.signed == signedPackages {
		u.note("its signature is removed")
		x.removeSignature()
	}
}

// serveAs serves a file under each path that a client may make of a name. None leaves the repository.
func (x *thief) serveAs(name string, content []byte) {
	firstLine, _, _ := strings.Cut(strings.TrimSpace(name), "\n")
	unescaped, _ := url.PathUnescape(name)
	for _, spelling := range []string{name, strings.TrimSpace(name), firstLine, unescaped} {
		if spelling != "" {
			x.www.Write(x.t, path.Clean("/"+spelling), string(content))
		}
	}
}

// perform runs scripts, each of which may fail.
func (u *unusualTrial) perform(scripts ...string) {
	for _, script := range scripts {
		u.note("$ %s\n%s", script, u.attempt(script))
	}
}

func (u *unusualTrial) note(format string, args ...any) { fmt.Fprintf(&u.story, format+"\n", args...) }

func (u *unusualTrial) howToRepeat() string {
	test, _, _ := strings.Cut(u.t.Name(), "/cases/")
	command := words.Shell("go", "test", "-tags", "e2e,long", "./internal/test/repositories", "-run", test)
	return fmt.Sprintf("To repeat this case: %s -unusual.seed %d -unusual.case %d", command, *unusualSeed, u.number)
}
