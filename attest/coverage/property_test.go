package coverage_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

var propertySeeds = flag.Uint64("versions.seeds", 60, "how many random histories to try for each format")

// The test knows what each file really is, and remembers every index. The signer has only the last
// index and a few bytes about each file that has left.
func TestNoClientGetsALowerVersionUnlessTheAdminsSignedSomethingAboutThePackage(t *testing.T) {
	t.Parallel()
	for _, f := range []format{aptFormat, pacmanFormat} {
		t.Run(string(f.name), func(t *testing.T) {
			t.Parallel()
			for seed := range *propertySeeds {
				newLife(t, f, seed).run()
			}
		})
	}
}

// highestVersion is the highest version of lib in a random index.
const highestVersion = 6

// life is a repository whose publisher tries to take the clients of the package lib back.
type life struct {
	*repository

	t      *testing.T
	format format
	random *rand.Rand
	steps  []string

	listed     []entry               // by the last signed index
	releases   map[int]attest.Digest // by the version of lib
	gone       map[int]bool          // the versions of which anybody has withdrawn a file
	firstSeen  map[label]attest.Time // when each file was first in a decided index
	offers     []offer
	statements []statement
	stolen     bool // the first admin's key is declared stolen
}

// client reads some lists for one architecture.
type client struct{ architecture, lists string }

// offer is a file of lib that a client would have chosen at some time.
type offer struct {
	client client
	file   label
}

// statement is an exemption or a withdrawal by the admins.
type statement struct {
	file    label
	until   attest.Time // zero for a withdrawal
	byThief bool
}

func newLife(t *testing.T, f format, seed uint64) *life {
	t.Helper()
	l := &life{
		repository: newRepository(t, attest.IndexReport), t: t, format: f, random: rand.New(rand.NewPCG(seed, 0)),
		steps: []string{fmt.Sprint("seed ", seed)}, releases: map[int]attest.Digest{}, gone: map[int]bool{}, firstSeen: map[label]attest.Time{},
	}
	for version := range highestVersion + 1 {
		if l.random.IntN(5) > 0 {
			l.rebuild(version)
		}
	}
	// The repository begins with whatever it had before reprosign.
	l.publishEntries([]entry{l.randomEntry()}, true)
	rule := pick(l, attest.IndexRules()...)
	keeps := l.random.IntN(3) > 0
	l.note("rule %s, keep_exempted %t", rule, keeps)
	l.nextPolicy(t, func(p *policy.Policy) {
		p.Suites[0].Indexes[0].Rule = rule
		p.Suites[0].Indexes[0].KeepExempted = keeps
	})
	return l
}

func pick[T any](l *life, from ...T) T { return from[l.random.IntN(len(from))] }

func (l *life) note(format string, args ...any) {
	l.steps = append(l.steps, fmt.Sprintf(format, args...))
}

func (l *life) fail(format string, args ...any) {
	l.t.Helper()
	l.t.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(l.steps, "\n"))
}

func (l *life) run() {
	rare := []func(){l.exemptDriver, l.exemptDriver, l.exemptLib, l.withdrawAsAdmin, l.withdrawAsPublisher, l.rebuildLate, l.wait, l.declareTheft}
	for range 60 {
		if l.random.IntN(5) == 0 {
			pick(l, rare...)()
		} else {
			l.publishEntries(l.randomIndex(), l.random.IntN(8) > 0)
		}
	}
	l.checkUpgrade()
}

func (l *life) randomFile() label {
	// Most files are for the same machines, so that they meet.
	architecture := pick(l, append([]string{"all", l.format.architectures[0], l.format.architectures[0]}, l.format.architectures...)...)
	return label{"lib", l.random.IntN(highestVersion + 1), architecture}
}

func (l *life) randomDriver() label { return label{"driver", l.random.IntN(2), "all"} }

// randomEntry returns a file of lib, an unrelated file that is called lib, or a file with a false version.
func (l *life) randomEntry() entry {
	e := entry{label: l.randomFile(), list: pick(l, append([]string{l.format.lists[0]}, l.format.lists...)...)}
	e.file = pick(l, e.label, e.label, e.label, l.randomDriver(), l.randomFile())
	return e
}

// randomIndex keeps some entries of the last signed index, may rename or move one of them, and adds some.
func (l *life) randomIndex() []entry {
	entries := slices.DeleteFunc(slices.Clone(l.listed), func(entry) bool { return l.random.IntN(2) == 0 })
	if len(entries) > 0 && l.random.IntN(4) == 0 {
		entries[0].name = "renamed"
	}
	if len(entries) > 0 && l.random.IntN(3) == 0 {
		entries[len(entries)-1].list = pick(l, l.format.lists...)
	}
	for range l.random.IntN(3) {
		entries = append(entries, l.randomEntry())
	}
	if l.format.name == policy.IndexPacman {
		return entries[max(0, len(entries)-1):] // A database has one version of a package.
	}
	return entries
}

// rebuild has a version of lib decided for all architectures.
func (l *life) rebuild(version int) {
	l.note("rebuild version %d", version)
	var files []attest.Artifact
	for _, architecture := range append([]string{"all"}, l.format.architectures...) {
		file := label{"lib", version, architecture}
		files = append(files, evidencetest.File(l.t, l.format.fileName(file), file.content()))
	}
	slices.SortFunc(files, func(a, b attest.Artifact) int { return strings.Compare(a.Name, b.Name) })
	release := l.OpenVersion(l.t, evidencetest.Suite, "lib", fmt.Sprintf("%d-1", version), 1)
	release.Decide(l.t, l.World, files...)
	l.follow(l.t)
	l.releases[version] = release.ID
}

func (l *life) isDecided(file label) bool {
	return file.name == "lib" && !l.releases[file.version].IsZero()
}

func (l *life) rebuildLate() {
	if file := l.randomFile(); !l.isDecided(file) {
		l.rebuild(file.version)
	}
}

func (l *life) wait() {
	l.note("wait")
	l.now += 10
}

func (l *life) exemptDriver() { l.exemptFile(l.randomDriver()) }

func (l *life) exemptLib() { l.exemptFile(l.randomFile()) }

func (l *life) exemptFile(file label) {
	l.now++
	s := statement{file: file, until: l.now + 10, byThief: !l.stolen && l.random.IntN(2) == 0}
	l.note("exempt %+v", s)
	l.exemptUntil(l.t, l.format.asPackage(file), s.until, l.adminOf(s), l.Admins[2])
	l.statements = append(l.statements, s)
}

func (l *life) adminOf(s statement) attest.SigningKey {
	if s.byThief {
		return l.Admins[0]
	}
	return l.Admins[1]
}

// withdrawAsAdmin withdraws only files of lib, because a withdrawal counts for the package as which a file is listed.
func (l *life) withdrawAsAdmin() {
	if len(l.listed) == 0 {
		return
	}
	e := pick(l, l.listed...)
	if e.file != e.label {
		return
	}
	l.now++
	s := statement{file: e.file, byThief: !l.stolen && l.random.IntN(2) == 0}
	l.note("withdraw %+v", s)
	l.LogWithdrawal(l.t, l.adminOf(s), attest.Withdrawal{Role: attest.RoleAdmin, File: s.file.sha256(), At: l.now})
	l.follow(l.t)
	l.statements = append(l.statements, s)
	l.gone[s.file.version] = true
}

func (l *life) withdrawAsPublisher() {
	if len(l.listed) == 0 {
		return
	}
	file := pick(l, l.listed...).file
	if !l.isDecided(file) || l.gone[file.version] {
		return
	}
	l.note("the publisher withdraws %v", file)
	l.LogWithdrawal(l.t, l.Publisher, attest.Withdrawal{Role: attest.RolePublisher, Release: l.releases[file.version]})
	l.follow(l.t)
	l.gone[file.version] = true
}

func (l *life) declareTheft() {
	if !l.stolen {
		l.note("declare the theft")
		l.stealFirstAdmin(l.t)
		l.stolen = true
	}
}

// publishEntries has an index decided if the signer allows it. Unless it is signed too, no client sees it.
func (l *life) publishEntries(entries []entry, sign bool) (refused []string) {
	text, now := l.format.read(l.t, entries)
	result := l.publishListing(l.t, text, now)
	for _, p := range result.Problems {
		refused = append(refused, p.Why)
	}
	if refused != nil {
		return refused
	}
	l.note("at %d, decide %v; signed: %t", l.now, entries, sign)
	for _, e := range entries {
		l.firstSeen[e.file] = cmp.Or(l.firstSeen[e.file], l.now)
	}
	if sign {
		l.lastSigned = now
		l.listed = entries
		for _, c := range l.format.clients() {
			l.checkClient(c)
		}
	}
	return nil
}

func (f format) clients() (clients []client) {
	for _, architecture := range f.architectures {
		for _, lists := range append([]string{strings.Join(f.lists, " ")}, f.lists...) {
			clients = append(clients, client{architecture, lists})
		}
	}
	return clients
}

// choose returns the entries with the highest version that a client reads.
func (c client) choose(listed []entry) (newest []entry) {
	for _, e := range listed {
		isForMachine := e.architecture == c.architecture || e.architecture == "all"
		switch {
		case e.name != "lib" || !isForMachine || !strings.Contains(c.lists, e.list):
		case newest == nil || e.version > newest[0].version:
			newest = []entry{e}
		case e.version == newest[0].version:
			newest = append(newest, e)
		}
	}
	return newest
}

// checkClient fails if a client would choose a lower version than it was offered before.
func (l *life) checkClient(c client) {
	choices := c.choose(l.listed)
	for _, e := range choices {
		// The client then gets bytes that the admins have signed for. The signer cannot know their package.
		isExempt := slices.ContainsFunc(l.statements, func(s statement) bool { return s.file == e.file && s.until != 0 })
		if isExempt && (e.file != e.label || !l.isDecided(e.file)) {
			continue
		}
		for _, o := range l.offers {
			if o.client == c && e.version < l.floorOf(o) {
				l.fail("the client %v goes back from %v to %v", c, o.file, e)
			}
		}
	}
	for _, e := range choices {
		// Under the rule report, the publisher can give any version to a file that nobody has rebuilt.
		counts := l.isDecided(e.file) || l.rules.Rule != attest.IndexReport
		if e.file == e.label && counts {
			l.offers = append(l.offers, offer{c, e.file})
		}
	}
}

// floorOf returns the version to which the admins have let the clients of an offer go back.
func (l *life) floorOf(o offer) int {
	floor := o.file.version
	for _, s := range l.statements {
		switch {
		case s.file.name != "lib":
		case s.byThief && l.stolen && l.isDecided(s.file):
		case s.until == 0 && s.file == o.file:
			return 0
		case s.until == 0 && !l.isDecided(o.file):
			return 0 // The withdrawn file may have replaced a file whose version the log does not know.
		case l.firstSeen[o.file] < s.until:
			floor = min(floor, s.file.version)
		}
	}
	return floor
}

// checkUpgrade fails if the history keeps an honest publisher from going on. The publisher lists a new
// version, and beside it all rebuilt versions that are not withdrawn.
func (l *life) checkUpgrade() {
	next := label{"lib", highestVersion + 1, l.format.architectures[0]}
	l.rebuild(next.version)
	entries := []entry{{next, next, l.format.lists[0]}}
	for version := range highestVersion + 1 {
		old := label{"lib", version, next.architecture}
		if l.isDecided(old) && !l.gone[version] && l.format.name == policy.IndexApt {
			entries = append(entries, entry{old, old, l.format.lists[0]})
		}
	}
	refused := l.publishEntries(entries, true)
	if len(refused) == 1 && strings.Contains(refused[0], "exempt this file once") {
		l.now++
		l.exemptUntil(l.t, l.format.asPackage(next), l.now+10, l.Admins[1], l.Admins[2])
		refused = l.publishEntries(entries, true)
	}
	if refused != nil {
		l.fail("the upgrade is refused: %q", refused)
	}
}
