//go:build e2e

package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// withHolders defines shell functions for the installation in $D: shares has two holders decrypt
// theirs, and look has a monitor compare the HSM's count with the log.
const withHolders = `shares() {
	rm -f first.share second.share
	for holder in first second; do
		reprosign share decrypt $D/private/hsm/secrets.sealed --identity $holder.key --out $holder.share
	done
}
SHARES='--share first.share --share second.share'
look() {
	reprosign log monitor --once --state monitor --trust first-policy.json --hsm-count "http://$(sed -n "s/^listen = '\(.*\)'/\1/p" $D/signer.toml)/metrics" \
		--patience-hsm 1ns http://127.0.0.1:8080
}
`

// beforeTheLoss signs after the last backup, so that the restored device has counted less than the log.
const beforeTheLoss = `cp $D/policy.json first-policy.json
look
release 1.1
look
shares
rm first.share
cp $D/private/hsm/secrets.sealed .
`

// secretSignature uses the signer's passphrase without the signer. It then backs up the machine.
const secretSignature = `curl -fsSk --noproxy '*' -u "example~signer:$(cat $D/private/signer/passphrase)" -H 'Content-Type: application/json' \
	-d '{"mode":"EdDSA","message":"c2VjcmV0"}' https://192.0.2.3/api/v1/keys/stable/sign
twice() { look && look; }
refused twice
reprosign backup everything.age --recipients-file third.pub
`

// bothLost restores the machine, and then the device from what that backup contains.
const bothLost = `reprosign restore everything.age --identity third.key --dir $D
export REPROSIGN_CONFIG=$D/config.toml
shares
reprosign hsm restore --url https://192.0.2.2 --hsm-trust "$(reprosign hsm pin https://192.0.2.2)" $SHARES
reprosign hsm check $SHARES
`

// rehearsal leaves the signer with its device.
const rehearsal = `export REPROSIGN_CONFIG=$D/config.toml
reprosign hsm restore --rehearse --url https://192.0.2.3 --hsm-trust "$(reprosign hsm pin https://192.0.2.3)" $SHARES
reprosign hsm check $SHARES
`

func TestE2EALostHSMIsReplacedAsThePageSaysWithoutAFalseAlarm(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "signer", "lost", "spare", "holder")
	signer, lost, holder := g.Machines["signer"], g.Machines["lost"], g.Machines["holder"]
	const dir = "/srv/reprosign"
	holder.Run(t, "for holder in first second third; do age-keygen -o $holder.key; age-keygen -y $holder.key >$holder.pub; done")
	signer.Run(t, "reprosign init --snapshots none --name log.example.org --user-id Example --dir "+dir+" --hsm https://192.0.2.2 --hsm-trust "+harness.StartHSM(t, lost, "192.0.2.2")+
		" --threshold 2 --holder first=first.pub --holder second=second.pub --holder third=third.pub")
	signer.Env = []string{"REPROSIGN_CONFIG=" + dir + "/config.toml", "FINGERPRINT=" + harness.StartHSM(t, g.Machines["spare"], "192.0.2.3")}
	signer.Start(t, "reprosign run "+dir)

	_, printed := g.Follow(t, "operate/hsm-backup.md", func(m *harness.Machine, _ string) {
		if m == holder {
			signer.In(t, dir, withHolders+beforeTheLoss)
			lost.Interrupt(t)
		}
	})
	harness.Expect(t, printed, "these keys match their certificates: stable", "restart the signer", "which was made at https://192.0.2.2")

	signer.Interrupt(t)
	signer.Start(t, "reprosign run "+dir)
	harness.Expect(t, signer.In(t, dir, withHolders+"look\nrelease 1.2\nlook\nlook\nreprosign hsm check $SHARES\n"), "hsm-restored")
	harness.Expect(t, signer.In(t, dir, withHolders+secretSignature), ": 1 are unexplained", "contains the HSM's own backup")

	signer.Interrupt(t)
	g.Machines["spare"].Interrupt(t)
	harness.StartHSM(t, lost, "192.0.2.2")
	harness.Expect(t, holder.Run(t, "D=/srv/restored\n"+withHolders+bothLost), "if the HSM is lost too", "these keys match their certificates: stable")

	harness.StartHSM(t, g.Machines["spare"], "192.0.2.3")
	harness.Expect(t, holder.Run(t, "D=/srv/restored\n"+withHolders+rehearsal), "match their certificates: stable", "to its factory state now")
}
