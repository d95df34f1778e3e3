//go:build e2e

package evidence_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// everyApprovalMember is a world whose policy says of approvals all that one can say.
func everyApprovalMember() evidencetest.Options {
	return evidencetest.Options{Approvals: true, Witnesses: 3, Change: func(p *policy.Policy) {
		s := &p.Suites[0]
		s.Certificates[1].Shared = true
		s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: strings.Repeat("B", 40), Use: policy.UseApproved})
		other := *s
		other.Name, other.Approvals = "testing", []policy.ApprovalRule{{Kind: attest.ApprovedTag}}
		other.Certificates = []policy.Certificate{{Fingerprint: strings.Repeat("A", 40), Use: policy.UseArtifacts}, s.Certificates[1]}
		p.Suites = append(p.Suites, other)
	}}
}

func mustMarshal(t *testing.T, v any) []byte {
	t.Helper()
	data, err := attest.MarshalCanonical(v)
	testkit.Check(t, err)
	return data
}

func TestE2EIndependentVerifierReachesTheSameVerdictsOnApprovals(t *testing.T) {
	t.Parallel()
	p := startPython(t)
	for _, c := range evidencetest.ApprovedSpoils() {
		spoiled, trust := c.Make(t) // TestSpoiledEvidenceOfAnApprovalIsRefusedWithTheReason says that VerifyApproved refuses it
		if p.ask(t, question{What: "evidence", Data: mustMarshal(t, spoiled), Trust: encodeTrust(t, trust), AcceptApproved: true}) == nil {
			t.Errorf("%s: the independent verifier accepts", c.Name)
		}
	}
	w := evidencetest.New(t, everyApprovalMember())
	all := w.NewApprovedFile()
	all.Approvers = w.Approvers
	for _, x := range []*evidencetest.Approved{all, w.NewApprovedTag(), evidencetest.New(t, evidencetest.Options{Approvals: true}).NewApprovedFile()} {
		report := approvedReport(t, x.Sign(t))
		good := question{
			What: "evidence", Data: encodeApproved(t, x), Trust: encodeTrust(t, evidence.Trust{Policy: x.World.Envelope}),
			Name: x.Approval.Name, File: x.Content, AcceptApproved: true,
		}
		if tag := report.Tag(); tag != nil {
			good.File, good.Tag = tag, true
		}
		var verdict struct {
			Summary string
			Caveats []string
		}
		answer, err := p.verdict(t, good)
		if err == nil {
			err = json.Unmarshal(answer, &verdict)
		}
		if err != nil || !strings.Contains(verdict.Summary, report.Decision.Sentence()) || !slices.Equal(caveatNames(verdict.Caveats), caveatNames(report.Caveats())) {
			t.Errorf("%s: independently %+v, %v; expected the caveats %q", good.Name, verdict, err, report.Caveats())
		}
		for what, change := range map[string]func(*question){
			"without being asked": func(q *question) { q.AcceptApproved = false },
			"another name":        func(q *question) { q.Name += "1" },
			"more bytes":          func(q *question) { q.File = append(bytes.Clone(q.File), '\n') },
			"the other kind":      func(q *question) { q.File, q.Tag = x.Content, !q.Tag },
		} {
			q := good
			change(&q)
			if p.ask(t, q) == nil {
				t.Errorf("%s: the independent verifier accepts %s", good.Name, what)
			}
		}
	}
}

func TestE2EIndependentVerifierRequiresAGoodSignatureOverAnApprovedFile(t *testing.T) {
	t.Parallel()
	x := approving(t).NewApprovedFile()
	approved := x.Content
	x.Content = []byte("another image\n")
	q := question{
		What: "evidence", Data: mustMarshal(t, x.Sign(t).Bundle(t)), Trust: encodeTrust(t, evidence.Trust{Policy: x.World.Envelope}),
		Name: x.Approval.Name, AcceptApproved: true,
	}
	p := startPython(t)
	for why, file := range map[string][]byte{"OpenPGP signature": approved, "other bytes": x.Content} {
		q.File = file
		if err := p.ask(t, q); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("expected a refusal with %q, got %v", why, err)
		}
	}
}

func TestE2EIndependentReaderAgreesOnEveryChangedValueOfAnApproval(t *testing.T) {
	t.Parallel()
	p, w := startPython(t), evidencetest.New(t, everyApprovalMember())
	file, tag := w.NewApprovedFile().Sign(t), w.NewApprovedTag().Sign(t)
	trust := evidence.Trust{Policy: w.Envelope}
	q := question{Trust: encodeTrust(t, trust), AcceptApproved: true}
	readApproval := func(data []byte) error { _, err := attest.ParseSigningApproval(data); return err }
	for _, c := range []struct {
		what    string
		changed [][]byte
		read    func(data []byte) error
	}{
		{"policy", changedApprovalMembers(t, w), func(data []byte) error { _, err := policy.Parse(data); return err }},
		{"approval", mutations(t, file.SealedApproval.Payload, 1), readApproval},
		{"approval", mutations(t, tag.SealedApproval.Payload, 1), readApproval},
		{"approved decision", mutations(t, tag.SealedDecision.Payload, 1), func(data []byte) error { _, err := attest.ParseApprovedDecision(data); return err }},
		{"tag", changedTexts(tag.Approval.Text), func(data []byte) error { _, err := attest.ParseTag(string(data)); return err }},
		{"evidence", append(mutations(t, encodeApproved(t, tag), 4), encodeApproved(t, tag)), func(data []byte) error {
			b, err := evidence.ParseApproved(data)
			if err == nil {
				_, err = evidence.VerifyApproved(b, trust)
			}
			return err
		}},
	} {
		valid := 0
		for _, changed := range c.changed {
			expected := c.read(changed)
			if errors.Is(expected, openpgp.ErrBadSignature) { // a certificate's own signatures are left to gpg
				continue
			}
			q.What, q.Data = c.what, changed
			if got := p.ask(t, q); (expected == nil) != (got == nil) {
				t.Errorf("%s: %v, but independently %v:\n%s", c.what, expected, got, changed)
			}
			if expected == nil {
				valid++
			}
		}
		if valid == 0 {
			t.Errorf("no changed %s is valid: too few to compare", c.what)
		}
	}
}

// changedApprovalMembers returns a world's policy with each change of its members about approvals.
func changedApprovalMembers(t *testing.T, w *evidencetest.World) (all [][]byte) {
	t.Helper()
	whole, suites := w.Envelope.Payload, w.Policy.Suites
	for _, member := range []any{w.Policy.Approvers, suites[0].Approvals, suites[1].Approvals, suites[0].Certificates} {
		part := mustMarshal(t, member)
		for _, other := range mutations(t, part, 1) {
			all = append(all, bytes.Replace(whole, part, other, 1))
		}
	}
	namesake := evidencetest.Ed25519Key(t, "approver", w.Admins[0].Name()).String()
	for old, other := range map[string]string{
		`"approvers":["approver-1",`:  `"approvers":["` + w.Admins[0].Name() + `",`,
		`"approvers":["approver-1+`:   `"approvers":["` + namesake + `","approver-1+`,
		`"shared":true,"use":"approv`: `"shared":true,"use":"artifacts"},{"fingerprint":"` + strings.Repeat("C", 40) + `","use":"approv`,
		`"use":"artifacts"}`:          `"use":"artifacts"},{"fingerprint":"` + strings.Repeat("C", 40) + `","use":"approved"}`,
	} {
		if !bytes.Contains(whole, []byte(old)) {
			t.Fatalf("the policy has no %s", old)
		}
		all = append(all, bytes.Replace(whole, []byte(old), []byte(other), 1))
	}
	return all
}

// changedTexts returns a text without each of its bytes, and with words that matter to git at each place.
func changedTexts(text string) (all [][]byte) {
	for i := range len(text) {
		all = append(all, []byte(text[:i]+text[i+1:]))
		for _, word := range []string{" ", "\t", "\n", "\r", "<", ".", "/", "-", "9", "é", "\u202e", ".lock", "@{", "\n-----BEGIN "} {
			all = append(all, []byte(text[:i]+word+text[i:]))
		}
	}
	return all
}
