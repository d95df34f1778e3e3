package histories_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
)

// randomHostHistories returns histories by their names. The flags can choose other seeds.
func randomHostHistories(count uint64, events int) map[string]hostHistory {
	all := map[string]hostHistory{}
	for i := range cmp.Or(*seedCount, count) {
		seed := *firstSeed + i
		all[fmt.Sprint("seed ", seed)] = generateForHost(seed, events)
	}
	return all
}

// hostGenerator writes a random history of a host. It does not know which of its commands succeed.
type hostGenerator struct {
	hostHistory
	randomSource

	projects   []string
	released   map[string][]release // by project
	project    string               // of the current event
	hasPartner bool
}

func generateForHost(seed uint64, events int) hostHistory {
	g := &hostGenerator{randomSource: randomSource{rand.New(rand.NewPCG(seed, 1))}, released: map[string][]release{}}
	g.kind = pick(g, branch, branch, bucket)
	if g.kind == bucket {
		events = events * 2 / 3 // rclone is slow to start.
	}
	g.projects = []string{"app", "app", "app", pick(g, "tool", debsOnly)}
	g.project = "app"
	g.write("job", g.next(), pick(g, "", "", "--keep=1", "--keep=2"), pick(g, "", "", "", g.stop("--dies", jobActions)))
	g.write("job", g.next())
	backUpAt := g.IntN(2 * events)
	restoreAt := min(backUpAt+g.IntN(3), events-1)
	for i := range events {
		g.project = pick(g, g.projects...)
		if i == backUpAt {
			g.write("back-up")
		}
		if g.released[g.project] == nil {
			g.write("job", g.next())
		}
		pick(g, g.release, g.runOldJob, g.changePolicy, g.changePolicy, g.refusePush, g.refuseFile, g.killJob, g.killJob, g.overlap, g.overlap, g.steal, g.steal, g.rollBack, g.rollBack, g.rollBack)()
		if i == restoreAt && backUpAt < events {
			g.write("restore-server", pick(g, "", "--idle", "--idle"))
		}
		if g.oneIn(4) {
			g.write("doctor")
		}
	}
	// Whatever has happened, the next release must get through.
	g.project = pick(g, g.projects...)
	last := g.next()
	g.write("job", last)
	g.write("want", last)
	return g.hostHistory
}

func (g *hostGenerator) write(words ...any) {
	g.script += strings.Join(strings.Fields(fmt.Sprintln(words...)), " ") + "\n"
}

// next returns a new release of the current project.
func (g *hostGenerator) next() release {
	r := release{g.project, version{number: len(g.released[g.project]) + 1}}
	g.released[g.project] = append(g.released[g.project], r)
	return r
}

// recent returns one of the last three releases of the current project.
func (g *hostGenerator) recent() release {
	all := g.released[g.project]
	return pick(g, all[max(len(all)-3, 0):]...)
}

var (
	jobActions      = []action{verdict, newFiles, signature, signature, signature, upload, upload, upload}
	rollbackActions = []action{verdict, newFiles, withdrawal, withdrawal, permission, signature, signature, upload, upload}
)

// stop returns a flag that kills or holds a command before one of its actions.
func (g *hostGenerator) stop(flag string, actions []action) string {
	counts := map[action]int{verdict: 2, withdrawal: 3, permission: 2, signature: 2}
	a := pick(g, actions...)
	if g.kind == bucket {
		counts[download] = 3
		counts[upload] = 7
		if flag == "--dies" && g.oneIn(6) {
			a = pick(g, download, readBack)
		}
	}
	return fmt.Sprintf("%s=%v", flag, moment{a, 1 + g.IntN(max(counts[a], 1))})
}

func (g *hostGenerator) release() {
	g.write("job", g.next(), pick(g, "", "--prune", "--prune", "--keep=1", "--keep=2 --prune"))
}

func (g *hostGenerator) runOldJob() { g.write("job", g.recent(), pick(g, "", "--prune")) }

func (g *hostGenerator) refuseFile() {
	r := g.next()
	if r.source != debsOnly && g.oneIn(2) {
		g.write("refuse", fileOf(r), "--rpm")
	} else {
		g.write("refuse", fileOf(r))
	}
	g.write("job", r)
}

// refusePush has the host refuse the uploads of one job or rollback.
func (g *hostGenerator) refusePush() {
	command := g.rollback()
	if g.oneIn(2) {
		command = fmt.Sprint("job ", g.next())
	}
	g.write(command, "--refused="+string(pick(g, newFiles, upload, upload, upload)))
}

// changePolicy replaces a key, or lets the partner join.
func (g *hostGenerator) changePolicy() {
	if !g.hasPartner && g.oneIn(3) {
		g.hasPartner = true
		g.write("partner")
		return
	}
	g.write("new-key", "--of="+pick(g, aptIndex, rpmIndex, "packages", "packages", "publisher", "admin"))
}

func (g *hostGenerator) killJob() {
	g.write("job", g.next(), pick(g, "", "--prune"), g.stop("--dies", jobActions))
}

// rollback returns a rollback in one of its three forms.
func (g *hostGenerator) rollback() string {
	return "rollback " + pick(g, g.project, g.project, g.recent().String(), fileOf(g.recent()).String())
}

func (g *hostGenerator) rollBack() {
	g.write(g.rollback(), pick(g, "", "", g.stop("--dies", rollbackActions)), pick(g, "", "--twice"))
}

// overlap runs a second command, completely or in part, while the first command is held.
func (g *hostGenerator) overlap() {
	g.startCommand("--held")
	g.project = pick(g, g.projects[0], g.projects[len(g.projects)-1])
	second := pick(g, "", "", "--held", "--dies")
	g.startCommand(second)
	g.write("resume", pick(g, "", "", "", g.stop("--dies", []action{signature, upload})))
	if second == "--held" {
		g.write("resume")
	}
}

// startCommand writes a job or a rollback, which stops as flag says unless flag is empty.
func (g *hostGenerator) startCommand(flag string) {
	var command, stop string
	actions := jobActions
	if g.released[g.project] != nil && g.oneIn(4) {
		command = g.rollback()
		actions = rollbackActions
	} else {
		command = fmt.Sprint("job ", g.next(), pick(g, "", "", " --prune"))
	}
	if flag != "" {
		stop = g.stop(flag, actions)
	}
	g.write(command, stop)
}

// steal uses CI's secret. The maintainer has signed a pre-release, which the next honest release does not reach.
func (g *hostGenerator) steal() {
	candidate := release{g.project, version{number: len(g.released[g.project]) + 2, isCandidate: true}}
	index := pick(g, "", "", "--index=apt", "--index=rpm")
	switch g.IntN(7) {
	case 0:
		g.write("thief", candidate, index)
	case 1:
		g.write("thief", candidate, index)
		g.write("thief", "--remove="+fileOf(candidate).String(), index)
	case 2:
		g.write("thief", g.recent(), index)
	case 3:
		g.write("thief --label --index=apt")
	case 4:
		g.write("thief --empty", index)
	case 5:
		g.write("thief", pick(g, "--keep=1", "--keep=3"), index)
	default:
		g.write("thief-withdraw", g.recent())
	}
}
