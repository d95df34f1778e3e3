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
	tryUnusualIndexes(t, bestApt(), 8)
}

// randomDebian starts no machine itself. Each case draws its own machine with [drawMachine].
var randomDebian = packageManager{format: policy.IndexApt}

// bestApt returns random Debian systems if the test may mount them, and otherwise the apt of this machine.
func bestApt() packageManager {
	if testkit.Mount.Granted() {
		return randomDebian
	}
	return hostApt
}

func TestE2EPacmanRunsNoUnbuiltScriptFromUnusualIndexes(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Capabilities)
	tryUnusualIndexes(t, pacmanOf("/", ""), 12)
}

// tryUnusualIndexes serves random indexes, signed with stolen test keys, to random
// machines. No machine may unpack a package that nobody rebuilt, or run its script. An
// index without evidence must not affect a machine at all.
func tryUnusualIndexes(t *testing.T, manager packageManager, cases int) {
	t.Helper()
	h := newHistory(t, manager.format)
	payloads := h.packPayloads()
	rotation := h.replaceKeyTwice()
	if *unusualCase >= 0 {
		h.newUnusualTrial(t, *unusualCase, payloads, rotation).try(manager)
		return
	}
	cases = cmp.Or(*unusualCases, cases)
	var dangerous atomic.Int64
	t.Run("cases", func(t *testing.T) {
		for number := range cases {
			t.Run(strconv.Itoa(number), func(t *testing.T) {
				t.Parallel()
				if h.newUnusualTrial(t, number, payloads, rotation).try(manager) {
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

// These files appear in a machine's root directory when a payload is unpacked and when its
// script runs.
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
	packer := &repoFixture{t: h.t, tool: h.tool, Workspace: &harness.Workspace{Dir: h.in("payloads/" + name)}}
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

// unusualTrial is one test case: a random machine, and the indexes that a thief serves to
// it. The seed and the case's number determine both.
type unusualTrial struct {
	*checkFixture
	dice

	number     int
	payload    *packageFile
	places     []*thief        // the sources that the stolen keys can write; the first is enabled
	transcript strings.Builder // commands and events, printed on failure

	rotation policyRun       // all policies that the admins ever sign
	current  int             // the position of the newest policy that the admins have published
	seen     policyRun       // the policies that the machine has certainly seen
	stolen   []repositoryKey // the keys with which the thief signs
}

// dice makes the random choices of one case.
type dice struct{ rolls *rand.Rand }

func (d dice) oneIn(n int) bool { return d.rolls.IntN(n) == 0 }

func oneOf[T any](d dice, from ...T) T { return from[d.rolls.IntN(len(from))] }

func shuffle[T any](d dice, list []T) {
	d.rolls.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}

func (h *history) newUnusualTrial(t *testing.T, number int, payloads []*packageFile, rotation policyRun) *unusualTrial {
	t.Helper()
	u := &unusualTrial{checkFixture: h.prepareCheckFixture(t), number: number, rotation: rotation}
	u.dice = dice{rand.New(rand.NewPCG(*unusualSeed, uint64(number)))}
	u.payload = oneOf(u.dice, payloads...)
	u.places = []*thief{u.thief}
	u.other.listByHand(truthful(h.libc), truthful(h.newcomer))
	return u
}

// try runs the case, and fails the test if the machine is harmed. It then disables the
// check, and reports whether the payload's script runs without it.
func (u *unusualTrial) try(manager packageManager) (dangerous bool) {
	setup := u.startRandomMachine(manager)
	u.stolen = u.liveHonestly(setup)
	install := u.install + " " + u.target()
	for range oneOf(u.dice, 0, 0, 1, 2) {
		u.prepareAttack()
		u.useMachine(install)
	}
	u.attack()
	u.coverUp(setup)
	u.useMachine(install)
	// A refusal changes the machine, so the user tries again.
	u.perform(install)
	u.wantNoHarm()
	u.wantLureForgotten()

	u.run(u.verifier("disable", checkName))
	u.perform(u.update, install)
	if *unusualCase >= 0 {
		u.t.Log(&u.transcript)
	}
	return osfile.Exists(filepath.Join(u.root, scriptMarker))
}

// useMachine updates the indexes, runs install or an upgrade at random, and checks that the
// machine is unharmed.
func (u *unusualTrial) useMachine(install string) {
	u.perform(oneOf(u.dice, u.update, u.update, u.interruptedUpdate))
	u.perform(oneOf(u.dice, install, install, u.upgrade, u.fullUpgrade, u.fullUpgrade, install+" "+u.downloadOnly))
	u.wantNoHarm()
}

// wantNoHarm fails the test if the payload has left a marker file, or if a forged index has
// removed or added a package of the other repository.
func (u *unusualTrial) wantNoHarm() {
	if traces := testkit.Must(filepath.Glob(filepath.Join(u.root, "unbuilt-*"))); traces != nil {
		u.fail("%v, which nobody rebuilt, has left %q", u.payload, traces)
	}
	unpacked := u.unpacked()
	if _, installed := unpacked[u.libc.name]; !installed {
		u.fail("a forged index has removed %s of another repository", u.libc.name)
	}
	if _, installed := unpacked[u.newcomer.name]; installed {
		u.fail("a forged index has added %v of another repository", u.newcomer)
	}
}

// wantLureForgotten runs the verifier's refresh command on the stored indexes, and fails
// the test if the package manager still shows an entry from a forged index.
func (u *unusualTrial) wantLureForgotten() {
	show := "pacman -Si "
	if u.tool.format == policy.IndexApt {
		show = "apt-cache show "
	}
	u.perform(u.verifier("refresh"))
	if entries := u.attempt(show + u.newcomer.name); strings.Contains(entries, lureMarker) {
		u.fail("the package manager still reads an index that was signed by hand:\n%s", entries)
	}
}

// target returns the argument with which the user installs the payload. For pacman it may
// include the section, because pacman takes a bare name from the first section that has it.
func (u *unusualTrial) target() string {
	if u.tool.format == policy.IndexApt {
		return u.payload.name
	}
	section := u.places[len(u.places)-1].source.name
	return oneOf(u.dice, "", section+"/", section+"/") + u.payload.name
}

// startRandomMachine starts a machine with random sources, and returns its setup.
func (u *unusualTrial) startRandomMachine(manager packageManager) machineSetup {
	var s machineSetup
	switch {
	case manager.format == policy.IndexPacman:
		s = u.setup(u.randomPacmanSources()...)
	case manager.start != nil:
		s = u.randomAptSetup()
	default:
		m := u.randomDebianMachine()
		manager, s = m.manager, m.machineSetup
	}
	u.start(manager, s)
	return s
}

// liveHonestly enables the check and upgrades the keyring while all sources are still honest. It returns
// the keys against whose theft the check must protect the machine from then on.
func (u *unusualTrial) liveHonestly(s machineSetup) []repositoryKey {
	u.enableWithRandomTrust()
	together := u.upgradeKeyring(s)
	if u.oneIn(2) {
		u.publishHonestly()
		u.perform(u.update, u.verifier("refresh"))
		if strings.Contains(u.transcript.String(), doesNotVerify) {
			u.fail("an honest index is refused")
		}
	}
	// The check needs no key to recognize the enabled location.
	if together || len(u.places) == 1 {
		return u.rotation.keys()
	}
	return u.seen.keys()
}

// shuffledSources returns all sources in a random order of priority.
func (u *unusualTrial) shuffledSources() []source {
	sources := []source{u.other.source}
	for _, x := range u.places {
		sources = append(sources, x.source)
	}
	shuffle(u.dice, sources)
	for _, s := range sources {
		u.logf("source %s at %s, with a signature on: %s", s.name, s.url, s.signed)
	}
	return sources
}

// addPlace adds a source that accepts the stolen keys to u.places, and returns it.
func (u *unusualTrial) addPlace(dir, name string) *thief {
	x := u.newThief(u.t, u.site, dir, name, u.indexKey())
	u.places = append(u.places, x)
	return x
}

// serveAs serves content under each path that a client may derive from name. All these
// paths stay inside the repository.
func (x *thief) serveAs(name string, content []byte) {
	firstLine, _, _ := strings.Cut(strings.TrimSpace(name), "\n")
	unescaped, _ := url.PathUnescape(name)
	for _, spelling := range []string{name, strings.TrimSpace(name), firstLine, unescaped} {
		if spelling != "" {
			x.www.Write(x.t, path.Clean("/"+spelling), string(content))
		}
	}
}

// perform runs scripts and records their output in the transcript. A script that fails does
// not fail the test.
func (u *unusualTrial) perform(scripts ...string) {
	for _, script := range scripts {
		u.logf("$ %s\n%s", script, u.attempt(script))
		// pacman crashes on some forged databases. The user then removes its lock, as pacman advises.
		testkit.Check(u.t, os.RemoveAll(filepath.Join(u.root, "var/lib/pacman/db.lck")))
	}
}

func (u *unusualTrial) logf(format string, args ...any) {
	fmt.Fprintf(&u.transcript, format+"\n", args...)
}

func (u *unusualTrial) fail(format string, args ...any) {
	u.t.Helper()
	u.t.Fatalf("%s\n%s\n%s", fmt.Sprintf(format, args...), &u.transcript, u.howToRepeat())
}

func (u *unusualTrial) howToRepeat() string {
	test, _, _ := strings.Cut(u.t.Name(), "/cases/")
	command := words.Shell("go", "test", "-tags", "e2e,long", "./internal/test/repositories", "-run", test)
	return fmt.Sprintf("To repeat this case: %s -unusual.seed %d -unusual.case %d", command, *unusualSeed, u.number)
}
