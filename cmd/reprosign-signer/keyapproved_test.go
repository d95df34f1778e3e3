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
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

func TestTheCommandsSayWhatElseAKeyForApprovalsNeeds(t *testing.T) {
	t.Parallel()
	in := install(t)
	c := published(t, in.stable)
	keys, err := gitsource.ReadKeys(c.Binary())
	if err != nil {
		t.Fatal(err)
	}
	pinned, err := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		s := &p.Suites[0]
		s.Backends, s.Tags = append(s.Backends, attest.GitBackend), []policy.TagRule{{Source: "hello", Keys: keys}}
		s.Approvals = []policy.ApprovalRule{{Kind: attest.ApprovedTag}}
		s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: c.Fingerprint(), Use: policy.UseApproved})
	}}).Envelope.Encode()
	if err != nil {
		t.Fatal(err)
	}
	write(t, in.path("policy.json"), string(pinned))
	write(t, in.settings, fmt.Sprintf("policy = %q\n%s", in.path("policy.json"), content(t, in.settings)))

	const renew = "reprosign policy edit --suite stable --tag-key "
	wantText(t, keyRun(t, "extend", in.stable, "--until", inYears(3)), renew+in.stable)
	if printed := keyRun(t, "extend", in.lapsed, "--until", inYears(3)); strings.Contains(printed, renew) {
		t.Errorf("for a key that is no tag key:\n%s", printed)
	}
	if printed := keyRun(t, "rotate", in.stable, in.lapsed, "--out", in.path("rotation")); strings.Contains(printed, "REPOSITORY") || strings.Contains(printed, "%!") {
		t.Errorf("the steps of the rotation are:\n%s", printed)
	}
	out := in.path("revoked.asc")
	wantText(t, keyRun(t, "revoke", in.stable, "--reason", "compromised", "--out", out), renew+out, "the next key for approvals")
}

func TestTheListOfAKeyHasWhatItSignedByApproval(t *testing.T) {
	t.Parallel()
	in := install(t)
	w := evidencetest.New(t, evidencetest.Options{Approvals: true})
	tag, unsigned := w.NewApprovedTag().Sign(t), w.NewApprovedFile().Sign(t)
	certificate := evidencetest.Certify(t, evidencetest.ApprovedHolder)
	write(t, in.path("approved.asc"), string(certificate.Armor()))
	signed, err := attest.ApprovedSigned{
		Signer: w.Signer.Name(), Decision: tag.SealedDecision.Digest(), LogIndex: tag.LogIndex,
		Certificate: certificate.Fingerprint(), Signature: attest.SHA256(tag.Signature),
	}.Seal(w.Signer)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	y := in.machine.ceremony(&out)
	y.Notes = &out
	y.Facts = func(take func(translog.Fact) error) error {
		fact := func(kind translog.Kind, e *attest.Envelope) error {
			return take(translog.Fact{Kind: kind, Statement: e.Digest(), Approved: &translog.ApprovedFact{Payload: e.Payload}})
		}
		return errors.Join(fact(translog.KindApprovedDecision, tag.SealedDecision), fact(translog.KindApprovedDecision, unsigned.SealedDecision),
			fact(translog.KindApprovedSigned, signed))
	}
	if err := y.ListSigned(in.path("approved.asc")); err != nil {
		t.Fatal(err)
	}
	wantText(t, out.String(), fmt.Sprintf("  stable  %v  approved tag v1.2 of hello\n", tag.Approval.SHA256), "made 1 signature by approval")
}
