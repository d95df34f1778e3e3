package monitor

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
)

// auditor checks the entries of one log in order, from the first, and returns alarms about
// them. Its follower turns each entry into a [translog.Fact], which records what the entry
// means and whether it is valid. The follower also keeps the state that results from the
// facts so far, such as the policy in force and the decided file names.
type auditor struct {
	log      *Log
	trust    evidence.Trust
	follower *translog.Follower
	signed   map[string]int64 // number of logged signatures, by certificate
	// signedUnder holds, by decision, the policy that was in force when its signatures were
	// logged. It has an entry only if that policy declares keys stolen and is newer than
	// the policy under which the decision was made.
	signedUnder map[subject]*policy.Version

	exemptions []exemption
	complaints []complaint // queued until takeComplaints is called
}

func newAuditor(l *Log, trust evidence.Trust, chain *policy.Chain) *auditor {
	return &auditor{log: l, trust: trust, follower: translog.NewFollower(chain), signed: map[string]int64{}, signedUnder: map[subject]*policy.Version{}}
}

// read audits the next entries of the log, and returns their facts and alarms. If it
// returns an error, the entries whose facts it returns have still been applied.
func (a *auditor) read(entries []translog.Entry) (facts []translog.Fact, alarms []Alarm, err error) {
	for _, e := range entries {
		fact, err := a.follower.Read(e)
		if err != nil {
			return facts, alarms, err
		}
		alarms = append(alarms, a.examine(e.Index, &fact)...)
		a.queueComplaint(&e, &fact)
		if err := a.learn(fact); err != nil {
			return facts, alarms, err
		}
		facts = append(facts, fact)
	}
	return facts, alarms, nil
}

// learn applies fact to the follower and to the auditor's own state.
func (a *auditor) learn(fact translog.Fact) error {
	if err := a.follower.Learn(fact); err != nil {
		return err
	}
	if decided, made := signaturesOf(&fact); made.Count > 0 {
		a.learnStolen(decided)
		a.signed[made.Certificate] += int64(made.Count)
	}
	a.learnExemption(&fact)
	return nil
}

// haltAlarm converts an error of read into an alarm that explains why the log cannot be
// read beyond the next entry. It returns false if err has no such alarm.
func (a *auditor) haltAlarm(err error) (Alarm, bool) {
	at := a.follower.Size()
	cause := fmt.Sprintf("entry %d", at)
	switch {
	case errors.Is(err, translog.ErrMissingBody):
		return alarm(MissingBody, cause, "%v", err).withEntry(at, attest.Digest{}), true
	case errors.Is(err, translog.ErrOldPolicy):
		return alarm(OldPolicy, cause, "%v", err).withEntry(at, attest.Digest{}), true
	case errors.Is(err, policy.ErrOtherChain):
		return alarm(OtherChain, cause, "%v", err).withEntry(at, attest.Digest{}), true
	case errors.Is(err, policy.ErrUnreadable):
		return alarm(UnreadablePolicy, cause, "%v", err).withEntry(at, attest.Digest{}), true
	}
	return Alarm{}, false
}

// examine returns the alarms for the entry at index, including those that only announce a
// valid entry. It must be called before learn applies fact.
func (a *auditor) examine(index int64, fact *translog.Fact) []Alarm {
	if _, made := signaturesOf(fact); made.Count > 0 {
		return a.examineSignatures(index, fact)
	}
	if fact.Approved != nil {
		return a.examineApproved(index, fact)
	}
	cause := fmt.Sprintf("entry %d", index)
	alarmOnEntry := func(kind Kind, release attest.Digest, format string, args ...any) []Alarm {
		return []Alarm{alarm(kind, cause, format, args...).withEntry(index, release)}
	}
	// Problem is empty if the follower has accepted the entry. The switch below chooses the
	// kind of alarm for a rejected entry.
	if fact.Problem == "" {
		return slices.Concat(a.examineIndex(index, fact), a.examineSpellings(index, fact.Decision), a.announce(fact, alarmOnEntry))
	}
	switch {
	case a.lostRace(fact):
		// Two signers decided about one index concurrently, which is no fault.
		return nil
	case fact.Decision != nil && a.reusesName(fact.Decision):
		return alarmOnEntry(NameTwice, fact.Decision.Release, "log entry %d: decision about %s: %s", index, a.describeRelease(fact.Decision.Release), fact.Problem)
	case fact.Decision != nil:
		return alarmOnEntry(LoneDecision, fact.Decision.Release, "log entry %d: %s", index, fact.Problem)
	case fact.Record != nil && fact.Record.Contradicts:
		return alarmOnEntry(TwoPolicies, attest.Digest{}, "log entry %d: %s", index, fact.Problem)
	}
	return alarmOnEntry(ForeignEntry, attest.Digest{}, "log entry %d: %s: %s", index, fact.Kind, fact.Problem)
}

// announce returns the alarms for a valid entry that still deserves attention: a late
// decision, an equivocation (two different votes of one operator) or a new policy.
// alarmOnEntry creates an alarm for that entry.
func (a *auditor) announce(fact *translog.Fact, alarmOnEntry func(Kind, attest.Digest, string, ...any) []Alarm) []Alarm {
	switch fact.Kind {
	case translog.KindDecision, translog.KindIndexDecision:
		if fact.Late == "" {
			return nil
		}
		if d := fact.Decision; d != nil {
			return alarmOnEntry(LateDecision, d.Release, "the decision about %s was logged after %s", a.describeRelease(d.Release), fact.Late)
		}
		return alarmOnEntry(LateDecision, attest.Digest{}, "the decision about an index at log entry %d was logged after %s", a.follower.Size(), fact.Late)
	case translog.KindEquivocation:
		r := fact.Record
		return alarmOnEntry(Equivocation, r.Release, "the operator of rebuilder %s voted for two artifact sets in %s%s", r.By, a.describeRelease(r.Release), a.twinsHint(r))
	case translog.KindPolicy:
		// The follower has not applied this entry yet, so it still shows the earlier policies.
		p, err := policy.Parse(fact.Record.Policy.Payload)
		if err != nil || a.follower.Size() == 0 {
			return nil // the log's first policy is not a change
		}
		var alarms []Alarm
		if p.Serial > a.follower.Chain().Newest().Serial { // no announcement if this policy or a later one is pinned
			alarms = alarmOnEntry(NewPolicy, attest.Digest{}, "policy %d, %s, is in force", p.Serial, fact.Record.Policy.Digest())
		}
		if ways := loosenedIndexRules(a.follower.Policies(), &p); len(ways) > 0 {
			alarms = append(alarms, alarmOnEntry(LooserIndex, attest.Digest{}, "policy %d permits more: %s", p.Serial, strings.Join(ways, "; "))...)
		}
		if reused := repurposed(a.follower.Policies(), &p); len(reused) > 0 {
			alarms = append(alarms, alarmOnEntry(Repurposed, attest.Digest{}, "policy %d moves certificates between approved and reproduced files: %s",
				p.Serial, strings.Join(reused, ", "))...)
		}
		return alarms
	default:
		return nil
	}
}

// twinsHint returns a suffix for an equivocation alarm if there is a harmless explanation:
// the operator runs several rebuilders for the same releases. Otherwise it returns "".
func (a *auditor) twinsHint(record *translog.RecordFact) string {
	release, known := a.follower.Release(record.Release)
	if !known {
		return ""
	}
	r, err := release.Policy.Rebuilder(record.By)
	if err != nil {
		return ""
	}
	twins := policydiff.Twins(&release.Policy.Policy, r)
	if len(twins) == 0 {
		return ""
	}
	return "; that operator also runs " + policydiff.DescribeRebuilders(twins...) + ", so this happens without any fault if the source does not reproduce"
}

// reusesName reports whether d decides a file name that already has other content or
// another source.
func (a *auditor) reusesName(d *translog.DecisionFact) bool {
	r, known := a.follower.Release(d.Release)
	if !known {
		return false
	}
	for _, artifact := range d.Artifacts {
		if a.follower.CheckName(r.Suite, r.Source, artifact.Name, artifact.SHA256) != nil {
			return true
		}
	}
	return false
}

// describeRelease returns a description of release for messages, with its source and suite
// if it is in the log.
func (a *auditor) describeRelease(release attest.Digest) string {
	r, known := a.follower.Release(release)
	if !known {
		return "release " + release.Short() + ", which is not in the log"
	}
	return fmt.Sprintf("release %s of %s in suite %s", release.Short(), r.Source, r.Suite)
}
