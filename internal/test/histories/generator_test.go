package histories_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// unbuiltSource is the source that no rebuilder can build.
const unbuiltSource = "blob"

// generator writes a random history. It applies each step to an oracle, to know which files
// are listed.
type generator struct {
	history
	randomSource

	oracle *oracle
	built  []file // in the order of their releases

	// The current event is about this index and this source.
	index, source string
}

func generate(seed uint64, events int, formats []*format) history {
	g := &generator{randomSource: randomSource{rand.New(rand.NewPCG(seed, 0))}}
	g.settings = settings{format: pick(g, formats...), fromGit: g.oneIn(3), oneSuite: g.oneIn(3), keepExempted: !g.oneIn(4)}
	g.oracle = newOracle(g.format)
	for range events {
		g.index = pick(g, stableIndex, stableIndex, stableIndex, testingIndex)
		g.source = pick(g, "app", "app", "app", "app", "app", "tool")
		if g.index == testingIndex && g.oneIn(3) {
			g.source = unbuiltSource
		}
		if len(g.listed()) == 0 {
			g.release()
		}
		pick(g,
			g.release, g.release, g.release, g.release, g.release, g.promote, g.discontinue, g.removeOldVersion,
			g.rollBackLast, g.rollBackLast, g.rollBackLast, g.rollBackVersion, g.rollBackToFiles, g.withdraw, g.lift,
			g.tryToGoBack, g.tryToGoBack, g.tryFalseRelations, g.changeInstallation,
		)()
		g.clearWithdrawn()
	}
	// Whatever has happened, the next release must get through.
	g.index, g.source = stableIndex, "app"
	g.release()
	return g.history
}

// randomSource makes the random choices of a generator.
type randomSource struct{ *rand.Rand }

func (d randomSource) oneIn(n int) bool { return d.IntN(n) == 0 }

func pick[T any](d interface{ IntN(int) int }, from ...T) T { return from[d.IntN(len(from))] }

// write appends a step to the history, and reports whether the oracle expects it to
// succeed.
func (g *generator) write(words ...string) bool {
	line := strings.Join(strings.Fields(strings.Join(words, " ")), " ")
	g.script += line + "\n"
	return g.oracle.take(parseStep(line)) == failure.OK
}

func spell(prefix string, files []file) string {
	var words []string
	for _, f := range files {
		words = append(words, prefix+f.String())
	}
	return strings.Join(words, " ")
}

func (g *generator) expected() *expectedIndex { return g.oracle.indexes[g.index] }
func (g *generator) listed() []file           { return ofSource(g.expected().listed, g.source) }
func (g *generator) published() []file        { return ofSource(g.expected().published, g.source) }

func (g *generator) pickRelease(among []file) []file {
	return ofRelease(g.built, pick(g, among...).release())
}

func (g *generator) submit(files []file) {
	if g.source != unbuiltSource {
		g.write("submit", spell("", files))
	}
}

func (g *generator) publish(add, remove []file, flags ...string) {
	g.write("publish", g.index, spell("", add), spell("--remove=", remove), strings.Join(flags, " "))
}

// release publishes a higher version, sometimes in two commands, and sometimes in both indexes.
func (g *generator) release() {
	files := g.buildNext()
	g.submit(files)
	if len(files) > 1 && g.oneIn(10) {
		g.upgradeTo(files[:1])
		g.publish(files[1:], nil)
		return
	}
	g.upgradeTo(files)
	if g.oneIn(6) {
		g.promote()
	}
}

// upgradeTo publishes higher versions. It removes withdrawn files, and often the files that have no successor.
func (g *generator) upgradeTo(files []file) {
	x := g.expected()
	remove := filter(g.listed(), g.oracle.isWithdrawn)
	if g.oneIn(2) || g.uncoversOlder(files, remove) {
		isLeftOver := func(n need) bool { return !slices.Contains(x.needsMetBy(files...), n) }
		remove = union(remove, filter(g.listed(), func(f file) bool { return slices.ContainsFunc(x.needsMetBy(f), isLeftOver) }))
	}
	var flags []string
	if g.format.keepsVersions && g.oneIn(5) {
		flags = append(flags, fmt.Sprint("--keep=", pick(g, 1, 2, 2, 3)))
	}
	if g.oneIn(10) {
		flags = append(flags, "--interrupted")
	}
	g.publish(files, remove, flags...)
}

// uncoversOlder reports whether a command would take some machine to a lower version than it is offered now.
// docs/spec/coverage.md says that a file for all architectures does not hide the files of one architecture.
func (g *generator) uncoversOlder(add, remove []file) bool {
	before := g.expected().plainRepository
	after := before.after(add, remove, 0)
	return hasLowerOffer(before, after) || hasLowerOffer(withoutFilesForAll(before), withoutFilesForAll(after))
}

func withoutFilesForAll(r plainRepository) plainRepository {
	r.listed = filter(r.listed, func(f file) bool { return f.architecture != allArchitectures })
	return r
}

func hasLowerOffer(before, after plainRepository) bool {
	earlier := before.offers()
	for n, f := range after.offers() {
		if f.version.isBelow(earlier[n].version) {
			return true
		}
	}
	return false
}

// promote publishes the newest good release wherever it is an upgrade. That release may have been lifted.
func (g *generator) promote() {
	good := filter(ofSource(g.built, g.source), func(f file) bool { return !g.oracle.withdrawn[f] })
	if len(good) == 0 {
		return
	}
	newest := good[len(good)-1].release()
	for _, g.index = range indexes {
		isOvertaken := slices.ContainsFunc(g.published(), func(f file) bool { return newest.version.isBelow(f.version) })
		if !isOvertaken && len(ofRelease(g.listed(), newest)) == 0 && g.mayReturn(ofRelease(g.published(), newest)) {
			g.upgradeTo(ofRelease(good, newest))
		}
	}
}

// mayReturn follows a limit in docs/spec/coverage.md: a replaced file returns only as an upgrade of a listed file.
func (g *generator) mayReturn(files []file) bool {
	x := g.expected()
	isUnmet := func(n need) bool { return x.offers()[n] == file{} }
	return !overlap(files, x.takenBack) || !slices.ContainsFunc(x.needsMetBy(files...), isUnmet)
}

// discontinue removes a package, or an architecture.
func (g *generator) discontinue() {
	example := pick(g, g.listed()...)
	remove := filter(g.listed(), func(f file) bool { return f.architecture == example.architecture })
	if g.oneIn(2) || g.uncoversOlder(nil, remove) {
		remove = filter(g.listed(), func(f file) bool { return f.name == example.name })
	}
	g.publish(nil, remove)
}

func (g *generator) removeOldVersion() {
	if remove := ofRelease(g.listed(), g.listed()[0].release()); !g.uncoversOlder(nil, remove) {
		g.publish(nil, remove)
	}
}

func (g *generator) rollBack(what string) bool {
	return g.write("rollback", g.index, what, pick(g, "", "--twice", "--twice", "--countersign", "--elsewhere", "--interrupted"))
}

func (g *generator) rollBackLast() { g.rollBack(g.source) }

func (g *generator) rollBackVersion() { g.rollBack(pick(g, g.listed()...).release().String()) }

// rollBackToFiles goes back to any earlier release that has the same packages as the newest listed release.
func (g *generator) rollBackToFiles() {
	newest := g.listed()[len(g.listed())-1].release()
	current := ofRelease(g.listed(), newest)
	wanted := g.pickRelease(g.published())
	isEarlier := func(a, b file) bool {
		return a.name == b.name && a.architecture == b.architecture && a.version.isBelow(b.version) && !g.oracle.withdrawn[a]
	}
	if slices.EqualFunc(wanted, current, isEarlier) {
		g.rollBack(spell("", wanted))
	}
}

func (g *generator) withdraw() {
	if files := g.pickRelease(g.published()); !g.oracle.withdrawn[files[0]] {
		g.write("withdraw", spell("", files))
		g.publish(nil, nil)
	}
}

func (g *generator) lift() {
	if withdrawn := filter(g.published(), g.oracle.isWithdrawn); len(withdrawn) > 0 {
		g.write("lift", spell("", g.pickRelease(withdrawn)))
	}
	if g.oneIn(2) {
		g.promote()
	}
}

// clearWithdrawn removes withdrawn files from both indexes, in one of the ways that the
// manual describes.
func (g *generator) clearWithdrawn() {
	for _, g.index = range indexes {
		withdrawn := filter(g.listed(), g.oracle.isWithdrawn)
		if len(withdrawn) == 0 {
			continue
		}
		if g.oneIn(3) && !g.uncoversOlder(nil, withdrawn) {
			g.publish(nil, withdrawn)
		}
		if g.oneIn(4) || !g.rollBack(withdrawn[0].release().String()) {
			g.release()
		}
	}
}

// tryToGoBack adds a step in which the publisher tries to offer older files without the
// admins. An earlier rollback, in either index, may have permitted exactly these files.
func (g *generator) tryToGoBack() {
	if g.source == unbuiltSource {
		return // docs/design/threats/repositories.md states that the log does not know such versions.
	}
	x := g.expected()
	old := g.pickRelease(ofSource(g.built, g.source))
	if g.oneIn(2) {
		old = []file{pick(g, old...)}
	}
	if higher := x.filesAbove(old...); g.oracle.goesBack(x, x.after(old, higher, 0)) {
		g.publish(old, higher)
	}
}

func (g *generator) tryFalseRelations() {
	if x := g.expected(); x.requiresRebuilds {
		victim := pick(g, g.listed()...)
		g.write("sign", g.index, spell("", without(x.listed, []file{victim})), victim.String()+",conflicts=firewall")
	}
}

func (g *generator) changeInstallation() {
	if g.oneIn(4) {
		g.restoreServer()
		return
	}
	g.write(pick(g, "replace-admin", "replace-publisher", "publish "+g.index+" --restore"))
}

// restoreServer adds steps that lose a release and its index in a restore, and then repeat
// them as docs/reference/restore.md describes.
func (g *generator) restoreServer() {
	g.write("back-up")
	files := g.buildNext()
	g.submit(files)
	g.upgradeTo(files)
	g.write("restore-server")
	g.submit(files)
	g.publish(nil, nil)
}
