package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/service/about"
	"github.com/reprosign/reprosign/internal/service/health"
)

// examineWork returns the health findings that come from the database: about rebuilders,
// unsigned releases, votes that contradict a decision, exemptions from the rules of
// indexes, and signed indexes.
func (e *Examiner) examineWork(ctx context.Context, reports health.Reports) ([]health.Finding, error) {
	p := &e.config.Trust.Newest().Policy
	now := attest.At(time.Now())
	work, err := e.config.Reader.Work(ctx)
	if err != nil {
		return nil, err
	}
	idle, err := e.examineIdle(ctx, reports, work, now)
	if err != nil {
		return nil, err
	}
	stuck, err := e.examineStuck(ctx, p, work, now)
	if err != nil {
		return nil, err
	}
	dissent, err := e.examineDissent(ctx)
	if err != nil {
		return nil, err
	}
	suspects, err := e.examineSuspects(ctx, p)
	if err != nil {
		return nil, err
	}
	exemptions, err := e.examineExemptions(ctx, p, now)
	if err != nil {
		return nil, err
	}
	indexes, err := e.examineIndexes(ctx)
	if err != nil {
		return nil, err
	}
	waits, err := e.examineWaits(ctx, p)
	return slices.Concat(ofRebuilders(p, reports, work, now), ofSchedules(p, work, now), idle, stuck, dissent, suspects, exemptions, indexes, waits), err
}

// examineStuck reports the releases that cannot be signed unless somebody acts, because
// they lack votes or because signing fails.
func (e *Examiner) examineStuck(ctx context.Context, p *policy.Policy, work map[string]WorkView, now attest.Time) ([]health.Finding, error) {
	stuck, err := FindStuck(ctx, e.config.Reader, p, work, now)
	if err != nil {
		return nil, err
	}
	unsigned, err := e.config.Store.Unsignable(ctx, stuckListed)
	stuck.Releases = slices.Concat(unsigned.Releases, stuck.Releases)
	stuck.Count += unsigned.Count
	if err != nil || stuck.Count == 0 {
		return nil, err
	}
	return []health.Finding{ofStuck(stuck)}, nil
}

// examineWaits reports on the releases that are open, paused after a restore, queued or
// affected by a stolen key, and on steps that have been pending for too long.
func (e *Examiner) examineWaits(ctx context.Context, p *policy.Policy) ([]health.Finding, error) {
	counts, err := e.config.Reader.Counts(ctx)
	if err != nil {
		return nil, err
	}
	signing, err := e.config.Store.Signing(ctx)
	if err != nil {
		return nil, err
	}
	paused, err := e.examinePaused(ctx)
	if err != nil {
		return nil, err
	}
	inQueue, err := e.examineQueue(ctx)
	if err != nil {
		return nil, err
	}
	unopened := slices.Concat(paused, inQueue)
	findings := ofStolenReleases(counts)
	// Do not report "no release waits" if requests are paused or queued.
	if open := waitingReleases(counts, signing); open.Level != health.OK || len(unopened) == 0 {
		findings = append(findings, open)
	}
	findings = append(findings, unopened...)
	// Allow two checkpoint intervals: an index may wait for the checkpoint of its
	// predecessor, and then for its own.
	waits, err := e.config.Store.Waits(ctx, health.LongWait+2*p.CheckpointInterval.Duration())
	for _, w := range waits {
		findings = append(findings, w.Finding())
	}
	return findings, err
}

// ofRebuilders reports on the processes of each rebuilder, and on whether each suite has
// enough rebuilders online.
func ofRebuilders(p *policy.Policy, reports health.Reports, work map[string]WorkView, now attest.Time) []health.Finding {
	var findings []health.Finding
	online := map[string]int{} // processes, by rebuilder
	for i := range p.Rebuilders {
		name := p.Rebuilders[i].Key.Name()
		rebuilderReports := reports.Of(health.RoleRebuilder, name)
		// An agent (a process of the rebuilder) sends health reports more often than the
		// heartbeats in work, so an overdue report reveals its absence sooner.
		status := func(a AgentView) AgentStatus {
			if slices.ContainsFunc(rebuilderReports, func(r health.Report) bool { return r.ID == a.Name && r.Silent() }) {
				return AgentMissing
			}
			return a.Status(now)
		}
		for _, a := range work[name].Agents {
			if status(a).Online() {
				online[name]++
			}
		}
		for _, a := range work[name].Agents {
			findings = append(findings, ofAgent(name, a, status(a), online[name] > 0, now))
		}
	}
	isOnline := func(name string) bool { return online[name] > 0 }
	isUpToDate := func(name string) bool {
		return slices.ContainsFunc(work[name].Agents, func(a AgentView) bool { return a.Version == about.Version() })
	}
	findings = append(findings, health.OfRebuilders(p, isOnline, isUpToDate, now.Time())...)
	// A recent outage on the coordinator's side can explain a silent rebuilder, but not a
	// wrong key.
	for i, f := range findings {
		if f.Topic != health.RebuilderKey {
			findings[i] = reports.Excuse(f)
		}
	}
	return append(findings, ofOperators(p, online)...)
}

// ofAgent returns the finding about the process a of rebuilder. anyOnline is true if any
// process of that rebuilder is online.
func ofAgent(rebuilder string, a AgentView, status AgentStatus, anyOnline bool, now attest.Time) health.Finding {
	f := health.Finding{Level: health.OK, Topic: health.Agent, Name: rebuilder + "/" + a.Name, Role: health.RoleRebuilder, Party: rebuilder}
	ago := policy.Seconds(now-min(now, a.Seen)).String() + " ago"
	description := "was last seen " + ago
	switch status {
	case AgentRunning:
	case AgentScheduled:
		description += fmt.Sprintf(", and runs again at %v", a.Next)
	case AgentStopped:
		f.Level, description = health.Note, "was stopped "+ago
		if !anyOnline && now >= a.Seen.Add(health.SilentAfter) {
			f.Level, f.Advice = health.Warning, "ask its operator to start it"
		}
	case AgentWrongKey:
		// Findings with this topic are also shown to users who wait for a release.
		f.Level = health.Problem
		f.Topic = health.RebuilderKey
		description = "builds nothing, because its key is not the one in the policy"
		f.Advice = "its operator must correct the setting `key` and restart it; it then builds the waiting releases"
	case AgentMissing:
		f.Level, description = health.Warning, "is missing: it "+description
		f.Advice = "ask its operator to run `reprosign doctor`; if other processes of the rebuilder run, this finding goes away after a day"
	}
	f.Text = fmt.Sprintf("process %s of %s %s", words.Plain(a.Name), rebuilder, description)
	// Add the details of the process, if it has reported them.
	if a.Slots > 0 {
		const gib = 1 << 30
		f.Text += fmt.Sprintf(" (version %s, %s, %.1f GiB free)", cmp.Or(a.Version, "unknown"), words.Count(a.Slots, "slot"), float64(a.FreeBytes)/gib)
	}
	return f
}

func ofStuck(s Stuck) health.Finding {
	count, first := words.Count(s.Count, "release"), s.Releases[0]
	if s.More {
		count = "at least " + count
	}
	var others []string
	for _, r := range s.Releases[1:] {
		others = append(others, fmt.Sprintf("%s %s (release %s)", r.Source, r.Version, r.Release.Short()))
	}
	if len(others) > 0 {
		first.Why += "; also " + strings.Join(others, ", ")
	}
	if more := s.Count - len(s.Releases); more > 0 {
		first.Why += fmt.Sprintf(" and %d more", more)
	}
	return health.Finding{
		Level: health.Warning, Topic: health.Releases, Name: "stuck",
		Text: fmt.Sprintf("%s cannot be signed unless somebody acts; %s %s (release %s): %s", count, first.Source, first.Version, first.Release.Short(), first.Why),
		Advice: fmt.Sprintf("`reprosign explain %v` says what the release is waiting for; fix that, or, if another request replaces the release, its publisher ends it with `%s`",
			first.Release, reason.WithdrawReplaced(first.Release)),
	}
}

// waitingReleases reports how many releases are being built, are held because operators
// disagree, or wait for the log or for signatures. counts is indexed by suite and state,
// and signing is the number of logged releases that wait for signatures.
func waitingReleases(counts map[string]map[bus.State]int, signing int) health.Finding {
	building := 0
	held := 0
	agreed := signing
	for _, byState := range counts {
		building = building + byState[bus.StateBuilding]
		held = held + byState[bus.StateHeld]
		agreed = agreed + byState[bus.StateAgreed]
	}
	f := health.Finding{Level: health.OK, Topic: health.Releases, Text: "no release waits"}
	if building+held+agreed > 0 {
		f.Level, f.Advice = health.Note, "`reprosign list` shows them, and `reprosign explain RELEASE` what each waits for"
		f.Text = fmt.Sprintf("open releases: %d wait for rebuilders, %d are held by dissent, %d wait for the signer or the log", building, held, agreed)
	}
	return f
}

// pendingVote identifies a vote that a release is waiting for.
type pendingVote struct {
	rebuilder string
	release   attest.Digest
}

// examineIdle reports rebuilders that are running but have built nothing for
// [health.LongWait], although a release waits for their vote. Their task or vote was lost,
// or they refuse the task. It checks the open releases with the nearest deadlines.
func (e *Examiner) examineIdle(ctx context.Context, reports health.Reports, work map[string]WorkView, now attest.Time) ([]health.Finding, error) {
	// Rebuild e.idle in each call, so that a vote's clock restarts when its rebuilder is no
	// longer idle.
	before := e.idle
	e.idle = map[pendingVote]time.Time{}
	open, err := e.config.Reader.NextDeadlines(ctx, stuckExamined)
	// After a recent outage of the bus or the database, heartbeats and votes may only be
	// delayed.
	if err != nil || len(open) == 0 || reports.Interrupted {
		return nil, err
	}
	votes, err := e.config.Reader.VotesOf(ctx, releaseIDs(open))
	if err != nil {
		return nil, err
	}
	var findings []health.Finding
	for _, r := range open {
		for _, v := range votes[r.Release] {
			if v.View != policy.ViewPending || !work[v.Rebuilder].isIdle(now) {
				continue
			}
			vote := pendingVote{v.Rebuilder, r.Release}
			since, known := before[vote]
			if !known {
				since = time.Now()
			}
			e.idle[vote] = since
			if time.Since(since) >= health.LongWait {
				findings = append(findings, ofIdle(v.Rebuilder, r))
			}
		}
	}
	return findings, nil
}

// isIdle reports whether the rebuilder is building nothing, and one of its processes is
// running and has sent a recent heartbeat.
func (w WorkView) isIdle(now attest.Time) bool {
	return len(w.Building) == 0 && slices.ContainsFunc(w.Agents, func(a AgentView) bool {
		return a.Status(now) == AgentRunning && now < a.Seen.Add(health.LongWait)
	})
}

// ofIdle returns the finding that rebuilder is idle although r waits for it. Findings about
// one process are named REBUILDER/PROCESS; this one is about no particular process.
func ofIdle(rebuilder string, r Listed) health.Finding {
	return health.Finding{
		Level: health.Warning, Topic: health.Agent, Name: rebuilder + "/", Role: health.RoleRebuilder, Party: rebuilder,
		Text:   fmt.Sprintf("rebuilder %s builds nothing, although %s %s (release %s) waits for it", rebuilder, r.Source, r.Version, r.Release.Short()),
		Advice: "ask its operator what its log says about the release; if the log says nothing, the bus has not delivered the task",
	}
}

const (
	// stuckExamined is how many open releases are examined at each end: those with the
	// nearest deadlines, and the newest. Rebuilders take tasks in order, so those in
	// between mostly just wait for their turn. The number is small because the dashboard's
	// home page reads their votes.
	stuckExamined = 50
	// stuckListed is how many stuck releases are described.
	stuckListed = 5
	// unseenAfter is how long a release waits for a rebuilder that has never sent a
	// heartbeat, before the rebuilder counts as absent. Rebuilders of the oldest version
	// send none.
	unseenAfter = time.Hour
)

// Stuck describes releases that cannot be signed unless somebody acts.
type Stuck struct {
	Releases []StuckRelease // the first few, which are described in detail
	// Count includes the releases that are not in Releases.
	Count int
	More  bool // not all open releases were examined, so Count may be too low
}

// StuckRelease is a release that cannot be signed unless somebody acts.
type StuckRelease struct {
	Listed

	Why  string            // one sentence without a full stop; contains no digest
	Code policy.ReasonCode // the machine-readable form of Why

	Absent bool // it waits for rebuilders that have no process online, and Why begins with their names
}

// FindStuck counts the stuck releases, and describes up to stuckListed of them. It
// examines the 50 open releases with the nearest deadlines, and the 50 newest that are
// being built. work holds the rebuilders' heartbeats, by rebuilder name.
//
// A release is stuck if it is held (too many operators built different files), or if
// fewer operators than the threshold have built it or are expected to. A rebuilder is not
// expected to build it in two cases:
//
//   - It has no process online. See unseenAfter for an exception.
//   - It has reported a failure other than a restart, and is not building again.
//
// FindStuck uses only public data, so the result reveals nothing about builds whose
// digests are still secret.
func FindStuck(ctx context.Context, r Reader, p *policy.Policy, work map[string]WorkView, now attest.Time) (Stuck, error) {
	open, more, err := oldestAndNewest(ctx, r)
	if err != nil || len(open) == 0 {
		return Stuck{}, err
	}
	votes, err := r.VotesOf(ctx, releaseIDs(open))
	if err != nil {
		return Stuck{}, err
	}
	stuck := Stuck{More: more}
	for _, release := range open {
		suite, err := p.Suite(release.Suite)
		if err != nil {
			continue // a new policy has removed the suite, so the release is about to expire
		}
		expected, absent := expectedOperators(release, votes[release.Release], work, now)
		if release.State != bus.StateHeld && expected >= suite.Threshold {
			continue
		}
		stuck.Count++
		if len(stuck.Releases) == stuckListed {
			continue
		}
		why := ""
		if len(absent) > 0 {
			why = "no process of " + Absence(absent, work, now) + "; "
		}
		stuck.Releases = append(stuck.Releases, StuckRelease{Listed: release, Why: why, Absent: len(absent) > 0})
	}
	return stuck, addReasons(ctx, r, stuck.Releases)
}

// Stuck reports whether v is being built, and fewer operators than the threshold have built
// it or are expected to. absent names the rebuilders that v waits for and that have no
// process online. One that has never sent a heartbeat is absent only after unseenAfter.
func (v *View) Stuck(work map[string]WorkView, now attest.Time) (stuck bool, absent []string) {
	expected, absent := expectedOperators(Listed{Release: v.Release, Opened: v.Opened}, v.Votes, work, now)
	return v.State == bus.StateBuilding && expected < v.Threshold, absent
}

func releaseIDs(releases []Listed) []attest.Digest {
	ids := make([]attest.Digest, len(releases))
	for i, r := range releases {
		ids[i] = r.Release
	}
	return ids
}

// oldestAndNewest returns the open releases with the nearest deadlines, followed by the
// newest ones that are being built. more reports whether others in between may be being
// built; it does not account for held releases.
func oldestAndNewest(ctx context.Context, r Reader) (open []Listed, more bool, err error) {
	open, err = r.NextDeadlines(ctx, stuckExamined)
	if err != nil || len(open) < stuckExamined {
		return open, false, err
	}
	newest, err := r.Listing(ctx, Filter{State: bus.StateBuilding}, stuckExamined)
	newest = slices.DeleteFunc(newest, func(l Listed) bool { return slices.Contains(open, l) })
	slices.Reverse(newest)
	return append(open, newest...), len(newest) == stuckExamined, err
}

// expectedOperators counts the operators that have built release or are expected to. absent
// names the rebuilders that the release waits for, but that are not online. One that has
// never sent a heartbeat is absent only after unseenAfter.
func expectedOperators(release Listed, votes []VoteView, work map[string]WorkView, now attest.Time) (expected int, absent []string) {
	operators := map[string]bool{}
	for _, v := range votes {
		// seen is false if the rebuilder has never sent a heartbeat. v.View is the status
		// of its vote.
		w, seen := work[v.Rebuilder]
		switch failed := v.View == policy.ViewBuildFailed || v.View == policy.ViewInfraError; {
		// The rebuilder has voted, or is building the release now.
		case !failed && v.View != policy.ViewPending, slices.Contains(w.Building, release.Release):
			operators[v.Operator] = true
		// The rebuilder has failed for another cause than a restart, and is not building
		// again. It is neither expected nor absent.
		case failed && v.Cause != attest.CauseRestart:
		// Its vote is pending, or a restart ended its build. It is expected if it is
		// online, or may be a rebuilder that sends no heartbeats.
		case w.Online(now), !seen && now < release.Opened.Add(unseenAfter):
			operators[v.Operator] = true
		default:
			absent = append(absent, v.Rebuilder)
		}
	}
	return len(operators), absent
}

// addReasons appends each release's stored reason, which names failures and dissent, to its
// Why, and sets its Code.
func addReasons(ctx context.Context, r Reader, stuck []StuckRelease) error {
	if len(stuck) == 0 {
		return nil
	}
	ids := make([]attest.Digest, len(stuck))
	for i, release := range stuck {
		ids[i] = release.Release
	}
	views, err := r.ReleasesOf(ctx, ids)
	for _, v := range views {
		s := &stuck[slices.Index(ids, v.Release)]
		s.Code = v.Code
		if s.Absent { // the absent rebuilders are the main reason, and the stored kind does not describe that
			s.Code.Kind = policy.ReasonOther
		}
		s.Why += v.Reason
	}
	return err
}

// dissentWindow is how long dissent (a vote for other files than the majority built) and a
// [Suspect] are reported.
const dissentWindow = 7 * 24 * time.Hour

// LateDissent is a logged or signed release for which some rebuilders voted for other
// files, without stopping it. They voted either after the votes were closed, or earlier and
// within the suite's max_dissent.
type LateDissent struct {
	Release      attest.Digest
	Source       string
	Version      string
	Architecture string
	Rebuilders   []string // sorted
}

// examineDissent warns of recent dissent on releases that the signer has decided to sign.
// The dissenting vote has not stopped the signature, so only a person can still act on it.
func (e *Examiner) examineDissent(ctx context.Context) ([]health.Finding, error) {
	newest, count, err := e.config.Reader.LateDissent(ctx, dissentWindow, stuckListed)
	if err != nil || count == 0 {
		return nil, err
	}
	parts := []string{"dissent on " + words.Count(count, "decided release")}
	for _, d := range newest {
		parts = append(parts, fmt.Sprintf("%s built other files for %s %s (release %s)", words.And(d.Rebuilders), d.Source, d.Version, d.Release.Short()))
	}
	if more := count - len(newest); more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return []health.Finding{{
		Level: health.Warning, Topic: health.Releases, Name: "late-dissent", Text: strings.Join(parts, "; "),
		Advice: fmt.Sprintf("`reprosign explain %s` shows who differs and how; if the decided files may be wrong, withdraw the release", newest[0].Release.Short()),
	}}, nil
}

// Suspect is a release that was not signed because builds differed, and whose diagnosis
// suggests that the machine of a publisher or a rebuilder is faulty or compromised.
type Suspect struct {
	Release   attest.Digest
	Source    string
	Version   string
	Diagnosis bus.Diagnosis
}

// examineSuspects warns of machines that may be compromised. A later release that is signed does not
// end the warning, because an attacker who was caught once would let the next build pass.
func (e *Examiner) examineSuspects(ctx context.Context, p *policy.Policy) ([]health.Finding, error) {
	newest, count, err := e.config.Store.Suspects(ctx, suiteNames(p), dissentWindow, stuckListed)
	if err != nil || count == 0 {
		return nil, err
	}
	first := newest[0]
	text := fmt.Sprintf("%s was not signed. %s", first.title(), first.Diagnosis.Text)
	if count > 1 {
		text += " " + describeOthers(newest[1:], count-1)
	}
	advice := fmt.Sprintf("`reprosign explain %s` shows what differs, and what to do; when the cause is known, an admin ends this warning with "+
		"`reprosign withdraw %[1]s --only-release --reason examined --as admin --key ADMIN-KEY`", first.Release.Short())
	return []health.Finding{{
		Level: health.Warning, Topic: health.Releases, Name: suspectName(newest), Text: strings.TrimSuffix(text, "."), Advice: advice,
	}}, nil
}

func suspectName(suspects []Suspect) string {
	var releases []attest.Digest
	for _, s := range suspects {
		releases = append(releases, s.Release)
	}
	return health.SuspectName(releases)
}

func (s Suspect) title() string {
	return fmt.Sprintf("%s %s (release %s)", s.Source, s.Version, s.Release.Short())
}

// describeOthers returns a sentence about count further suspects, which lists those in
// named.
func describeOthers(named []Suspect, count int) string {
	var titles []string
	for _, s := range named {
		titles = append(titles, s.title())
	}
	if count > len(named) {
		titles = append(titles, words.Count(count-len(named), "more release"))
	}
	return "A machine also built something else for " + words.And(titles) + "."
}

func suiteNames(p *policy.Policy) []string {
	var names []string
	for _, suite := range p.Suites {
		names = append(names, suite.Name)
	}
	return names
}

// ofStolenReleases warns as long as any release is in the state [bus.StateStolen]: it relied on a
// key that was later declared stolen, and no other release has confirmed its files. counts
// holds the number of releases by suite and state.
func ofStolenReleases(counts map[string]map[bus.State]int) []health.Finding {
	stolen := 0
	for _, byState := range counts {
		stolen += byState[bus.StateStolen]
	}
	if stolen == 0 {
		return nil
	}
	return []health.Finding{{
		Level: health.Warning, Topic: health.Releases, Name: string(bus.StateStolen),
		Text: words.Count(stolen, "release") + " needed a key that is declared stolen, and no other keys have confirmed the files",
		Advice: "`reprosign list --state stolen` shows them; to have each confirmed, repeat its `reprosign submit` command with --again, " +
			"or else withdraw it (docs/operate/stolen-key.md)",
	}}
}

// ofOperators returns a finding for each operator that has several rebuilders, or several
// processes online. The finding is a reminder that an operator has one vote however many
// machines it runs, or a warning if two of its rebuilders build the same releases. online
// maps a rebuilder's name to its number of online processes.
func ofOperators(p *policy.Policy, online map[string]int) []health.Finding {
	var findings []health.Finding
	for _, operator := range policydiff.Operators(p) {
		rebuilders := policydiff.RebuildersOf(p, operator)
		if len(rebuilders) == 1 && online[rebuilders[0].Key.Name()] <= 1 {
			continue
		}
		parts := make([]string, len(rebuilders))
		for i, r := range rebuilders {
			parts[i] = fmt.Sprintf("%d of %s", online[r.Key.Name()], policydiff.DescribeRebuilders(r))
		}
		f := health.Finding{
			Level: health.Note, Topic: health.Rebuilders, Name: "operator/" + operator,
			Text: fmt.Sprintf("operator %s has one vote; its processes online: %s", operator, words.And(parts)),
		}
		if duplicates := policydiff.DescribeDuplicates(p, operator); duplicates != "" {
			f.Level = health.Warning
			f.Text = duplicates
			f.Advice = policydiff.DuplicatesAdvice
		}
		findings = append(findings, f)
	}
	return findings
}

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
