package histories_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheHostServesWhatWasAnnouncedInNamedHistories(t *testing.T) {
	t.Parallel()
	playOnHosts(t, namedHostHistories, playInProcess)
}

func TestTheHostServesWhatWasAnnouncedInRandomHistories(t *testing.T) {
	t.Parallel()
	playOnHosts(t, randomHostHistories(2, 3), playInProcess)
}

func playInProcess(p *player, script string) { p.play(script, p.runInProcess) }

// playOnHosts gives each history its own server and host, so that a seed also fails when it runs alone.
func playOnHosts(t *testing.T, histories map[string]hostHistory, play func(p *player, script string)) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(histories)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := &player{host: newHost(newVendor(t), histories[name].kind), oracle: &hostOracle{}, isRandom: strings.HasPrefix(name, "seed ")}
			defer func() {
				if t.Failed() {
					t.Logf("the history (on a %s):\n%s", p.kind, strings.Join(p.taken, "\n"))
				}
			}()
			play(p, histories[name].script)
		})
	}
}

// player takes the steps of a history as the people in it would, and shows the host to the oracle after each command.
type player struct {
	*host

	oracle       *hostOracle
	program      program
	taken        []string // the lines of the script so far
	held         []*command
	tearing      *command // the last command that has stopped during its upload to a bucket
	isRandom     bool
	lastRollback *command
	thiefs       []attest.Digest // the requests of the indexes that the thief has had signed

	mayBlock   bool // something has happened that may block jobs until somebody follows a hint
	hasStopped bool // a command has died or was held
	hintsLeft  int  // for the current step
	atBackup   struct{ releases, intents int }
}

// command is an honest call of reprosign.
type command struct {
	args   []string
	intent *intent

	process   *process
	stoppedAt moment
}

func (p *player) play(script string, run program) {
	p.program = run
	for line := range strings.Lines(strings.TrimSpace(script)) {
		p.taken = append(p.taken, strings.TrimSpace(line))
		p.t.Logf("step %d: %s", len(p.taken), strings.TrimSpace(line))
		p.hintsLeft = maxHints
		p.take(parseStep(line))
	}
}

func (p *player) take(s step) {
	switch s.verb {
	case "job":
		p.runToCompletion(p.newJob(s), s)
	case "rollback":
		c := p.newRollback(s)
		p.lastRollback = c
		p.runToCompletion(c, s)
		if s.has("--twice") {
			p.runToCompletion(c.again(), step{})
		}
	case "repeat-rollback":
		p.advance(p.lastRollback.again(), step{})
	case "resume":
		if len(p.held) > 0 { // Otherwise the command has ended before its moment.
			c := p.held[0]
			p.held = p.held[1:]
			p.runToCompletion(c, s)
		}
	case "refuse":
		index := aptIndex
		if s.has("--rpm") {
			index = rpmIndex
		}
		p.refuse(index, s.files[0])
		p.oracle.refused = append(p.oracle.refused, s.files[0].release())
	case "thief":
		p.publishAsThief(s)
	case "thief-withdraw":
		p.withdrawAsThief(s.release)
	case "back-up":
		p.backUp()
		p.atBackup.releases = len(p.submitted)
		p.atBackup.intents = len(p.oracle.intents)
	case "restore-server":
		p.restoreServer()
		if !s.has("--idle") {
			p.catchUpAsInManual()
		}
	case "new-key":
		p.replaceKey(s.value("--of"))
	case "partner":
		p.addPartner()
	case "doctor":
		p.followDoctor()
	case "want":
		for _, index := range indexesOf(s.release) {
			if got := p.oracle.served[index].offer(s.release.source); got != s.release {
				p.t.Fatalf("index %s offers %v, want %v", index, got, s.release)
			}
		}
	default:
		p.t.Fatalf("unknown step %q", s.verb)
	}
}

func (p *player) newJob(s step) *command {
	args := append([]string{"publish", "--remote", p.address}, p.build(s.release)...)
	if s.keep > 0 {
		args = append(args, fmt.Sprint("--keep=", s.keep))
	}
	if s.has("--prune") {
		args = append(args, "--prune=0")
	}
	return &command{args: args, intent: &intent{publishes: s.release, keep: s.keep, prunes: s.has("--prune")}}
}

func (p *player) newRollback(s step) *command {
	bad := s.release
	argument := bad.source + "=" + debVersion(bad.version)
	i := &intent{}
	switch {
	case len(s.files) > 0:
		argument = p.store(s.files...)[0]
		i.target = s.files[0].release()
		bad = p.oracle.offer(i.target.source)
	case bad.version == version{}:
		argument = bad.source
		bad = cmp.Or(p.oracle.offer(bad.source), newestOf(bad.source, p.oracle.delivered))
	}
	if i.target.version.isBelow(bad.version) {
		i.bad = []release{bad}
	}
	return &command{args: p.asAdmins("rollback", argument, "--remote", p.address), intent: i}
}

func (p *player) asAdmins(args ...string) []string {
	return append(args, "--key="+p.path(firstAdmin), "--key="+p.path(secondAdmin))
}

// again returns a new call with the same arguments.
func (c *command) again() *command { return &command{args: c.args, intent: c.intent} }

// advance starts or resumes a command, and judges the host when the command has ended, has died or is held as
// s says. It returns nil unless the command has ended by itself.
func (p *player) advance(c *command, s step) *outcome {
	o := p.oracle
	p.settle()
	before := o.served
	statementsBefore, _ := p.readLog()
	isResumed := c.process != nil
	wasUploading := p.kind == bucket && c.stoppedAt.action == upload

	result := p.runUntilStop(c, s)

	hasSucceeded := result != nil && result.status == failure.OK
	isUploading := p.kind == bucket && c.stoppedAt.action == upload
	if isUploading {
		p.tearing = c
	}
	o.isTorn = !hasSucceeded && (o.isTorn || isUploading)
	o.isOverwritten = !hasSucceeded && (o.isOverwritten || wasUploading)
	statements, withdrawn := p.readLog()
	testkit.Check(p.t, o.judge(p.currentView(), withdrawn))
	if standIns := p.findStandIns(); standIns != nil {
		p.t.Fatalf("the host has stand-ins: %v", standIns)
	}
	// A resumed command may have signed before another command made its plan impossible.
	if result != nil && !hasSucceeded && !isResumed && statements != statementsBefore {
		p.t.Fatalf("the command has failed, but has added %d statements to the log", statements-statementsBefore)
	}
	isComplete := hasSucceeded && !p.hasDeclined(c)
	if isComplete {
		testkit.Check(p.t, o.judgeSuccess(c.intent, before, result.output))
	}
	hasPublishedAll := isComplete && c.args[0] == "publish" && c.intent.index == ""
	if hasPublishedAll && strings.Contains(result.output, "held back") {
		p.t.Fatal("the job warns of an index that it has published")
	}
	p.judgeDoctor(hasPublishedAll && !isResumed) // Another job may have had a later index signed meanwhile.
	return result
}

// runUntilStop is [player.advance] without the judgement.
func (p *player) runUntilStop(c *command, s step) *outcome {
	stopAt := s.moment()
	if c.process == nil {
		p.oracle.intents = append(p.oracle.intents, c.intent)
		c.process = p.start(c.args, s)
	} else {
		p.running.Store(c.process)
		c.process.resume(stopAt)
	}
	if isStopped := c.process.wait(); !isStopped && !c.process.isRefused {
		result := &c.process.result
		p.t.Logf("status %d:\n%s", result.status, result.output)
		if stopAt.action != "" && !p.isRandom {
			p.t.Fatalf("the command has ended before %v", stopAt)
		}
		return result
	}
	c.stoppedAt = stopAt
	p.hasStopped = true
	p.mayBlock = p.mayBlock || c.args[0] == "rollback" // It may have withdrawn only half of a release.
	if s.value("--held") != "" {
		p.held = append(p.held, c)
		return nil
	}
	c.process.kill()
	<-c.process.ended
	p.t.Logf("stopped before %v:\n%s", stopAt, c.process.result.output)
	if c.process.isRefused && c.process.result.status == failure.OK {
		p.t.Fatal("the command has succeeded, although the host has refused its upload")
	}
	return nil
}

func (p *player) start(args []string, s step) *process {
	p.t.Logf("$ reprosign %s", words.Shell(args...))
	started := newProcess(p.t, s)
	p.running.Store(started)
	started.start(p.t, p.program, p.URL, args)
	return started
}

func (p *player) replaceKey(owner string) {
	switch owner {
	case "publisher":
		p.replacePublisher()
	case "admin":
		p.replaceAdmin()
	case "packages":
		p.replaceCertificate(packageKey)
	default:
		p.replaceCertificate(owner)
	}
}

// restoreServer restores the server, and notes the releases that can be submitted again.
func (p *player) restoreServer() {
	p.restore()
	p.mayBlock = true
	p.lost = filter(p.submitted[p.atBackup.releases:], func(r release) bool { return !p.oracle.isWithdrawn(r) })
	p.judgeDoctor(false)
}

// catchUpAsInManual submits the lost releases again, and repeats the lost rollbacks. It also
// repeats a job that has left half an upload in a bucket.
func (p *player) catchUpAsInManual() {
	p.submitIfLost(p.lost...)
	if p.oracle.isTorn && p.tearing.args[0] == "publish" {
		p.runToCompletion(p.tearing.again(), step{})
	}
	for _, i := range p.oracle.intents[p.atBackup.intents:] {
		for _, bad := range i.bad {
			p.advance(p.newRollback(step{release: bad}), step{}) // It is refused if the server has lost that release too.
		}
	}
}
