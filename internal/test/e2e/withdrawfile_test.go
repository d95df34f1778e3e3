package e2e_test

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
)

func fileWithdrawal(t *testing.T, file attest.Digest, key attest.SigningKey) bus.WithdrawRequest {
	t.Helper()
	e, err := attest.Withdrawal{Role: attest.RoleAdmin, By: key.Name(), File: file, Reason: "a backdoor", At: attest.At(time.Now())}.Seal(key)
	if err != nil {
		t.Fatal(err)
	}
	return bus.WithdrawRequest{Withdrawal: e}
}

// logs delivers a withdrawal or an approval, and waits until it is in the log.
func (h *house) logs(t *testing.T, q bus.WithdrawRequest) bus.WithdrawReply {
	t.Helper()
	reply, err := h.publisher.Withdraw(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	h.eventually(t, "statement in the log", func() bool {
		_, err := h.reader.Body(t.Context(), cmp.Or(q.Withdrawal, q.Approval).Digest())
		return err == nil
	})
	return reply
}

func (h *house) refuses(t *testing.T, q bus.WithdrawRequest, kind bus.Kind, why string) {
	t.Helper()
	if _, err := h.publisher.Withdraw(t.Context(), q); bus.KindOf(err) != kind || !strings.Contains(err.Error(), why) {
		t.Errorf("got %v, want %s: %s", err, kind, why)
	}
}

func TestAnExemptFileIsInNoIndexWhileOneAdminHasWithdrawnIt(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexReport, houseOptions{})
	firmware := packageNamed("firmware")
	file, now := attest.SHA256([]byte(firmware.Content)), attest.At(time.Now())
	a.logs(t, bus.WithdrawRequest{Approval: evidencetest.Exempt(t, a.Admins, now, now.Add(time.Hour), file)})
	a.awaitIndex(t, a.requestIndex(t, written(0, firmware)), bus.IndexSigned)

	a.refuses(t, fileWithdrawal(t, file, a.Publisher), bus.KindDenied, "publisher")
	a.refuses(t, fileWithdrawal(t, a.submit(t, a.request(t, "1.0", nil)), a.Admins[0]), bus.KindConflict, "is the id of a release")
	q := fileWithdrawal(t, file, a.Admins[0])
	if reply := a.logs(t, q); strings.Contains(reply.Warning, "too old") {
		t.Errorf("warning: %s", reply.Warning)
	}
	if s := a.awaitIndex(t, a.requestIndex(t, written(1, firmware)), bus.IndexRefused); !strings.Contains(s.Reason, "withdrawn by admin-1") {
		t.Errorf("refused because of %q", s.Reason)
	}
	_, err := a.publisher.Status(t.Context(), bus.StatusRequest{Artifact: file})
	if bus.KindOf(err) != bus.KindConflict || !strings.Contains(err.Error(), "withdrawn by admin admin-1: a backdoor") {
		t.Errorf("whoever waits for the file is told: %v", err)
	}

	a.logs(t, bus.WithdrawRequest{Approval: evidencetest.Lift(t, a.Admins, q.Withdrawal)})
	a.refuses(t, q, bus.KindConflict, "the admins lifted this withdrawal")
	a.awaitIndex(t, a.requestIndex(t, written(2, firmware)), bus.IndexSigned)
}

func TestAShorterExemptionCountsAndTheLongerOneCannotReturn(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexAll, houseOptions{})
	firmware := packageNamed("firmware")
	file, now := attest.SHA256([]byte(firmware.Content)), attest.At(time.Now())
	exempt := func(at, until attest.Time) bus.WithdrawRequest {
		return bus.WithdrawRequest{Approval: evidencetest.Exempt(t, a.Admins, at, until, file)}
	}
	long := exempt(now-100, now.Add(time.Hour))
	a.logs(t, long)
	a.awaitIndex(t, a.requestIndex(t, written(0, firmware)), bus.IndexSigned)
	a.logs(t, exempt(now-50, now-40))
	a.refuses(t, long, bus.KindConflict, "a newer approval counts")
	a.refuses(t, exempt(now.Add(time.Hour), now.Add(2*time.Hour)), bus.KindDenied, "fix the clock")
	a.awaitIndex(t, a.requestIndex(t, written(1, firmware)), bus.IndexRefused)
	reply, err := a.publisher.Withdraw(t.Context(), bus.WithdrawRequest{About: file, Exemption: true})
	if err != nil || reply.About.Exemption == nil || reply.About.Exemption.Until != now-40 {
		t.Errorf("the exemption is told as %+v, %v", reply.About, err)
	}
}

func TestWhoeverWithdrawsAFileIsToldOfASignerThatIsTooOld(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	h.tap.oldSigner.Store(true)
	if reply := h.logs(t, fileWithdrawal(t, attest.Digest{1}, h.Admins[0])); !strings.Contains(reply.Warning, "the signer is too old") {
		t.Errorf("warning: %q", reply.Warning)
	}
}
