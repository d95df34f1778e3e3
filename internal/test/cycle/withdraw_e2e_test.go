//go:build e2e

package cycle_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func withdrawal(t *testing.T, release attest.Digest, role attest.Role, key attest.SigningKey) bus.WithdrawRequest {
	t.Helper()
	e, err := attest.Withdrawal{
		Role: role, By: key.Name(), Release: release, Reason: "the source has a backdoor", At: attest.At(time.Now()),
	}.Seal(key)
	testkit.Check(t, err)
	return bus.WithdrawRequest{Withdrawal: e}
}

func TestE2EOneAdminOrThePublisherMayWithdrawAndNobodyElse(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	stranger := evidencetest.Ed25519Key(t, "admin", "stranger")
	posing := evidencetest.Ed25519Key(t, "impostor", h.Admins[0].Name())
	for name, q := range map[string]bus.WithdrawRequest{
		"a stranger":              withdrawal(t, release, attest.RoleAdmin, stranger),
		"under an admin's name":   withdrawal(t, release, attest.RoleAdmin, posing),
		"a rebuilder":             withdrawal(t, release, attest.RolePublisher, h.Rebuilders[0]),
		"an admin as a publisher": withdrawal(t, release, attest.RolePublisher, h.Admins[0]),
	} {
		if _, err := h.PublisherConn.Withdraw(t.Context(), q); bus.KindOf(err) != bus.KindDenied {
			t.Errorf("%s: %v, want denied", name, err)
		}
	}
	if _, err := h.PublisherConn.Withdraw(t.Context(), bus.WithdrawRequest{}); bus.KindOf(err) != bus.KindInvalid {
		t.Errorf("nothing: %v, want invalid", err)
	}
	for version, by := range map[string]struct {
		role attest.Role
		key  attest.SigningKey
	}{"2.0": {attest.RoleAdmin, h.Admins[1]}, "3.0": {attest.RolePublisher, h.Publisher}} {
		release := h.Submit(t, h.Request(t, version, nil))
		q := withdrawal(t, release, by.role, by.key)
		for range 2 { // saying it again changes nothing
			// Anybody may deliver it.
			if _, err := h.Agents["rebuilder-1"].Withdraw(t.Context(), q); err != nil {
				t.Fatalf("%s: %v", by.role, err)
			}
		}
		h.VoteAll(t, release, harness.Build(t, version, ""))
		if s := h.AwaitState(t, release, bus.StateWithdrawn); !s.Final {
			t.Errorf("withdrawn by the %s, but not final", by.role)
		}
		h.WantLogged(t, q.Withdrawal.Digest())
	}
	h.VoteAll(t, release, harness.Build(t, "1.0", ""))
	h.AwaitState(t, release, bus.StateSigned)
	if made := h.Device.Made.Load(); made != 2 {
		t.Errorf("the device made %d signatures, want those of the one release that nobody withdrew", made)
	}
}

// What the log says before the signer is asked, it knows when it is asked,
// whatever the coordinator makes of it.
func TestE2EAReleaseWithdrawnBetweenDecisionAndSignatureIsNeverSigned(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	h.Device.Fail(harness.ErrDeviceUnavailable)
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, release, harness.Build(t, "1.0", ""))
	h.AwaitState(t, release, bus.StateLogged)
	testkit.Eventually(t, "signer asked", func() bool { return h.Tap.Signs.Load() != nil })
	h.StopSigner() // no request is in its hands any more: what it has begun cannot be called back
	inHand := *h.Tap.Signs.Load()
	q := withdrawal(t, release, attest.RoleAdmin, h.Admins[0])
	if _, err := h.PublisherConn.Withdraw(t.Context(), q); err != nil {
		t.Fatal(err)
	}
	h.WantLogged(t, q.Withdrawal.Digest())
	h.Device.Recover()
	h.StartSigner(t)
	// A coordinator that does not care what was withdrawn.
	testkit.Eventually(t, "refusal", func() bool {
		_, err := h.Tap.Sign(t.Context(), inHand)
		if err == nil {
			t.Fatal("the withdrawn release was signed")
		}
		return bus.KindOf(err) == bus.KindDenied && strings.Contains(err.Error(), "withdrawn")
	})
	// Another release passes all loops, so nothing of the first one is left in them.
	other := h.Submit(t, h.Request(t, "2.0", nil))
	h.VoteAll(t, other, harness.Build(t, "2.0", ""))
	h.AwaitState(t, other, bus.StateSigned)
	s := h.AwaitState(t, release, bus.StateWithdrawn)
	for _, a := range s.Artifacts {
		if len(a.Signatures) > 0 {
			t.Errorf("%s is signed", a.Name)
		}
	}
	if made := h.Device.Made.Load(); made != 2 {
		t.Errorf("the device made %d signatures, want the other release's 2", made)
	}
}

// changedRequest is the request for a version with another comment in its recipe.
func changedRequest(t *testing.T, h *harness.Installation, version, comment string) bus.SubmitRequest {
	t.Helper()
	r, err := attest.ParseRequest(h.Request(t, version, nil).Request.Payload)
	testkit.Check(t, err)
	r.Recipe.Parameters["comment"] = comment
	e, err := r.Seal(h.Publisher)
	testkit.Check(t, err)
	return bus.SubmitRequest{Request: e}
}

func TestE2EWithdrawnFilesAreSignedInNoOtherReleaseUntilTheAdminsLiftIt(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	b := harness.Build(t, "1.7", "")
	first := h.Submit(t, h.Request(t, "1.7", nil))
	h.VoteAll(t, first, b)
	h.AwaitState(t, first, bus.StateSigned)
	made := h.Device.Made.Load()
	q := withdrawal(t, first, attest.RoleAdmin, h.Admins[0])
	if _, err := h.PublisherConn.Withdraw(t.Context(), q); err != nil {
		t.Fatal(err)
	}

	second := h.Submit(t, changedRequest(t, h, "1.7", "harmless"))
	h.VoteAll(t, second, b)
	s := h.AwaitState(t, second, bus.StateConflict)
	const why = "the file hello-doc_1.7_all.deb was withdrawn by admin admin-1 with hello 1.7: the source has a backdoor"
	if !s.Final || !strings.Contains(s.Reason, why) {
		t.Errorf("final %v: %s", s.Final, s.Reason)
	}
	// Whoever asks about the file itself is told, too.
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Artifact: b.Artifacts[0].SHA256})
	if err != nil || reply.Release.State != bus.StateWithdrawn || !reply.Release.Final || !strings.Contains(reply.Release.Reason, "the source has a backdoor") {
		t.Errorf("the file: %+v, %v", reply.Release, err)
	}

	alone, both := evidencetest.Lift(t, h.Admins[:1], q.Withdrawal), evidencetest.Lift(t, h.Admins, q.Withdrawal)
	if _, err := h.PublisherConn.Withdraw(t.Context(), bus.WithdrawRequest{Approval: alone}); bus.KindOf(err) != bus.KindDenied {
		t.Errorf("lifted by one admin: %v, want denied", err)
	}
	for range 2 { // saying it again changes nothing
		if _, err := h.PublisherConn.Withdraw(t.Context(), bus.WithdrawRequest{Approval: both}); err != nil {
			t.Fatal(err)
		}
	}
	h.WantLogged(t, both.Digest())
	third := h.Submit(t, changedRequest(t, h, "1.7", "a false alarm"))
	h.VoteAll(t, third, b)
	h.AwaitState(t, third, bus.StateSigned)
	if s := h.AwaitState(t, first, bus.StateWithdrawn); !strings.Contains(s.Reason, "the admins lifted this") {
		t.Errorf("the withdrawn release does not say that it was lifted: %s", s.Reason)
	}
	if n := h.Device.Made.Load(); n != made {
		t.Errorf("the device made %d signatures more over bytes that have theirs", n-made)
	}
}

func TestE2ETwoVotesOfOneOperatorAreRecordedAsProofAndVoid(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Rebuilders: 4, Threshold: 3})
	b := harness.Build(t, "1.0", "")
	release := h.Submit(t, h.Request(t, "1.0", nil))
	first := h.Statement(t, release, h.Rebuilders[3], b)
	second := h.Statement(t, release, h.Rebuilders[3], harness.Build(t, "1.0", "another"))
	for _, v := range []bus.Vote{first, second} {
		h.Publish(t, "rebuilder-4", v)
	}
	testkit.Eventually(t, "both votes stored", func() bool {
		_, counted, late := h.Answers(t, "rebuilder-4", first.Envelope.Digest(), second.Envelope.Digest())
		return len(counted) == 1 && len(late) == 1
	})
	if _, err := h.Reader.Body(t.Context(), second.Envelope.Digest()); err == nil {
		t.Error("the proof is published while the embargo lasts")
	}
	for _, key := range h.Rebuilders[:3] {
		h.Publish(t, key.Name(), h.Statement(t, release, key, b))
	}
	// The equivocator is dissent that the suite does not allow: no signature.
	h.AwaitState(t, release, bus.StateHeld)
	if _, err := h.PublisherConn.Withdraw(t.Context(), withdrawal(t, release, attest.RolePublisher, h.Publisher)); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "proof in the log", func() bool {
		for _, v := range []bus.Vote{first, second} {
			data, err := h.Reader.Body(t.Context(), v.Envelope.Digest())
			if err != nil {
				return false
			}
			if e, err := attest.ParseEnvelope(data); err != nil || e.Verify(h.Rebuilders[3].VerifierKey) != nil {
				t.Fatalf("logged proof does not verify: %v", err)
			}
		}
		return true
	})
	s := h.AwaitState(t, release, bus.StateWithdrawn)
	if s.Votes[3].View != "equivocated" || h.Device.Made.Load() != 0 {
		t.Errorf("view %s, %d signatures made", s.Votes[3].View, h.Device.Made.Load())
	}
}

func TestE2EAnEquivocationAfterTheDecisionIsLoggedToo(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, release, harness.Build(t, "1.0", ""))
	h.AwaitState(t, release, bus.StateSigned)
	second := h.Statement(t, release, h.Rebuilders[0], harness.Build(t, "1.0", "another"))
	h.Publish(t, "rebuilder-1", second)
	testkit.Eventually(t, "proof in the log", func() bool {
		_, err := h.Reader.Body(t.Context(), second.Envelope.Digest())
		return err == nil
	})
}
