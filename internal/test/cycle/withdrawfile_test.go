package cycle_test

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func fileWithdrawal(t *testing.T, file attest.Digest, key attest.SigningKey) bus.WithdrawRequest {
	t.Helper()
	e, err := attest.Withdrawal{Role: attest.RoleAdmin, By: key.Name(), File: file, Reason: "a backdoor", At: attest.At(time.Now())}.Seal(key)
	testkit.Check(t, err)
	return bus.WithdrawRequest{Withdrawal: e}
}

// withdrawAndSettle delivers a withdrawal or an approval, and waits until it is in the log.
func withdrawAndSettle(t *testing.T, h *harness.Installation, q bus.WithdrawRequest) {
	t.Helper()
	_, err := h.PublisherConn.Withdraw(t.Context(), q)
	testkit.Check(t, err)
	h.WantLogged(t, cmp.Or(q.Withdrawal, q.Approval).Digest())
}

func wantRefused(t *testing.T, h *harness.Installation, q bus.WithdrawRequest, kind bus.Kind, why string) {
	t.Helper()
	if _, err := h.PublisherConn.Withdraw(t.Context(), q); bus.KindOf(err) != kind || !strings.Contains(err.Error(), why) {
		t.Errorf("got %v, want %s: %s", err, kind, why)
	}
}

func TestAnExemptFileIsInNoIndexWhileOneAdminHasWithdrawnIt(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
	firmware := harness.PackageNamed("firmware")
	file, now := attest.SHA256([]byte(firmware.Content)), attest.At(time.Now())
	withdrawAndSettle(t, a.Installation, bus.WithdrawRequest{Approval: evidencetest.Exempt(t, a.Admins, now, now.Add(time.Hour), file)})
	a.AwaitIndex(t, a.RequestIndex(t, harness.WriteIndex(0, firmware)), bus.IndexSigned)

	wantRefused(t, a.Installation, fileWithdrawal(t, file, a.Publisher), bus.KindDenied, "publisher")
	wantRefused(t, a.Installation, fileWithdrawal(t, a.Submit(t, a.Request(t, "1.0", nil)), a.Admins[0]), bus.KindConflict, "is the id of a release")
	q := fileWithdrawal(t, file, a.Admins[0])
	withdrawAndSettle(t, a.Installation, q)
	if s := a.AwaitIndex(t, a.RequestIndex(t, harness.WriteIndex(1, firmware)), bus.IndexRefused); !strings.Contains(s.Reason, "withdrawn by admin-1") {
		t.Errorf("refused because of %q", s.Reason)
	}
	_, err := a.PublisherConn.Status(t.Context(), bus.StatusRequest{Artifact: file})
	if bus.KindOf(err) != bus.KindConflict || !strings.Contains(err.Error(), "withdrawn by admin admin-1: a backdoor") {
		t.Errorf("whoever waits for the file is told: %v", err)
	}

	withdrawAndSettle(t, a.Installation, bus.WithdrawRequest{Approval: evidencetest.Lift(t, a.Admins, q.Withdrawal)})
	wantRefused(t, a.Installation, q, bus.KindConflict, "the admins lifted this withdrawal")
	a.AwaitIndex(t, a.RequestIndex(t, harness.WriteIndex(2, firmware)), bus.IndexSigned)
}

func TestAShorterExemptionCountsAndTheLongerOneCannotReturn(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexAll, harness.Options{})
	firmware := harness.PackageNamed("firmware")
	file, now := attest.SHA256([]byte(firmware.Content)), attest.At(time.Now())
	exempt := func(at, until attest.Time) bus.WithdrawRequest {
		return bus.WithdrawRequest{Approval: evidencetest.Exempt(t, a.Admins, at, until, file)}
	}
	long := exempt(now-100, now.Add(time.Hour))
	withdrawAndSettle(t, a.Installation, long)
	a.AwaitIndex(t, a.RequestIndex(t, harness.WriteIndex(0, firmware)), bus.IndexSigned)
	withdrawAndSettle(t, a.Installation, exempt(now-50, now-40))
	wantRefused(t, a.Installation, long, bus.KindConflict, "a newer approval counts")
	wantRefused(t, a.Installation, exempt(now.Add(time.Hour), now.Add(2*time.Hour)), bus.KindDenied, "fix the clock")
	a.AwaitIndex(t, a.RequestIndex(t, harness.WriteIndex(1, firmware)), bus.IndexRefused)
	reply, err := a.PublisherConn.Withdraw(t.Context(), bus.WithdrawRequest{About: file, Exemption: true})
	if err != nil || reply.About.Exemption == nil || reply.About.Exemption.Until != now-40 {
		t.Errorf("the exemption is told as %+v, %v", reply.About, err)
	}
}
