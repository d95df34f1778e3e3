//go:build e2e

package cycle_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/search"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// adminClient acts for the admins of an installation.
type adminClient struct {
	statement.Client

	keys     []string // files
	warnings []string
}

func newAdminClient(t *testing.T, h *harness.Installation) *adminClient {
	t.Helper()
	c := &adminClient{}
	c.Client = statement.Client{
		Connect: func(context.Context) (*bus.Conn, error) {
			return h.Connect(t, bus.Identity{Role: bus.RolePublisher, Name: h.Publisher.Name()}), nil
		},
		Newest: func(context.Context, *bus.Conn) (*policy.Version, error) { return h.Version, nil },
		Done:   func(string, ...any) {},
		Note:   func(string, ...any) {},
		Hint:   func(string, ...any) {},
		Warn:   func(format string, args ...any) { c.warnings = append(c.warnings, fmt.Sprintf(format, args...)) },
	}
	for _, key := range h.Admins[:2] {
		der, err := x509.MarshalPKCS8PrivateKey(evidencetest.Ed25519("admin " + key.Name()))
		testkit.Check(t, err)
		c.keys = append(c.keys, saved(t, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})))
	}
	return c
}

func saved(t *testing.T, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	testkit.Check(t, os.WriteFile(path, data, 0o600))
	return path
}

func savedEncoded(t *testing.T, encode func() ([]byte, error)) string {
	t.Helper()
	data, err := encode()
	testkit.Check(t, err)
	return saved(t, data)
}

func (c *adminClient) withdraw(t *testing.T, arg string) (*statement.Withdrawn, error) {
	t.Helper()
	q := statement.Withdrawal{Role: attest.RoleAdmin, Key: c.keys[0], Reason: "named as " + attest.SHA256([]byte(arg)).Short()}
	testkit.Check(t, q.SetTarget(arg))
	return c.Withdraw(t.Context(), q)
}

// wantResting checks the list for keys, which are separated by spaces.
func (c *adminClient) wantResting(t *testing.T, keys string, since int64, want ...attest.Digest) {
	t.Helper()
	items, err := c.RestsOn(t.Context(), statement.Reliance{Keys: strings.Fields(keys), SinceEntry: since})
	testkit.Check(t, err)
	unexpected := func(item bus.Item) bool {
		id, _ := statement.WithdrawAs(item)
		return !slices.Contains(want, id)
	}
	if len(items) != len(want) || slices.ContainsFunc(items, unexpected) {
		t.Errorf("%s: got %+v, expected %v", keys, items, want)
	}
}

func TestE2EEveryIdAndFileWithdrawsWhatItIsAbout(t *testing.T) {
	t.Parallel()
	a := newApprovalFixture(t, harness.Options{})
	c := newAdminClient(t, a.Installation)
	releases, builds := a.SubmitSeveral(t, 1)
	a.VoteAll(t, releases[0], builds[0])
	a.AwaitState(t, releases[0], bus.StateSigned)
	r := a.EvidenceOf(t, releases[0])
	x, state := a.imageApproval(t, "an image")
	q := a.signedBy(t, x, state, 0, 1)
	data, report := a.awaitEvidence(t, a.submitApproved(t, q))
	approved, err := evidence.ParseApproved(data)
	testkit.Check(t, err)

	names := func(signature []byte, ids ...attest.Digest) []string {
		all := []string{saved(t, signature), saved(t, openpgp.Armor(signature))}
		for _, id := range ids {
			all = append(all, id.String(), id.Short())
		}
		return all
	}
	for _, arg := range append(names(r.Signatures[0].Signature, releases[0], r.Request.Digest(), r.Decision.Envelope.Digest()),
		savedEncoded(t, r.Encode), savedEncoded(t, r.SigstoreBundle), savedEncoded(t, r.Request.Encode)) {
		if w, err := c.withdraw(t, arg); err != nil || w.Release != releases[0] || len(w.Stopped) != 1 {
			t.Errorf("release, as %s: %+v, %v", arg, w, err)
		}
	}
	for _, arg := range append(names(approved.Signature, report.ID, approved.Decision.Envelope.Digest(), x.SHA256),
		saved(t, data), savedEncoded(t, q.Approval.Encode), saved(t, []byte("an image"))) {
		if w, err := c.withdraw(t, arg); err != nil || w.File != x.SHA256 || !slices.Equal(w.Stopped, []string{"approved file image.iso (stable), which was signed"}) {
			t.Errorf("approval, as %s: %+v, %v", arg, w, err)
		}
		if _, err := c.Lift(t.Context(), arg, "a false alarm", c.keys); err != nil {
			t.Errorf("lifting %s: %v", arg, err)
		}
	}

	c.warnings = nil
	w, err := c.withdraw(t, saved(t, []byte("unseen")))
	if err != nil || w.File != attest.SHA256([]byte("unseen")) || w.Stopped != nil || !strings.Contains(fmt.Sprint(c.warnings), "check that you meant") {
		t.Errorf("unknown bytes: %+v, %v, warnings %q", w, err, c.warnings)
	}
	foreign := evidencetest.New(t, evidencetest.Options{Derived: true}).Release(t, 1)
	disguised, state := a.imageApproval(t, string(data))
	a.submitApproved(t, a.signedBy(t, disguised, state, 0, 1))
	for arg, want := range map[string]string{
		savedEncoded(t, foreign.Bundle(t).Encode):      "the coordinator has no release",
		saved(t, foreign.Authenticode(t, 0).Signature): "is a signature, but the server knows no such",
		saved(t, data[:len(data)-9]):                   "unreadable evidence",
		saved(t, data):                                 "is also itself a file",
		report.ID.String()[:search.MinDigits]:          "too short",
	} {
		if w, err := c.withdraw(t, arg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %+v, %v, expected %q", w, err, want)
		}
	}
}

func TestE2EAllThatRestsOnAKeyIsListedUntilAnAdminWithdrawsIt(t *testing.T) {
	t.Parallel()
	a := newApprovalFixture(t, harness.Options{})
	c := newAdminClient(t, a.Installation)
	releases, builds := a.SubmitSeveral(t, 2)
	signed, open := releases[0], releases[1]
	a.VoteAll(t, signed, builds[0])
	a.AwaitState(t, signed, bus.StateSigned)
	first, second := a.Rebuilders[0].Name(), a.Rebuilders[1].Name()
	vote := a.Statement(t, open, a.Rebuilders[0], builds[1])
	a.Publish(t, first, vote)
	a.AwaitCounted(t, first, vote)
	x, state := a.imageApproval(t, "approved by all")
	byAll := a.submitApproved(t, a.signedBy(t, x, state, 0, 1, 2))
	_, report := a.awaitEvidence(t, byAll)
	a.StopSigner()
	x, state = a.imageApproval(t, "undecided")
	undecided := a.submitApproved(t, a.signedBy(t, x, state, 0, 1))
	exempt := make([]attest.Digest, search.MaxMatches+1) // more than one page
	for i := range exempt {
		exempt[i] = attest.Digest{1, byte(i)}
	}
	for files := range slices.Chunk(exempt, attest.MaxApproved) {
		testkit.Check(t, a.PublisherConn.SubmitApproval(t.Context(), evidencetest.Exempt(t, a.Admins, x.At, x.Until, files...)))
	}

	for keys, want := range map[string][]attest.Digest{
		first + " " + second:        {signed, open},
		"approver-1":                {undecided},
		"approver-3":                nil,
		"approver-2 approver-3":     {byAll, undecided},
		"admin-1":                   exempt,
		a.Publisher.Name():          {signed, open},
		a.Coordinator.Name():        {signed, open},
		a.Signer.Name():             {signed, byAll},
		report.Decision.Certificate: {byAll, undecided},

		a.EvidenceOf(t, signed).Signatures[0].Certificate: {signed, open},
	} {
		c.wantResting(t, keys, 0, want...)
	}
	c.wantResting(t, a.Publisher.Name(), report.LogIndex, open)
	if items, err := c.RestsOn(t.Context(), statement.Reliance{Keys: []string{"nobody"}}); err == nil {
		t.Errorf("an unknown key has the list %v", items)
	}

	// The thief cannot take a release off the list.
	hiding, err := attest.Withdrawal{Role: attest.RolePublisher, By: a.Publisher.Name(), Release: signed, Reason: "x", At: x.At}.Seal(a.Publisher)
	testkit.Check(t, err)
	withdrawAndSettle(t, a.Installation, bus.WithdrawRequest{Withdrawal: hiding})
	c.wantResting(t, a.Publisher.Name(), 0, signed, open, signed) // The withdrawal has the id of its release.
	for _, id := range releases {
		_, err := c.withdraw(t, id.String())
		testkit.Check(t, err)
	}
	c.wantResting(t, a.Publisher.Name(), 0)

	_, err = c.Lift(t.Context(), signed.String(), "a false alarm", c.keys)
	testkit.Check(t, err)
	for _, f := range a.EvidenceOf(t, signed).Artifacts {
		exempt = append(exempt, f.SHA256)
	}
	c.wantResting(t, "admin-1", 0, append(exempt, open)...) // The withdrawal of the undecided release is not lifted.
}

func TestE2EAnIndexIsListedAndNeverReportedAsWithdrawn(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
	c := newAdminClient(t, a.Installation)
	x := harness.WriteIndex(0, harness.PackageNamed("hello"))
	id := a.RequestIndex(t, x)
	a.AwaitIndex(t, id, bus.IndexSigned)
	data, err := a.PublisherConn.IndexEvidence(t.Context(), id)
	testkit.Check(t, err)
	b, err := evidence.ParseIndex(data)
	testkit.Check(t, err)
	c.wantResting(t, a.Publisher.Name(), 0, id, attest.SHA256([]byte(harness.PackageNamed("hello").Content)))
	for _, key := range []string{a.Signer.Name(), saved(t, b.Certificate)} {
		c.wantResting(t, key, 0, id)
	}
	inRelease, err := openpgp.EncodeCleartext([]byte(x.Release), b.Packets(attest.Cleartext))
	testkit.Check(t, err)
	for _, arg := range []string{id.String(), b.Decision.Envelope.Digest().Short(), saved(t, data), saved(t, inRelease), saved(t, []byte(x.Release))} {
		if w, err := c.withdraw(t, arg); err == nil || !strings.Contains(err.Error(), "an index cannot be withdrawn") {
			t.Errorf("%s: %+v, %v", arg, w, err)
		}
	}
}
