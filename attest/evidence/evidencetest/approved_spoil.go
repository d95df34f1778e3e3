package evidencetest

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// ApprovedSpoil is a test case in which the evidence of an approved file or tag is spoiled
// by one defect, so that verification must fail.
type ApprovedSpoil struct {
	Name  string
	World Options // options of the fixture; Make always turns approvals on
	Tag   bool    // approve a tag instead of a file
	// Before, if set, modifies the approval before it is sealed, logged and signed.
	Before func(tb testing.TB, x *Approved)
	// After, if set, modifies the finished bundle.
	After func(tb testing.TB, x *Approved, b *evidence.ApprovedBundle)
	Step  string // name of the verification step that must fail
	Why   string // text that the error must contain
}

// Make returns the spoiled bundle and the trust that it is verified with.
func (s ApprovedSpoil) Make(tb testing.TB) (*evidence.ApprovedBundle, evidence.Trust) {
	tb.Helper()
	s.World.Approvals = true
	w := New(tb, s.World)
	x, trust := w.NewApprovedFile(), evidence.Trust{Policy: w.Envelope}
	if s.Tag {
		x = w.NewApprovedTag()
	}
	if s.Before != nil {
		s.Before(tb, x)
	}
	b := x.Sign(tb).Bundle(tb)
	if s.After != nil {
		s.After(tb, x, b)
	}
	return b, trust
}

// ApprovedSpoils returns the test cases that every implementation of the verifier must
// refuse.
func ApprovedSpoils() []ApprovedSpoil {
	return append(append(spoiledApprovedDecisions(), spoiledApprovals()...), spoiledApprovedSignatures()...)
}

func spoiledApprovedDecisions() []ApprovedSpoil {
	const logged = "decision in the log"
	return []ApprovedSpoil{
		{Name: "no signature", Step: "bundle", Why: "signature of 0 bytes", After: func(_ testing.TB, _ *Approved, b *evidence.ApprovedBundle) { b.Signature = nil }},
		{Name: "media type of a release", Step: "bundle", Why: "media type", After: func(_ testing.TB, _ *Approved, b *evidence.ApprovedBundle) {
			b.MediaType = evidence.MediaType
		}},
		{Name: "another policy", Step: "policy chain", Why: "does not end with policy 1", After: func(tb testing.TB, x *Approved, b *evidence.ApprovedBundle) {
			renew(tb, x.World)
			b.Policies = append(b.Policies, x.World.Envelope)
		}},
		{Name: "decision about a release", Step: "policy chain", Why: "approved", After: func(tb testing.TB, x *Approved, b *evidence.ApprovedBundle) {
			b.Decision = x.World.Release(tb, 1).Bundle(tb).Decision
		}},
		{Name: "decision by somebody else", Step: logged, Why: "signature", Before: func(tb testing.TB, x *Approved) { x.Signer = P256Key(tb, "mallory", "signer") }},
		{Name: "decision in another log", Step: logged, Why: "checkpoint", Before: func(tb testing.TB, x *Approved) { x.World.Log = newForeignLog(tb) }},
		{Name: "decision that one witness saw", World: Options{Witnesses: 3}, Step: logged, Why: "1 of 2", Before: func(_ testing.TB, x *Approved) {
			x.World.Log.Witnesses = x.World.Witnesses[:1]
		}},
		{Name: "decision after the policy's end", Step: "policy in force", Why: "expired", Before: func(_ testing.TB, x *Approved) {
			x.Approval.At, x.Decision.Decided, x.Approval.Until = Expires-hour, Expires, Expires+hour
		}},
		{Name: "decision seen after the policy's end", World: Options{Witnesses: 3}, Step: "policy in force", Why: "witnesses saw", Before: func(_ testing.TB, x *Approved) {
			x.Approval.At, x.Decision.Decided, x.World.Log.Now, x.Approval.Until = Expires-hour, Expires-1, Expires, Expires+hour
		}},
	}
}

func spoiledApprovals() []ApprovedSpoil {
	// signedBy has the approval signed by other keys, while the decision still names the
	// first two approvers.
	signedBy := func(keys func(tb testing.TB, w *World) []attest.SigningKey) func(testing.TB, *Approved) {
		return func(tb testing.TB, x *Approved) {
			x.Approvers, x.Decision.Approvers = keys(tb, x.World), []string{"approver-1", "approver-2"}
		}
	}
	all := []ApprovedSpoil{
		{Name: "one approver twice", Why: "too few", Before: func(tb testing.TB, x *Approved) {
			x.Decision.Approval = x.Approve(tb)
			x.Decision.Approval.Signatures[1].Sig = x.Decision.Approval.Signatures[0].Sig
		}},
		{Name: "admins whom the rule does not name", Why: "too few", Before: signedBy(func(_ testing.TB, w *World) []attest.SigningKey { return w.Admins })},
		{Name: "a stranger with an approver's name", Why: "too few", Before: signedBy(func(tb testing.TB, w *World) []attest.SigningKey {
			return []attest.SigningKey{w.Approvers[0], Ed25519Key(tb, "mallory", "approver-2")}
		})},
		{Name: "other approvers than the decision names", Why: "approver-3", Before: signedBy(func(_ testing.TB, w *World) []attest.SigningKey { return w.Approvers[1:] })},
		{Name: "signatures from the approval of another file", Why: "too few", Before: func(tb testing.TB, x *Approved) {
			genuine := x.Approve(tb).Signatures
			x.SetFile([]byte("another image\n"))
			x.Decision.Approval = x.Approve(tb)
			x.Decision.Approval.Signatures = genuine
		}},
		{Name: "a lower threshold", Why: "decided as 1 of 3", Before: func(_ testing.TB, x *Approved) { x.Decision.Threshold = 1 }},
		{Name: "fewer eligible approvers", Why: "decided as 2 of 2", Before: func(_ testing.TB, x *Approved) { x.Decision.Eligible = 2 }},
		{Name: "decision with another serial", Why: "policy 2", Before: func(_ testing.TB, x *Approved) { x.Decision.PolicySerial = 2 }},
		{Name: "approval for another installation", Why: "log.example.com", Before: func(_ testing.TB, x *Approved) { x.Approval.Log = "log.example.com" }},
		{Name: "approval for another suite", Why: "testing", Before: func(_ testing.TB, x *Approved) { x.Approval.Suite = "testing" }},
		{Name: "approval dated in the future", Why: "future", Before: func(_ testing.TB, x *Approved) { x.Approval.At = x.Decision.Decided + hour }},
		{Name: "tag in a suite that approves only files", Tag: true, Why: "rule", World: Options{Change: func(p *policy.Policy) {
			p.Suites[0].Approvals = p.Suites[0].Approvals[:1]
		}}},
		{Name: "certificate of the packages", Why: "certificate", Before: func(_ testing.TB, x *Approved) { x.Holder = Suite }},
		{Name: "decision seen at the approval's end", World: Options{Witnesses: 3}, Why: "witnesses saw", Before: func(_ testing.TB, x *Approved) {
			x.World.Log.Now = x.Approval.Until - 1 // the second witness cosigns a second later
		}},
	}
	for i := range all {
		all[i].Step = "approval"
	}
	return all
}

func spoiledApprovedSignatures() []ApprovedSpoil {
	const unnamed = "do not name this decision"
	// with replaces the signature by one with changed options. The cases index the
	// notations in the order of evidence.ApprovedNotations: decision, ground, file digest,
	// sentence.
	with := func(change func(*openpgp.Options)) func(testing.TB, *Approved, *evidence.ApprovedBundle) {
		return func(tb testing.TB, x *Approved, b *evidence.ApprovedBundle) { b.Signature = x.signature(tb, change) }
	}
	return []ApprovedSpoil{
		{Name: "another certificate than the decided one", Step: "certificate", Why: "the decision names", Before: func(tb testing.TB, x *Approved) {
			x.Decision.Certificate, x.Holder = Certify(tb, ApprovedHolder).Fingerprint(), Suite
		}},
		{Name: "armored certificate", Step: "certificate", Why: "armored", After: func(tb testing.TB, x *Approved, b *evidence.ApprovedBundle) {
			b.Certificate = Certify(tb, x.Holder).Armor()
		}},
		{Name: "signature by another key", Step: "signature", Why: "is by", After: func(tb testing.TB, x *Approved, b *evidence.ApprovedBundle) {
			x.Holder = Suite
			b.Signature = x.signature(tb, func(*openpgp.Options) {})
		}},
		{Name: "signature of another time", Step: "signature", Why: unnamed, After: with(func(o *openpgp.Options) { o.Created = Opened.Time() })},
		{Name: "signature with the ground quorum", Step: "signature", Why: unnamed, After: with(func(o *openpgp.Options) {
			o.Notations[1].Value = string(attest.GroundQuorum)
		})},
		{Name: "signature without the sentence", Step: "signature", Why: unnamed, After: with(func(o *openpgp.Options) { o.Notations = o.Notations[:3] })},
		{Name: "signature that claims more approvers", Step: "signature", Why: unnamed, After: with(func(o *openpgp.Options) {
			o.Notations[3].Value = "approved by 3 of 3, not rebuilt"
		})},
		{Name: "signature over another tag", Tag: true, Step: "signature", Why: "verifying OpenPGP signature", Before: func(_ testing.TB, x *Approved) {
			x.Content = append(x.Content, "more\n"...)
		}},
	}
}
