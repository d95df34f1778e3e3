package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/cmd/internal/signerd"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheCommandsSayWhatElseAKeyForApprovalsNeeds(t *testing.T) {
	t.Parallel()
	in := signertest.Install(t)
	c := signertest.Certificate(in.Stable)
	keys, err := gitsource.ReadKeys(c.Binary())
	testkit.Check(t, err)
	pinned, err := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		s := &p.Suites[0]
		s.Backends, s.Tags = append(s.Backends, attest.GitBackend), []policy.TagRule{{Source: "hello", Keys: keys}}
		s.Approvals = []policy.ApprovalRule{{Kind: attest.ApprovedTag}}
		s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: c.Fingerprint(), Use: policy.UseApproved})
	}}).Envelope.Encode()
	testkit.Check(t, err)
	signertest.Write(t, in.Path("policy.json"), string(pinned))
	signertest.Write(t, in.Settings, fmt.Sprintf("policy = %q\n%s", in.Path("policy.json"), signertest.Content(in.Settings)))

	const renew = "reprosign policy edit --suite stable --tag-key "
	signertest.WantText(t, keyRun(t, "extend", in.Stable, "--until", inYears(3)), renew+in.Stable)
	if printed := keyRun(t, "extend", in.Lapsed, "--until", inYears(3)); strings.Contains(printed, renew) {
		t.Errorf("for a key that is no tag key:\n%s", printed)
	}
	if printed := keyRun(t, "rotate", in.Stable, in.Lapsed, "--out", in.Path("rotation")); strings.Contains(printed, "REPOSITORY") || strings.Contains(printed, "%!") {
		t.Errorf("the steps of the rotation are:\n%s", printed)
	}
	out := in.Path("revoked.asc")
	signertest.WantText(t, keyRun(t, "revoke", in.Stable, "--reason", "compromised", "--out", out), renew+out, "--user-id TEXT --approved")
}

func TestTheListOfAKeyHasWhatItSignedByApproval(t *testing.T) {
	t.Parallel()
	in := signertest.Install(t)
	w := evidencetest.New(t, evidencetest.Options{Approvals: true})
	tag, unsigned := w.NewApprovedTag().Sign(t), w.NewApprovedFile().Sign(t)
	certificate := evidencetest.Certify(t, evidencetest.ApprovedHolder)
	signertest.Write(t, in.Path("approved.asc"), string(certificate.Armor()))
	signed, err := attest.ApprovedSigned{
		Signer: w.Signer.Name(), Decision: tag.SealedDecision.Digest(), LogIndex: tag.LogIndex,
		Certificate: certificate.Fingerprint(), Signature: attest.SHA256(tag.Signature),
	}.Seal(w.Signer)
	testkit.Check(t, err)
	var out strings.Builder
	y := testkit.Must(signerd.OpenMachine(in.Settings, nil, &out)).Ceremony(&out)
	y.Notes = &out
	y.Facts = func(take func(translog.Fact) error) error {
		fact := func(kind translog.Kind, e *attest.Envelope) error {
			return take(translog.Fact{Kind: kind, Statement: e.Digest(), Approved: &translog.ApprovedFact{Payload: e.Payload}})
		}
		return errors.Join(fact(translog.KindApprovedDecision, tag.SealedDecision), fact(translog.KindApprovedDecision, unsigned.SealedDecision),
			fact(translog.KindApprovedSigned, signed))
	}
	testkit.Check(t, y.ListSigned(in.Path("approved.asc")))
	signertest.WantText(t, out.String(), fmt.Sprintf("  stable  %v  approved tag v1.2 of hello\n", tag.Approval.SHA256), "made 1 signature by approval")
}
