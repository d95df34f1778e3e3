package gpgagent_test

import (
	"testing"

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
