package gpgagent_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/keys/pin"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/gpgagent"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/key/keytest"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	ed := a.generate("")
	rsa, err := a.device("").Generate(t.Context(), key.MinRSABits)
	testkit.Check(t, err)
	keytest.Run(t, func(*testing.T) keytest.Subject {
		return keytest.Subject{Device: a.device(""), Ed25519: ed, RSA: rsa, Missing: strings.Repeat("0", 40), NoCount: true}
	})
}

func TestLeadingZerosAreKept(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	var private ed25519.PrivateKey
	for i := 0; private == nil || private[ed25519.SeedSize] != 0; i++ { // the first byte of the public key
		private = ed25519.NewKeyFromSeed(digest(strconv.Itoa(i))[:ed25519.SeedSize])
	}
	id := gpgagent.Keygrip(private.Public())
	a.store(id, "(11:private-key(3:ecc(5:curve7:Ed25519)(5:flags5:eddsa)(1:q33:@%s)(1:d32:%s)))", []byte(private[ed25519.SeedSize:]), private.Seed())
	k := open(t, a.device(""), strings.ToLower(id))
	for _, place := range []int{0, 32, 64} { // in R, in S, and in the digest
		for i := 0; ; i++ {
			d := digest(strconv.Itoa(i))
			expected := ed25519.Sign(private, d)
			if append(expected[:64:64], d...)[place] != 0 {
				continue
			}
			if got, err := k.Sign(t.Context(), d); !bytes.Equal(got, expected) {
				t.Errorf("zero at %d: got %x and error %v, expected %x", place, got, err, expected)
			}
			break
		}
	}
}

func TestAPassphraseIsSentAndAWrongOneOnlyOnce(t *testing.T) {
	t.Parallel()
	const passphrase = "100% \r\n right "
	a := startAgent(t)
	id := a.generate(passphrase)
	expect(t, sign(t, a.device("wrong"), id), key.ErrUnauthorized, "refused the PIN")
	d := a.device(passphrase)
	expect(t, sign(t, d, id), key.ErrUnauthorized, pin.MarkFile)
	expect(t, health(t, d, id), key.ErrUnauthorized, pin.MarkFile)
	testkit.Check(t, os.Remove(a.path("state/"+pin.MarkFile)))
	testkit.Check(t, sign(t, d, id))
	expect(t, sign(t, a.device(strings.Repeat("x", gpgagent.MaxPIN+1)), id), key.ErrLocked, "more than")
	if n := a.lines("asked"); n != 0 {
		t.Errorf("the pinentry asked %d times, expected never", n)
	}
}

func TestWithoutAPINAPersonIsAsked(t *testing.T) {
	t.Parallel()
	a := startAgent(t, "no-allow-loopback-pinentry")
	id := a.generate("secret")
	expect(t, sign(t, a.device("secret"), id), key.ErrLocked, "no-allow-loopback-pinentry")
	d := a.device("")
	expect(t, sign(t, d, id), key.ErrLocked, "needs its PIN")
	expect(t, health(t, d, id), key.ErrLocked, "needs its PIN")
	a.write("typed", "secret")
	testkit.Check(t, sign(t, d, id))
	testkit.Check(t, sign(t, d, id))
	expect(t, health(t, d, id), key.ErrNoCount, "")
	if n := a.lines("asked"); n != 2 {
		t.Errorf("the pinentry asked %d times, expected 2", n)
	}
}

func TestAnAgentWithoutAPinentrySaysThatThePINIsMissing(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	id := a.generate("secret")
	testkit.Check(t, os.Remove(a.path("pinentry")))
	expect(t, sign(t, a.device(""), id), key.ErrLocked, "needs its PIN")
}

func TestSigningContinuesAfterARestartOfTheAgent(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	k := open(t, a.device("secret"), a.generate("secret"))
	for range 2 {
		_, err := k.Sign(t.Context(), digest("a"))
		testkit.Check(t, err)
		a.stop()
		_, err = k.Sign(t.Context(), digest("a"))
		expect(t, err, key.ErrUnavailable, "not running")
		a.start()
	}
}

func TestSockets(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	id := a.generate("")
	at := func(socket string) *gpgagent.Device { return gpgagent.Open(gpgagent.Config{Socket: socket}) }
	a.write("redirect", "%Assuan%\nsocket="+a.socket+"\n")
	testkit.Check(t, at(a.path("redirect")).Ping(t.Context()))
	expect(t, at(a.path("gpg.conf")).Ping(t.Context()), key.ErrUnavailable, "neither a socket")
	extra := at(a.run("gpgconf", "--list-dirs", "agent-extra-socket"))
	expect(t, extra.Ping(t.Context()), key.ErrMisconfigured, "restricted")
	_, err := extra.Open(t.Context(), id)
	expect(t, err, key.ErrMisconfigured, "restricted")

	silent, err := new(net.ListenConfig).Listen(t.Context(), "unix", a.path("silent"))
	testkit.Check(t, err)
	defer silent.Close()
	slow := gpgagent.Open(gpgagent.Config{Socket: a.path("silent"), Patience: time.Millisecond})
	expect(t, slow.Ping(t.Context()), key.ErrUnavailable, "")
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	expect(t, at(a.path("silent")).Ping(ctx), context.DeadlineExceeded, "has not answered")
}

func TestOtherKindsOfKeysAreRefused(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	a.run("gpg", "--batch", "--passphrase", "", "--quick-generate-key", "Test", "nistp256")
	_, grip, _ := strings.Cut(a.run("gpg", "--with-colons", "--list-secret-keys", "--with-keygrip"), "grp:::::::::")
	_, err := a.device("").Open(t.Context(), grip[:40])
	expect(t, err, key.ErrMisconfigured, "neither Ed25519 nor RSA")
}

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
