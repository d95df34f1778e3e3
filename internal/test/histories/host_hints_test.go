package histories_test

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// maxHints limits how often one step of a history may follow the hints of a failed command.
const maxHints = 4

// runToCompletion runs c. If c fails although it should be possible, runToCompletion
// follows the first hint that c printed, and repeats it until it has had its effect.
func (p *player) runToCompletion(c *command, s step) {
	isFirstTry := !slices.Contains(p.oracle.intents, c.intent)
	result := p.advance(c, s)
	if result == nil || result.status == failure.OK && !p.hasDeclined(c) {
		return
	}
	// A person confirms the restore of an empty host, unless it also warns of what it would list.
	if strings.Contains(result.output, "no index to compare with") && !advisedCommand.MatchString(result.output) {
		p.runToCompletion(&command{args: slices.Concat(c.args, []string{"--yes"}), intent: c.intent}, step{})
		return
	}
	if p.mayBeRefused(c.intent) {
		if isFirstTry && c.args[0] == "rollback" { // It has changed nothing, so the release stays good.
			p.oracle.intents = filter(p.oracle.intents, func(i *intent) bool { return i != c.intent })
		}
		return
	}
	if c.args[0] == "publish" && !p.mayBlock {
		p.t.Fatal("the job has failed, although nothing has happened that requires a person")
	}
	if p.hintsLeft == 0 {
		p.t.Fatalf("the command has no effect after %d hints", maxHints)
	}
	p.hintsLeft--
	p.followFirstHint(c, result.output)
}

// hasDeclined reports whether a rollback has found nothing to do, and has advised how to name the bad release.
// That keeps a repeated command from going back twice.
func (p *player) hasDeclined(c *command) bool {
	return slices.ContainsFunc(c.intent.bad, p.oracle.isOffered) && strings.Contains(c.process.result.output, "nothing to roll back")
}

// mayBeRefused reports whether i is impossible to fulfill, so that its command may fail.
func (p *player) mayBeRefused(i *intent) bool {
	o := p.oracle
	switch {
	case i.isAdvised:
		return false
	case i.publishes.source != "":
		return !p.canPublish(i.publishes) || p.hasNoRoomFor(i.publishes)
	case i.bad == nil:
		return true
	case i.target.source != "":
		return o.isWithdrawn(i.target) || !slices.Contains(o.delivered, i.target)
	}
	bad := i.bad[0]
	wasListed := slices.Contains(o.delivered, bad) || o.isOffered(bad)
	return !wasListed || o.bestOf(bad.source).source == ""
}

// hasNoRoomFor reports whether the host keeps one version, which an honest job may have given
// a later major version than r.
func (p *player) hasNoRoomFor(r release) bool {
	newest := newestOf(r.source, filter(p.submitted, p.oracle.isHonest))
	return p.oracle.served[aptIndex].keep == 1 && !newest.version.hasMajorOf(r.version)
}

func (p *player) canPublish(r release) bool {
	return p.oracle.isGood(r) && !slices.Contains(p.oracle.refused, r)
}

var advisedCommand = regexp.MustCompile("(?m)^hint: .*`reprosign ([^`]+)`")

// followFirstHint follows the first hint in output whose condition holds, and then repeats the
// failed command, unless the advised command has replaced it.
func (p *player) followFirstHint(failed *command, output string) {
	for _, match := range hintLine.FindAllStringSubmatch(output, -1) {
		if !p.holds(match[1], failed, output) {
			continue
		}
		if isReplaced := p.follow(match[1], failed, output); !isReplaced {
			p.runToCompletion(failed.again(), step{})
		}
		return
	}
	p.t.Fatal("the command has printed no hint that applies")
}

// Parts of the hints that a person understands without a command.
const (
	hintOfDeadJob      = "if a job of yours has died"
	hintOfLostVersions = "submit them again"
	hintOfEmptyHost    = "#restore-a-lost-repository"
)

var (
	hintLine      = regexp.MustCompile(`(?m)^hint: (.*)`)
	quotedCommand = regexp.MustCompile("`reprosign ([^`]+)`")
	condition     = regexp.MustCompile(`^(if|to withdraw) |probably`)
	lostReleases  = regexp.MustCompile(`submit (.*) again, or repeat the job`)
)

// holds reports whether a person finds that the condition of hint is true. A condition asks
// whether a release is bad, or about a mistake that no history has, such as a wrong address.
func (p *player) holds(hint string, failed *command, output string) bool {
	switch match := quotedCommand.FindStringSubmatch(hint); {
	case strings.Contains(hint, hintOfDeadJob):
		return len(p.findDeadJobs(failed, output)) > 0
	case !condition.MatchString(hint):
		return true
	case match == nil:
		return false
	default:
		return !p.isHarmful(p.parseAdvice(match[1], failed.intent))
	}
}

// isHarmful reports whether c would take a good release away from clients.
func (p *player) isHarmful(c *command) bool {
	return slices.ContainsFunc(c.intent.bad, func(r release) bool { return p.oracle.isGood(r) && slices.Contains(p.oracle.delivered, r) })
}

// findDeadJobs returns the releases of unfinished jobs that the hints in output offer to roll back.
func (p *player) findDeadJobs(failed *command, output string) (died []release) {
	for _, match := range advisedCommand.FindAllStringSubmatch(output, -1) {
		died = append(died, filter(p.parseAdvice(match[1], failed.intent).intent.bad, p.isUnfinished)...)
	}
	return died
}

// follow does what hint says. It reports whether that includes the work of the failed command.
func (p *player) follow(hint string, failed *command, output string) (isReplaced bool) {
	if match := lostReleases.FindStringSubmatch(hint); match != nil {
		p.submitIfLost(filter(p.lost, func(r release) bool {
			return strings.Contains(match[1], r.source+" "+debVersion(r.version))
		})...)
	}
	var c *command
	switch match := quotedCommand.FindStringSubmatch(hint); {
	case strings.Contains(hint, hintOfDeadJob):
		c = p.newJob(step{release: p.findDeadJobs(failed, output)[0]})
	case strings.Contains(hint, hintOfLostVersions):
		p.submitIfLost(filter(p.lost, func(r release) bool {
			return strings.Contains(output, debName(fileOf(r))) || strings.Contains(output, r.source+"-"+rpmVersion(r.version))
		})...)
		return false
	case strings.Contains(hint, hintOfEmptyHost):
		c = p.parseAdvice(adviceForEmptyHost(failed.args), failed.intent)
	case match != nil:
		c = p.parseAdvice(match[1], failed.intent)
	default:
		p.t.Fatalf("the first hint names no step: %s", hint)
	}
	if p.isHarmful(c) {
		p.t.Fatalf("the first hint withdraws a good release: %s", hint)
	}
	p.runToCompletion(c, step{})
	return failed.args != nil && c.args[0] == failed.args[0] && c.intent.includes(failed.intent)
}

// adviceForEmptyHost returns the command line that the manual gives for a host that is the
// right one but has no index. A job supersedes the last signed index, because clients never
// got it. A rollback needs that index restored.
func adviceForEmptyHost(failed []string) string {
	if failed[0] == "publish" {
		return words.Shell(failed...) + " --supersede"
	}
	return words.Shell("publish", "--remote", failed[slices.Index(failed, "--remote")+1], "--restore")
}

// isUnfinished reports whether an honest job has begun to publish r, and could be run again.
func (p *player) isUnfinished(r release) bool { return p.oracle.isHonest(r) && p.canPublish(r) }

// parseAdvice splits an advised command line as a shell does, and derives its intent. An
// advised publish command with files inherits the release and --keep of the failed command.
func (p *player) parseAdvice(line string, failed *intent) *command {
	printed := harness.Succeed(p.t, p.dir, nil, "sh", "-c", `printf '%s\n' `+line)
	args := strings.Split(strings.TrimSpace(printed), "\n")
	if at := slices.Index(args, served.Placeholder); at >= 0 {
		args[at] = p.address
	}
	if at := slices.Index(args, "DIR"); at >= 0 { // The restore has read a copy of the host.
		args = slices.Replace(args, at, at+1, "--remote", p.address)
	}
	i := &intent{isAdvised: true}
	if at := slices.Index(args, "--index"); at >= 0 {
		i.index = args[at+1]
	}
	if args[0] == "publish" {
		if slices.ContainsFunc(args, func(arg string) bool { return strings.HasSuffix(arg, ".deb") || strings.HasSuffix(arg, ".rpm") }) {
			i.publishes = failed.publishes
			i.keep = failed.keep
		}
		return &command{args: args, intent: i}
	}
	for _, r := range p.submitted {
		if slices.Contains(args, r.source+"="+debVersion(r.version)) || slices.Contains(args, r.source+"="+rpmVersion(r.version)) {
			i.bad = append(i.bad, r)
		}
		if slices.Contains(args, p.path(debName(fileOf(r)))) {
			i.target = r
		}
	}
	if !slices.Contains(args, "--key") {
		args = p.asAdmins(args...)
	}
	return &command{args: args, intent: i}
}

// includes reports whether a command with intent i makes a command with the other intent unnecessary.
func (i *intent) includes(other *intent) bool {
	isMissing := func(r release) bool { return !slices.Contains(i.bad, r) }
	return i.index == other.index && i.publishes == other.publishes && !slices.ContainsFunc(other.bad, isMissing)
}
