//go:build long

package runbook_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/keyservices"
)

// newVaultSite is [newTestInstallation] with the signing keys in Vault.
func newVaultSite(t *testing.T) (*testInstallation, *keyservices.Vault) {
	t.Helper()
	server := newMachine(harness.NewGuide(t, "server"), "server", serverDir)
	keyservices.InstallPrograms(t, server.Machine)
	vault := keyservices.StartVault(t, server.Command)
	vault.LogIn(t, server.Machine)
	server.Run(t, "reprosign init --name log.example.org --user-id Example --repository apt --rule all --dir "+serverDir+
		` --hsm "program:/usr/lib/reprosign/vault-transit --address $VAULT_ADDR" --hsm-pin `+vault.Prepare(t))
	server.Run(t, "cp "+serverDir+"/certificates/stable.apt.asc /home")
	server.start(t)
	return &testInstallation{server: server, publisher: server}, vault
}

func TestLongASealedVaultIsUnsealed(t *testing.T) {
	t.Parallel()
	s, vault := newVaultSite(t)
	s.release(t, "hello", "1.0")
	vault.Admin(t, "vault operator seal")
	command := submit(s.writeSource(t, "hello", "1.1"))
	s.publisher.await(t, command+" --timeout 1s", 124, "not signed yet", "is sealed", "!"+vault.Address)

	// The signer also starts while Vault is sealed.
	s.server.Interrupt(t)
	s.server.startFailing(t, "is sealed")
	found := s.server.await(t, "reprosign doctor", 1, vault.Address+" is sealed")
	s.server.try(t, found.command(t, "vault operator unseal")+" "+vault.UnsealKey).want(t, 0)

	s.publisher.try(t, command).want(t, 0, "signed, verified")
	s.publisher.try(t, "reprosign publish apt dist/hello_1.1_all.deb").want(t, 0)
	s.wantOffered(t, "hello", "1.1")
}

func TestLongAnExpiredTokenIsReplaced(t *testing.T) {
	t.Parallel()
	s, _ := newVaultSite(t)
	s.server.Run(t, "vault token create -policy=reprosign -explicit-max-ttl=1s -field=token >"+serverDir+"/private/signer/passphrase")
	s.server.await(t, "reprosign doctor", 1, "give the signer a new token", "!hvs.", "!the signing device answers")
	command := submit(s.writeSource(t, "hello", "1.0"))
	s.publisher.await(t, command+" --timeout 1s", 124, "not signed yet", "token has expired")

	s.server.Run(t, "cd /srv\n"+harness.Block(t, "operate/key-services.md#replace-the-token", "one"))
	s.publisher.try(t, command).want(t, 0, "signed, verified")
}

func TestLongARetiredVersionOfAKeyIsAllowedAgain(t *testing.T) {
	t.Parallel()
	s, vault := newVaultSite(t)
	vault.Admin(t, "vault write -f reprosign/keys/stable.apt/rotate\nvault write reprosign/keys/stable.apt/config min_encryption_version=2")
	const reason = "version 1 of reprosign/keys/stable.apt is retired"
	s.server.await(t, "reprosign doctor", 1, "cannot sign with the key of certificate stable.apt.asc", reason)
	s.server.Interrupt(t)
	s.server.startFailing(t, "cannot sign with the key of certificate stable.apt.asc")

	found := s.server.await(t, "reprosign doctor", 1, reason)
	s.server.runAdvised(t, found, "vault write").want(t, 0)
	s.server.await(t, "reprosign doctor", 0)
	s.release(t, "hello", "1.0")
	s.wantOffered(t, "hello", "1.0")
}
