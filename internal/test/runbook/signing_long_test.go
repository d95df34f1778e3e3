//go:build long

package runbook_test

import (
	"testing"
	"time"
)

func TestLongALockedHSMIsUnlocked(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	// With this setting, the software HSM is locked after a restart, as a NetHSM is.
	s.server.Run(t, `sed -i 's/^\[nethsm\]/&\nboot = "attended"/' `+serverDir+"/signer.toml\nreprosign hsm setup")
	s.server.Interrupt(t)
	s.server.startFailing(t, "the signing device is locked")

	command := submit(s.writeSource(t, "hello", "1.0"))
	waiting := s.publisher.await(t, command+" --timeout 1s", 124, "nothing can be signed", "the signing device is locked")
	s.server.runAdvised(t, waiting, "reprosign hsm unlock").want(t, 0)

	s.publisher.try(t, command).want(t, 0, "signed, verified")
}

func TestLongAnEmptyHSMGetsItsKeysBack(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.server.Interrupt(t)
	s.server.Run(t, "rm "+serverDir+"/state/softhsm/keys.json")
	s.server.startFailing(t, "nothing can be signed")

	found := s.server.await(t, "reprosign doctor", 1, "it is new or was reset")
	// Somebody who first tries to unlock the device gets the same advice.
	notLocked := s.server.runAdvised(t, found, "reprosign hsm unlock").want(t, 1)
	s.server.runAdvised(t, found, notLocked.command(t, "reprosign hsm restore")).want(t, 0, "these keys match their certificates")

	s.release(t, "hello", "1.0")
	s.wantOffered(t, "hello", "1.0")
}

func TestLongAnExpiredPolicyIsRenewed(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	command := submit(s.writeSource(t, "hello", "1.0"))
	soon := time.Now().UTC().Add(20 * time.Second).Format(time.RFC3339)
	s.server.Run(t, `EDITOR="sed -i -E 's/^( *(expires|valid_until)):.*/\1: `+soon+`/'" reprosign policy edit --key `+adminKey)
	s.server.await(t, "reprosign doctor", 1, "policy 2 expired")

	refused := s.publisher.try(t, command).want(t, 4, "policy 2 expired", "!what this publisher may request")
	draft := s.server.runAdvised(t, refused, "reprosign policy edit --renew").want(t, 0)
	s.server.runAdvised(t, draft, "reprosign policy edit").want(t, 0, "policy 3 is accepted")

	s.publisher.try(t, command).want(t, 0, "signed, verified")
}

func TestLongAnExpiringCertificateIsExtended(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{})
	s.server.Run(t, "cd "+serverDir+`
reprosign-signer certify --config signer.toml --key stable --user-id Next --lifetime 30d --out certificates/next.asc
printf '[[certificate]]\nfile = "%s/certificates/next.asc"\nkey = "stable"\n' "$PWD" >>signer.toml`)
	s.server.BackUp(t, serverDir)
	s.editPolicy(t, "--add-certificate "+serverDir+"/certificates/next.asc --beside "+serverDir+"/certificates/stable.asc")

	found := s.server.await(t, "reprosign doctor", 7, "certificate next.asc of suite stable expires", "in the directory of the signer's certificates")
	s.server.try(t, "cd "+serverDir+"/certificates\n"+found.command(t, "reprosign-signer key extend")).want(t, 0)

	s.server.await(t, "reprosign doctor", 0)
}

func TestLongAKeyThatIsRevokedDuringARotationIsOnlyRemoved(t *testing.T) {
	t.Parallel()
	const (
		old  = serverDir + "/certificates/stable.apt.asc"
		next = serverDir + "/certificates/next.asc"
	)
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.server.Run(t, "reprosign signer add-key next --user-id Next")
	s.server.BackUp(t, serverDir)
	s.editPolicy(t, "--add-certificate "+next+" --beside "+old)
	s.server.Run(t, "reprosign-signer key revoke "+old+" --reason compromised --out revoked.asc")
	s.server.Run(t, "cp revoked.asc "+old)

	found := s.server.await(t, "! reprosign doctor", 0, "stable.apt.asc of suite stable is revoked")
	s.server.runAdvised(t, found, "reprosign policy edit --remove-certificate", "KEY", adminKey).want(t, 0)
	s.server.Run(t, "reprosign publish apt")

	s.server.Run(t, "gpg --dearmor <"+next+" >next.pgp")
	s.server.Run(t, "gpgv --keyring ./next.pgp apt/dists/*/InRelease")
	s.server.await(t, "reprosign doctor", 0)
}

func TestLongAnIndexOfARemovedKeyIsSignedAgain(t *testing.T) {
	t.Parallel()
	const (
		old  = serverDir + "/certificates/stable.apt.asc"
		next = serverDir + "/certificates/next.asc"
	)
	s := newTestInstallation(t, options{})
	s.release(t, "hello", "1.0")
	s.server.Run(t, "reprosign signer add-key next --user-id Next")
	s.server.BackUp(t, serverDir)
	s.editPolicy(t, "--add-certificate "+next+" --beside "+old+" --without-keyring --remove-certificate "+old)

	found := s.server.await(t, "reprosign doctor", 1, "is signed only by a key that has left the policy")
	s.server.runAdvised(t, found, "reprosign publish", "DIR", "apt").want(t, 0)

	s.server.Run(t, "gpg --dearmor <"+next+" >next.pgp")
	s.server.Run(t, "gpgv --keyring ./next.pgp apt/dists/*/InRelease")
	s.server.await(t, "reprosign doctor", 0)
}

func TestLongADeletedCertificateIsCopiedBackFromTheExport(t *testing.T) {
	t.Parallel()
	const file = serverDir + "/certificates/stable.asc"
	s := newTestInstallation(t, options{})
	s.server.Run(t, "reprosign trust export --dir exported")
	s.server.Run(t, "rm "+file)

	s.server.await(t, "reprosign doctor", 1, "cannot use the certificate file stable.asc", "you need no new key")
	s.server.Run(t, "cp exported/stable.asc "+file)

	s.server.await(t, "reprosign doctor", 0)
	s.release(t, "hello", "1.0")
}
