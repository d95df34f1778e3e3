package gpgagent_test

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/gpgagent"
	"github.com/reprosign/reprosign/signer/key"
)

func expectConfirmed(t *testing.T, d *gpgagent.Device, id string, expected bool) {
	t.Helper()
	testkit.Check(t, sign(t, d, id))
	if got, err := d.ConfirmPIN(t.Context(), id); err != nil || got != expected {
		t.Errorf("confirmed: %t, error %v, expected %t", got, err, expected)
	}
}

func TestAPassphraseIsCheckedThoughTheAgentHasItInItsCache(t *testing.T) {
	a := startAgent(t)
	id := a.generate("right")
	testkit.Check(t, sign(t, a.device("right"), id))
	expectConfirmed(t, a.device("right"), id, true)
	expectConfirmed(t, a.device("needless"), a.generate(""), false)

	wrong := a.device("wrong")
	testkit.Check(t, sign(t, wrong, id))
	_, err := wrong.ConfirmPIN(t.Context(), id)
	expect(t, err, key.ErrUnauthorized, "refused the PIN")
}

func TestThePINOfAnUnlockedCardIsNotConfirmed(t *testing.T) {
	a, id := withCard(t, card{Tries: 3})
	expectConfirmed(t, a.device(cardPIN), id, true)
	expectConfirmed(t, a.device("654321"), id, false)
	a.expectPINs(1)
}

func TestACardCountsAlsoTheSignaturesOfOtherPrograms(t *testing.T) {
	a, id := withCard(t, card{Tries: 3, Count: 40})
	d := a.device(cardPIN)
	testkit.Check(t, sign(t, d, id))
	testkit.Check(t, sign(t, a.device(cardPIN), id))
	if n, err := d.Signatures(t.Context(), id); err != nil || n != 42 {
		t.Errorf("got %d, %v, expected 42", n, err)
	}
	a.changeCard(func(c *card) { c.Count = -1 })
	expect(t, health(t, d, id), key.ErrUnavailable, "count of signatures")
}

func TestTheAuthenticationKeyOfACardHasNoCount(t *testing.T) {
	a, id := withCard(t, card{Tries: 3, Slot: 3})
	expect(t, health(t, a.device(cardPIN), id), key.ErrNoCount, "")
}

func TestOnlyARequestThatTheCardMayHaveSignedExplainsItsCount(t *testing.T) {
	a, id := withCard(t, card{Tries: 3, Verified: true})
	d := a.device(cardPIN)
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(d.Collectors()...)
	for _, step := range []struct {
		fault      string
		unanswered float64
	}{
		{"", 0},
		{"ERR 100663358 Timeout <SCD>", 0},
		{"pull", 1},
		{"", 1}, // the card is still out
	} {
		a.changeCard(func(c *card) { c.Fault = step.fault })
		err := sign(t, d, id)
		if got := testkit.Must(registry.Gather())[0].GetMetric()[0].GetCounter().GetValue(); got != step.unanswered {
			t.Errorf("after %v: %v requests without an answer, expected %v", err, got, step.unanswered)
		}
	}
}
