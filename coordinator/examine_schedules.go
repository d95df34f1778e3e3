package coordinator

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
)

// ofSchedules warns of each scheduled rebuilder (one that runs periodically, as from cron)
// whose pause between runs is longer than the settle time of one of its suites, so that it
// may miss releases. The settle time is how long a release waits for spare votes, counted
// from its opening or from its quorum. Suites with a settle time of 0 are ignored.
func ofSchedules(p *policy.Policy, work map[string]WorkView, now attest.Time) []health.Finding {
	var findings []health.Finding
	for i := range p.Rebuilders {
		name := p.Rebuilders[i].Key.Name()
		pause := work[name].pause(now)
		suites := suitesThatSettleWithin(p, name, pause)
		if len(suites) == 0 {
			continue
		}
		suite := slices.MinFunc(suites, func(a, b policy.Suite) int { return cmp.Compare(a.Settle, b.Settle) })
		findings = append(findings, health.Finding{
			Level: health.Warning, Topic: health.Rebuilders, Name: "schedule/" + name, Role: health.RoleRebuilder, Party: name,
			Text: fmt.Sprintf("rebuilder %s pauses for %v between its runs, but suite %s waits only %v for further votes; "+
				"so releases may be signed without its vote, and those that need it wait for its next run", name, pause, suite.Name, suite.Settle),
			Advice: "ask its operator to run it more often, or " + longerSettleAdvice(p, pause) +
				"; see docs/reference/scheduled-rebuilders.md, \"Fit the suite to the schedule\"",
		})
	}
	return findings
}

// pause returns the time from the last heartbeat of a scheduled agent (a process of the
// rebuilder) to its next run, to the nearest minute. The result is negative if the
// announced run precedes that heartbeat.
//
// Only agents that are online ([AgentStatus.Online]) count, and of several the last in
// w.Agents. pause returns 0 if there is none, or if one is permanent (has no next run).
func (w WorkView) pause(now attest.Time) policy.Seconds {
	var pause time.Duration
	for _, a := range w.Agents {
		if !a.Status(now).Online() {
			continue
		}
		if a.Next.IsZero() {
			return 0
		}
		pause = a.Next.Time().Sub(a.Seen.Time()).Round(time.Minute)
	}
	return policy.Seconds(pause / time.Second)
}

// suitesThatSettleWithin returns the suites of rebuilder whose settle time is shorter than pause.
// It leaves out those with a settle time of 0, whose admins have chosen not to wait for spare votes.
func suitesThatSettleWithin(p *policy.Policy, rebuilder string, pause policy.Seconds) []policy.Suite {
	var suites []policy.Suite
	for _, s := range p.Suites {
		if slices.Contains(s.Rebuilders, rebuilder) && 0 < s.Settle && s.Settle < pause {
			suites = append(suites, s)
		}
	}
	return suites
}

// longerSettleAdvice returns the advice on how to raise the settle time above pause, so
// that releases wait for the rebuilder.
func longerSettleAdvice(p *policy.Policy, pause policy.Seconds) string {
	const buildAllowance = policy.Seconds(30 * 60)
	settle := pause + buildAllowance
	// The flag --settle applies to every suite, and a suite's settle time must not exceed
	// its deadline. If a deadline is too short, advise one that leaves room for three runs.
	if slices.ContainsFunc(p.Suites, func(s policy.Suite) bool { return s.Deadline < settle }) {
		return fmt.Sprintf("have an admin set settle to %v, and deadline to at least %v, with `reprosign policy edit --key KEY`", settle, 3*pause+buildAllowance)
	}
	return fmt.Sprintf("have an admin run `reprosign policy edit --settle %v --key KEY`", settle)
}
