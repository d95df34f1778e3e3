//go:build e2e

package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestE2EARevocationOnOneSignerStopsTheOtherAfterAFailoverAndARestore(t *testing.T) {
	t.Parallel()
	const (
		run       = "reprosign run /srv/reprosign"
		dir       = "/srv/reprosign"
		list      = "reprosign-signer key revoke /srv/reprosign/certificates/stable.asc --list"
		reprosign = "reprosign --config /srv/reprosign/config.toml "
	)
	g := harness.NewGuide(t, "one", "two", "three", "hsm")
	coordinator, first, second := g.Machines["one"], g.Machines["two"], g.Machines["three"]
	coordinator.Run(t, "for who in first second third signer2 backup; do age-keygen -o $who.key; age-keygen -y $who.key >$who.pub; done")
	first.Env = []string{"FINGERPRINT=" + harness.StartHSM(t, g.Machines["hsm"], "192.0.2.4")}
	g.Follow(t, "operate/signers.md#let-signers-join", func(*harness.Machine, string) {})
	coordinator.In(t, dir, `reprosign join $D/invitation.json --name alpha --dir $D
reprosign policy edit --add $D/request.txt --key $D/private/admin/example.pem
printf '[sources]\nfile_roots = ["%s"]\n' $D/sample >>$D/rebuilder.toml
reprosign backup before.age -R backup.pub`)
	second.Ready(t)
	second.Interrupt(t)
	coordinator.Interrupt(t)

	// The key is revoked while no coordinator is reachable.
	printed := first.Run(t, "reprosign-signer key revoke /srv/reprosign/certificates/stable.asc --reason compromised --out revoked.asc")
	harness.Expect(t, printed, "Other signers keep signing with the key until the log has it", "While no coordinator is reachable")
	first.Run(t, "cp /srv/reprosign/certificates/stable.asc outdated.asc")
	first.Run(t, "cp revoked.asc /srv/reprosign/certificates/stable.asc")
	harness.Expect(t, first.Run(t, list), "other signers may still sign with the key")
	awaitOutput(t, first, "reprosign doctor "+dir, "is not in the log yet")
	coordinator.Start(t, run)
	awaitOutput(t, first, list, "The revocation is in the log")

	// The admin's copy of the certificate is from before the revocation.
	printed = coordinator.Run(t, reprosign+`trust export --dashboard '' --certificate outdated.asc --dir from-copy
gpg --with-colons --show-keys from-copy/stable.asc`)
	harness.Expect(t, printed, "pub:r:")

	// Only the second signer runs, and nobody has given it the revoked certificate.
	first.Interrupt(t)
	second.Start(t, run)
	coordinator.In(t, dir, "reprosign submit $D/sample/*.dsc --suite stable")
	awaitOutput(t, coordinator, reprosign+"status reprosign-sample", "is revoked; the admins must add the next one")
	coordinator.Run(t, "reprosign log verify http://127.0.0.1:8080 --trust /srv/reprosign/policy.json")

	// The backup lacks the revocation, and the first signer stays away.
	second.Interrupt(t)
	coordinator.Interrupt(t)
	coordinator.Run(t, "rm -r /srv/reprosign\nreprosign restore before.age -i backup.key --dir /srv/reprosign\ncp /srv/reprosign/policy.json restored.json")
	coordinator.Start(t, run)
	second.Run(t, "reprosign restore --in-place --trust restored.json --dir /srv/reprosign")
	second.Start(t, run)
	awaitOutput(t, coordinator, "curl -fsS http://127.0.0.1:8080/log", "was revoked")

	// Both signers are away, and only the published certificates know the revocation.
	coordinator.Run(t, reprosign+"trust export --dir published --dashboard http://127.0.0.1:8080")
	second.Interrupt(t)
	coordinator.Interrupt(t)
	printed = coordinator.Run(t, "rm -r /srv/reprosign\nreprosign restore before.age -i backup.key --dir /srv/reprosign --evidence published")
	harness.Expect(t, printed, "Carried over: the revocation of certificate", "before restore --resume")
	coordinator.Start(t, run)
	awaitOutput(t, coordinator, "curl -fsS http://127.0.0.1:8080/log", "was revoked")
	harness.Expect(t, coordinator.Run(t, reprosign+"trust export --dir fresh\ncat fresh/keys/*.txt"), "revoked at")
}
