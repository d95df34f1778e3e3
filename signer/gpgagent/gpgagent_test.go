package gpgagent_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"net"
	"os"
	"strconv"
	"strings"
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
