package gpgagent_test

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/internal/keys/pin"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/gpgagent"
	"github.com/reprosign/reprosign/signer/key"
)

func withCard(t *testing.T, c card) (a *agent, id string) {
	t.Helper()
	t.Parallel()
	a = startAgent(t)
	c.Serial = ownSerial
	return a, a.insertCard(c)
}

func (a *agent) expectPINs(n int) {
	a.t.Helper()
	if got := readCard(a.home).PINs; got != n {
		a.t.Fatalf("the card got %d PINs, expected %d", got, n)
	}
}

func TestACardGetsItsPINOnlyWhenItAsks(t *testing.T) {
	a, id := withCard(t, card{Tries: 3})
	d := a.device(cardPIN)
	testkit.Check(t, health(t, d, id))
	a.expectPINs(0)
	testkit.Check(t, sign(t, d, id))
	testkit.Check(t, sign(t, d, id))
	a.expectPINs(1)
	a.changeCard(func(c *card) { c.ForceSig = true })
	testkit.Check(t, sign(t, d, id))
	testkit.Check(t, sign(t, d, id))
	a.expectPINs(3)
}

func TestSigningContinuesWhenTheRightCardIsBack(t *testing.T) {
	a, id := withCard(t, card{Tries: 3})
	d := a.device(cardPIN)
	for serial, reason := range map[string]string{"": "not inserted", strings.Replace(ownSerial, "01", "02", 1): "another card is inserted"} {
		a.changeCard(func(c *card) { c.Serial = serial })
		expect(t, sign(t, d, id), key.ErrUnavailable, reason)
		expect(t, health(t, d, id), key.ErrUnavailable, reason)
	}
	a.expectPINs(0)
	a.changeCard(func(c *card) { c.Serial = ownSerial })
	testkit.Check(t, sign(t, d, id))
}

func TestAWrongPINReachesTheCardOnce(t *testing.T) {
	for _, wrong := range []string{"654321", "123"} {
		t.Run(wrong, func(t *testing.T) {
			a, id := withCard(t, card{Tries: 3})
			errs := make([]error, 4)
			var signers sync.WaitGroup
			for i := range errs { // as several processes would
				k := open(t, a.device(wrong), id)
				signers.Go(func() { _, errs[i] = k.Sign(t.Context(), digest("a")) })
			}
			signers.Wait()
			restarted := a.device(wrong)
			for _, err := range append(errs, sign(t, restarted, id), health(t, restarted, id)) {
				expect(t, err, key.ErrUnauthorized, "refused the PIN")
			}
			a.expectPINs(1)
			testkit.Check(t, os.Remove(a.path("state/"+pin.MarkFile)))
			testkit.Check(t, sign(t, a.device(cardPIN), id))
		})
	}
}

func TestAWrongPINFromAPinentryReachesTheCardOnce(t *testing.T) {
	a, id := withCard(t, card{Tries: 3})
	expect(t, sign(t, a.device(""), id), key.ErrLocked, "needs its PIN")
	a.write("typed", "654321")
	d := a.device("")
	for round := range 2 {
		for range 2 {
			expect(t, sign(t, d, id), key.ErrUnauthorized, "refused the PIN")
		}
		a.expectPINs(round + 1)
		testkit.Check(t, os.Remove(a.path("state/"+pin.MarkFile)))
	}
}

func TestTheLastTryOfACardIsLeftToAPerson(t *testing.T) {
	a, id := withCard(t, card{Tries: 1})
	d := a.device(cardPIN)
	expect(t, sign(t, d, id), key.ErrLocked, "one more wrong PIN")
	expect(t, health(t, d, id), key.ErrLocked, "one more wrong PIN")
	a.changeCard(func(c *card) { c.Tries = 0 })
	expect(t, sign(t, d, id), key.ErrLocked, "PIN is blocked")
	expect(t, health(t, d, id), key.ErrLocked, "PIN is blocked")
	a.expectPINs(0)
}

func TestAMissedTouchIsNoWrongPIN(t *testing.T) {
	a, id := withCard(t, card{Tries: 3, ForceSig: true})
	d := a.device(cardPIN)
	for _, fault := range []string{"ERR 100663383 Bad PIN <SCD>", "ERR 100663358 Timeout <SCD>"} {
		a.changeCard(func(c *card) { c.Fault = fault })
		expect(t, sign(t, d, id), key.ErrUnavailable, "touch it")
		expect(t, health(t, d, id), key.ErrUnavailable, "touch it")
	}
	a.changeCard(func(c *card) { c.Fault = "" })
	testkit.Check(t, sign(t, d, id))
	testkit.Check(t, health(t, d, id))
}

func TestACardThatIsPulledOutDuringASignature(t *testing.T) {
	a, id := withCard(t, card{Tries: 3, ForceSig: true})
	known := a.device(cardPIN)
	testkit.Check(t, sign(t, known, id))
	insert := func(fault string) { a.changeCard(func(c *card) { c.Serial, c.Fault = ownSerial, fault }) }
	insert("pull")
	expect(t, sign(t, known, id), key.ErrUnavailable, "pulled out")
	insert("")
	testkit.Check(t, sign(t, known, id))

	insert("pull") // while it checks a PIN that it has never accepted
	expect(t, sign(t, a.device("654321"), id), key.ErrUnauthorized, "did not say")
	insert("")
	expect(t, sign(t, a.device("654321"), id), key.ErrUnauthorized, "did not say")
	a.expectPINs(4)
}

func TestAChangedPINIsNotSentAgainThoughItsRefusalWasLost(t *testing.T) {
	a, id := withCard(t, card{Tries: 3, ForceSig: true})
	d := a.device(cardPIN)
	testkit.Check(t, sign(t, d, id))
	a.changeCard(func(c *card) { c.PIN, c.Fault = "654321", "pull" })
	expect(t, sign(t, d, id), key.ErrUnavailable, "pulled out")
	a.changeCard(func(c *card) { c.Serial, c.Fault = ownSerial, "" })
	expect(t, sign(t, d, id), key.ErrUnauthorized, "refused the PIN")
	a.expectPINs(2)
}

func TestRemovingTheMarkWithoutCorrectingThePINLeavesTheKeyUnhealthy(t *testing.T) {
	a, id := withCard(t, card{Tries: 3})
	d := a.device("654321")
	expect(t, sign(t, d, id), key.ErrUnauthorized, "refused the PIN")
	testkit.Check(t, os.Remove(a.path("state/"+pin.MarkFile)))
	expect(t, health(t, d, id), key.ErrUnauthorized, "has not changed")
	expect(t, sign(t, d, id), key.ErrUnauthorized, "has not changed")
	a.expectPINs(1)
}

func TestAWaitForATouchIsExplainedAndCanBeEnded(t *testing.T) {
	a, id := withCard(t, card{Tries: 3, Verified: true, Fault: "hang"})
	ctx, cancel := context.WithCancel(t.Context())
	config := a.config(cardPIN)
	reasons := make(chan string, 1)
	config.Waiting = func(reason string) {
		reasons <- reason
		cancel()
	}
	_, err := open(t, gpgagent.Open(config), id).Sign(ctx, digest("a"))
	expect(t, err, context.Canceled, "")
	if reason := <-reasons; !strings.Contains(reason, "a touch") {
		t.Errorf("waiting because %q, expected a touch", reason)
	}
}

func TestAWrongSignatureOfACardIsNotHandedOut(t *testing.T) {
	a, id := withCard(t, card{Tries: 3, Fault: "garble"})
	expect(t, sign(t, a.device(cardPIN), id), key.ErrWrongSignature, "")
}
