package gpgagent_test

import (
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

func TestABadlySavedPINCostsTheCardNoTry(t *testing.T) {
	a, id := withCard(t, card{Tries: 3, ForceSig: true})
	for _, saved := range []string{cardPIN + " \r\n", "# the card\n" + cardPIN + "\n"} {
		expect(t, sign(t, a.device(saved), id), key.ErrLocked, "not sent")
		expect(t, health(t, a.device(saved), id), key.ErrLocked, "not sent")
	}
	a.expectPINs(0)
	for _, saved := range []string{"\ufeff" + cardPIN + "\r\n\r\n", cardPIN + "\nserial: 1\n"} {
		testkit.Check(t, sign(t, a.device(saved), id))
	}
	a.expectPINs(2)
	expect(t, sign(t, a.device("\ufeff654321\r\n\r\n"), id), key.ErrUnauthorized, "refused the PIN")
	a.expectPINs(3)
}

func TestAKeyOpensWithTheFileThatGPGHasLockedItWith(t *testing.T) {
	t.Parallel()
	const saved = "\ufeffa passphrase\r\nnote\r\n"
	a := startAgent(t)
	a.write("pin", saved)
	a.run("gpg", "--disable-dirmngr", "--batch", "--pinentry-mode=loopback", "--passphrase-file", a.path("pin"), "--quick-generate-key", "a@example.org", "ed25519")
	a.run("gpg-connect-agent", "RELOADAGENT", "/bye") // empties its cache
	files := testkit.Must(os.ReadDir(a.path("private-keys-v1.d")))
	id := strings.TrimSuffix(files[0].Name(), ".key")
	testkit.Check(t, sign(t, a.device(saved), id))
	if confirmed, err := a.device(saved).ConfirmPIN(t.Context(), id); !confirmed {
		t.Errorf("the passphrase is not confirmed: %v", err)
	}
}
