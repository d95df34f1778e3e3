package monitor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// ErrNotVerified means that a log failed verification. The error that wraps it describes
// the problem.
var ErrNotVerified = errors.New("log not verified")

// maxFindings is the maximum length of [Report.Findings].
const maxFindings = 1000

// Report is the result of [Verify].
type Report struct {
	Checkpoint translog.Checkpoint
	Witnesses  []translog.Cosignature // the cosignatures that make up the witness quorum
	// Unwitnessed is set unless the checkpoint was cosigned under a witness quorum that
	// needs at least two operators other than the log's own.
	Unwitnessed bool
	Policy      uint64 // serial of the last policy in force in the log
	// Steps lists the checks that passed.
	Steps      []evidence.Step
	Findings   []Alarm // grouped by the step that reported them
	Broken     int     // number of alarms that are violations of the log's rules, even beyond those in Findings
	Decisions  int     // number of valid decisions about releases
	Evaluated  int     // how many of these have evidence that verified
	Approved   int     // valid decisions to sign a file or tag that people approved, except late ones
	Signatures int64   // number of signatures that valid entries record
}

// VerifyOptions are the options of [Verify]; zero values mean the defaults.
type VerifyOptions struct {
	// Step, if not nil, is called for each step that is added to [Report.Steps].
	Step func(evidence.Step)
	// WithoutEvidence skips the evaluation of decisions. It is for mirrors of the log that
	// do not serve the evidence.
	WithoutEvidence bool
	// Now returns the current time; if it is nil, [time.Now] is used. An unsigned decision
	// about a release that was made less than [DefaultEvidence] ago need not have evidence
	// yet.
	Now func() time.Time
}

// Verify checks a whole log, from its first entry to its checkpoint, as docs/spec/log.md
// specifies. It starts from the pinned policy, the one in trust, and stores nothing. Unless
// ctx has ended, errors wrap [ErrNotVerified], or [ErrUnreachable] if the log could not be
// read. Even with an error, the report holds the results of the steps so far. It lacks the
// alarms that later steps would report, even about entries that were already read.
func Verify(ctx context.Context, l *Log, trust evidence.Trust, o VerifyOptions) (*Report, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	v := &verification{log: l, trust: trust, options: o, report: &Report{Unwitnessed: true}, kinds: map[translog.Kind]int{}, pendingIndex: map[subject]int{}}
	for _, step := range []struct {
		what  string
		check func(context.Context) (detail string, err error)
	}{
		{"pinned policy", v.pin},
		{"checkpoint", v.checkpoint},
		{"witnesses", v.witnesses},
		{"tree", v.tree},
		{"entries", v.entries},
		{"decisions", v.decisions},
		{"indexes", v.indexes},
		{"approvals", v.approvals},
		{"signatures", v.signatures},
	} {
		detail, err := step.check(ctx)
		if err != nil && (errors.Is(err, ErrUnreachable) || ctx.Err() != nil) {
			return v.report, fmt.Errorf("%s: %w", step.what, err)
		}
		if err != nil {
			return v.report, fmt.Errorf("%w: %s: %w", ErrNotVerified, step.what, err)
		}
		if v.report.Broken > v.brokenBeforeStep {
			v.brokenBeforeStep = v.report.Broken
			continue // the step found violations, so it is not listed as passed
		}
		if detail == "" {
			continue // the step does not apply to this log
		}
		s := evidence.Step{What: step.what, Detail: detail}
		v.report.Steps = append(v.report.Steps, s)
		if o.Step != nil {
			o.Step(s)
		}
	}
	if n := v.report.Broken; n > 0 {
		return v.report, fmt.Errorf("%w: violations of the log's rules: %d", ErrNotVerified, n)
	}
	return v.report, nil
}

// verification is the state of one call to [Verify]. Each step of Verify is a method that
// returns a description of what it checked, or "" if it does not apply to the log.
//
// An error from a step ends the verification, while a violation in the report does not.
// The step "entries" audits all entries, and collects their alarms in the field raised. Each
// step from there on moves the alarms of its own kinds to the report, so that a violation
// fails the step to which it belongs.
type verification struct {
	log              *Log
	trust            evidence.Trust
	options          VerifyOptions
	report           *Report
	brokenBeforeStep int // report.Broken before the current step

	pinned       *policy.Version
	cosigners    policy.Witnesses // the witnesses whose cosignatures are required
	auditor      *auditor
	kinds        map[translog.Kind]int
	pending      []pending       // decisions whose evidence must be checked, in the order of the log
	pendingIndex map[subject]int // each subject's index in pending
	raised       []Alarm         // alarms about entries that are not in the report yet
}

// addFindings counts the violations among alarms, and adds alarms to the report, up to
// maxFindings.
func (v *verification) addFindings(alarms ...Alarm) {
	for _, a := range alarms {
		if a.Kind.Breaks() {
			v.report.Broken++
		}
		if len(v.report.Findings) < maxFindings {
			v.report.Findings = append(v.report.Findings, a)
		}
	}
}

// reportRaised moves the alarms of the given kinds from v.raised to the report.
func (v *verification) reportRaised(kinds ...Kind) {
	v.raised = slices.DeleteFunc(v.raised, func(a Alarm) bool {
		if !slices.Contains(kinds, a.Kind) {
			return false
		}
		v.addFindings(a)
		return true
	})
}

func (v *verification) pin(ctx context.Context) (string, error) {
	var err error
	if v.pinned, v.cosigners, err = v.trust.Pinned(); err != nil {
		return "", err
	}
	chain, err := v.trust.Chain()
	if err == nil {
		err = v.log.trace(ctx, chain)
	}
	if err != nil {
		return "", err
	}
	v.auditor = newAuditor(v.log, v.trust, chain)
	return fmt.Sprintf("policy %d is pinned and signed by its admins; its log is %s", v.pinned.Serial, v.pinned.Log.Origin), nil
}

func (v *verification) checkpoint(ctx context.Context) (string, error) {
	signed, err := v.log.Checkpoint(ctx)
	if err != nil {
		return "", err
	}
	c, err := v.log.verifyCheckpoint(ctx, v.auditor.follower.Chain(), 0, signed)
	if err != nil {
		return "", err
	}
	v.report.Checkpoint = c
	return fmt.Sprintf("the key of %s signed a tree of %d entries, root %v", c.Origin, c.Size, c.Root), v.checkWitnessed(ctx, signed)
}

// checkWitnessed returns an error if there are trusted witnesses and too few of them
// cosigned the checkpoint. It records the cosignatures in the report. Unless the trust
// names its own witnesses, it also accepts the witnesses of a later policy that it finds in
// the log.
func (v *verification) checkWitnessed(ctx context.Context, signed []byte) error {
	if v.cosigners.IsZero() {
		return nil
	}
	var quorumErr error
	v.report.Witnesses, quorumErr = cosigned(signed, v.cosigners)
	// Search for later witnesses only if the quorum has failed and the witnesses came from the
	// pinned policy.
	if quorumErr == nil || !v.trust.Witnesses.IsZero() {
		return quorumErr
	}
	err := v.log.searchPolicies(ctx, v.pinned, v.report.Checkpoint, 0, func(later *policy.Chain) bool {
		set := later.Newest().Witnesses
		if set.IsZero() {
			return false
		}
		by, err := cosigned(signed, set)
		if err == nil {
			v.cosigners = set
			v.report.Witnesses = by
			quorumErr = nil
		}
		return err == nil
	})
	if err != nil {
		return err
	}
	return quorumErr
}

// cosigned returns the cosignatures on signed that make up the quorum of w, or an error if
// there are too few.
func cosigned(signed []byte, w policy.Witnesses) ([]translog.Cosignature, error) {
	_, by, err := translog.WitnessesOf(w).Time(signed)
	return by, err
}

func (v *verification) witnesses(context.Context) (string, error) {
	w := v.cosigners
	v.report.Unwitnessed = !w.Independent(v.pinned.Log.Operator)
	if w.IsZero() {
		return "none are trusted: only the log's own key signed the checkpoint", nil
	}
	names := make([]string, len(v.report.Witnesses))
	for i, by := range v.report.Witnesses {
		names[i] = fmt.Sprintf("%s at %v", by.Witness, by.At)
	}
	return fmt.Sprintf("%d of %d must cosign, and did: %s", w.Quorum, len(w.Keys), strings.Join(names, " and ")), nil
}

// tree reads every entry bundle, and checks the served tiles and the signed root against
// the entries.
func (v *verification) tree(ctx context.Context) (string, error) {
	tree, builder := v.log.Tree(v.report.Checkpoint), treeBuilder{log: v.log}
	bundles := int64(0)
	for ; tree.Width(bundles) > 0; bundles++ {
		leaves, err := v.log.bundle(ctx, bundles, tree.Width(bundles))
		if err != nil {
			return "", err
		}
		if err := builder.add(ctx, leaves); err != nil {
			return "", err
		}
	}
	if err := builder.finish(ctx); err != nil {
		return "", err
	}
	if root := builder.edge.Root(); root != v.report.Checkpoint.Root {
		return "", fmt.Errorf("%w: its %d entries have the root %v, but the signed root is %v", ErrDamaged, builder.edge.Size(), root, v.report.Checkpoint.Root)
	}
	return fmt.Sprintf("the entries match the served tiles and the signed root (entries: %d, bundles: %d, tiles: %d)", builder.edge.Size(), bundles, builder.tiles), nil
}

// entries reads the entries a second time, now with their bodies, and audits them.
func (v *verification) entries(ctx context.Context) (string, error) {
	t := v.log.Tree(v.report.Checkpoint)
	for n := int64(0); t.Width(n) > 0; n++ {
		leaves, err := t.Leaves(ctx, n)
		if err != nil {
			return "", err
		}
		if err := v.read(ctx, n*translog.TileWidth, leaves); err != nil {
			v.reportRaised(ForeignEntry, TwoPolicies, NewPolicy, LooserIndex, Repurposed, Equivocation)
			if a, halted := v.auditor.haltAlarm(err); halted {
				v.addFindings(a)
				return "", fmt.Errorf("entry %d of %d: %w", v.auditor.follower.Size(), v.report.Checkpoint.Size, err)
			}
			return "", err
		}
	}
	v.reportRaised(ForeignEntry, TwoPolicies, NewPolicy, LooserIndex, Repurposed, Equivocation)
	if err := v.auditor.follower.Pending(); err != nil {
		v.addFindings(alarm(PinMissing, "pin", "%v", err))
	}
	v.report.Policy = v.auditor.follower.InForce().Serial
	var counts []string
	for kind, n := range v.kinds {
		counts = append(counts, fmt.Sprintf("%d %s", n, kind))
	}
	slices.Sort(counts)
	if len(counts) == 0 {
		counts = []string{"none"}
	}
	return fmt.Sprintf("each has its body and is valid under the policies, of which %d is the newest: %s",
		v.report.Policy, strings.Join(counts, ", ")), nil
}

// read fetches and audits the entries with the given leaves, which start at index first. It
// queues their decisions for the later steps.
func (v *verification) read(ctx context.Context, first int64, leaves [][]byte) error {
	entries, err := v.log.Entries(ctx, first, leaves)
	if err != nil {
		return err
	}
	facts, alarms, err := v.auditor.read(entries)
	v.raised = append(v.raised, alarms...)
	for _, fact := range facts {
		v.kinds[fact.Kind]++
		if fact.Problem != "" {
			continue
		}
		_, made := signaturesOf(&fact)
		v.report.Signatures += int64(made.Count)
		if fact.Kind == translog.KindApprovedDecision && fact.Late == "" {
			v.report.Approved++
		}
		if p, due := v.auditor.pendingFor(&fact); due {
			v.enqueue(p)
		}
	}
	return err
}

// enqueue adds p to the decisions whose evidence must be checked, and merges it with an
// earlier item for the same decision.
func (v *verification) enqueue(p pending) {
	if i, known := v.pendingIndex[p.subject]; known {
		p.Signatures = append(p.Signatures, v.pending[i].Signatures...)
		v.pending[i] = p
		return
	}
	v.pendingIndex[p.subject] = len(v.pending)
	v.pending = append(v.pending, p)
}

// pendingWith returns the decisions of one kind: those for which id is not zero.
func (v *verification) pendingWith(id func(subject) attest.Digest) []pending {
	return slices.DeleteFunc(slices.Clone(v.pending), func(p pending) bool { return id(p.subject).IsZero() })
}

// decisions evaluates the valid decisions about releases again from their evidence, and
// judges the rebuilders' complaints that a decision left out a statement. A recent decision
// that is still unsigned need not have evidence yet. With WithoutEvidence, it evaluates
// nothing, and reports the complaints as unchecked.
func (v *verification) decisions(ctx context.Context) (string, error) {
	v.reportRaised(LoneDecision, LateDecision, NameTwice)
	releases := v.pendingWith(func(s subject) attest.Digest { return s.Release })
	v.report.Decisions = len(releases)
	if v.options.WithoutEvidence {
		for _, c := range v.auditor.takeComplaints() {
			v.addFindings(v.auditor.unjudgedAlarm(c, errWithoutEvidence))
		}
		return fmt.Sprintf("%d, not re-evaluated: their evidence was skipped", len(releases)), nil
	}
	outcomes, err := v.checkAll(ctx, releases)
	if err != nil {
		return "", err
	}
	fresh, freshAfter := 0, attest.At(v.options.Now().Add(-DefaultEvidence))
	for i, p := range releases {
		if outcomes[i] == nil {
			v.report.Evaluated++
			continue
		}
		a := v.auditor.evidenceAlarm(p, outcomes[i])
		// Excuse missing evidence if the decision is unsigned and recent.
		if d, err := v.auditor.decision(p.subject); err == nil && a.Kind == MissingEvidence && !p.Signed && d.at > freshAfter {
			fresh++
			continue
		}
		v.addFindings(a)
	}
	if err := v.complaints(ctx); err != nil {
		return "", err
	}
	detail := fmt.Sprintf("%d, of which %d were re-evaluated from their votes", len(releases), v.report.Evaluated)
	if fresh > 0 {
		detail += fmt.Sprintf("; %d are so new that their evidence is not served yet", fresh)
	}
	return detail, nil
}

// checkAll checks the evidence of the decisions in all concurrently, and returns the
// outcome of each. The second result is an error if the log is unreachable or ctx ends.
func (v *verification) checkAll(ctx context.Context, all []pending) ([]error, error) {
	outcomes := make([]error, len(all))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i, p := range all {
		group.Go(func() error {
			outcomes[i] = v.auditor.checkEvidence(groupCtx, p)
			if errors.Is(outcomes[i], ErrUnreachable) {
				return outcomes[i]
			}
			return groupCtx.Err()
		})
	}
	err := group.Wait()
	return outcomes, err
}

// approvals checks the evidence of the files and tags that were signed because people
// approved them, unless WithoutEvidence is set. It returns "" and checks no evidence if
// [Report.Approved] is zero.
func (v *verification) approvals(ctx context.Context) (string, error) {
	v.reportRaised(Unapproved)
	if v.report.Approved == 0 {
		return "", nil
	}
	detail := fmt.Sprintf("%d decided by approval, not rebuilt, each with the approvers that its policy requires", v.report.Approved)
	return v.checkSigned(ctx, detail, v.pendingWith(func(s subject) attest.Digest { return s.Approved }))
}

// indexes checks the evidence of all signed indexes. It returns "" for a log without
// indexes.
func (v *verification) indexes(ctx context.Context) (string, error) {
	v.reportRaised(ForbiddenIndex)
	decided := v.kinds[translog.KindIndexDecision]
	if decided == 0 {
		return "", nil
	}
	return v.checkSigned(ctx, fmt.Sprintf("%d decided", decided), v.pendingWith(func(s subject) attest.Digest { return s.Index }))
}

// checkSigned checks the evidence of the decisions in signed, and returns detail with a
// summary appended.
func (v *verification) checkSigned(ctx context.Context, detail string, signed []pending) (string, error) {
	if v.options.WithoutEvidence {
		return detail + "; their evidence was skipped", nil
	}
	outcomes, err := v.checkAll(ctx, signed)
	if err != nil {
		return "", err
	}
	for i, p := range signed {
		if outcomes[i] != nil {
			v.addFindings(v.auditor.evidenceAlarm(p, outcomes[i]))
		}
	}
	return fmt.Sprintf("%s; %d are signed, and their evidence verifies", detail, len(signed)), nil
}

var errWithoutEvidence = errors.New("evidence was skipped")

// complaints judges every complaint in the log.
func (v *verification) complaints(ctx context.Context) error {
	for _, c := range v.auditor.takeComplaints() {
		a, err := v.auditor.judgeComplaint(ctx, c)
		switch {
		case errors.Is(err, ErrUnreachable) || ctx.Err() != nil:
			return err
		case err != nil:
			a = v.auditor.unjudgedAlarm(c, err)
		}
		v.addFindings(a)
	}
	return nil
}

// signatures reports the alarms about signatures, which [verification.entries] has already
// found, and the alarms that only announce an approval.
func (v *verification) signatures(context.Context) (string, error) {
	v.reportRaised(LoneSignature)
	v.reportRaised(SignedAfterStop)
	v.reportRaised(Approved) // last, so that many of them cannot keep a violation from being listed
	return fmt.Sprintf("%d by %d certificates, each for a decision earlier in the log", v.report.Signatures, len(v.auditor.signed)), nil
}
