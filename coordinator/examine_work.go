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
