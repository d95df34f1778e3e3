//go:build long

package e2e_test

import (
	"os"
	"regexp"
	"testing"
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

// startHSM starts a new device, and returns the pin of its certificate.
func (m *machine) startHSM(t *testing.T, address string) string {
	t.Helper()
	m.start(t, "reprosign-softhsm --listen "+address+":443")
	m.ready(t)
	said, err := os.ReadFile(m.logs[len(m.logs)-1])
	if err != nil {
		t.Fatal(err)
	}
	return string(regexp.MustCompile(`sha256:\w+`).Find(said))
}

func TestLongALostHSMIsReplacedAsThePageSaysWithoutAFalseAlarm(t *testing.T) {
	g := newGuide(t, "signer", "lost", "spare", "holder")
	signer, lost, holder := g.machines["signer"], g.machines["lost"], g.machines["holder"]
	const dir = "/srv/reprosign"
	holder.run(t, "for holder in first second third; do age-keygen -o $holder.key; age-keygen -y $holder.key >$holder.pub; done")
	signer.run(t, "reprosign init --snapshots none --name log.example.org --user-id Example --dir "+dir+" --hsm https://192.0.2.2 --hsm-trust "+lost.startHSM(t, "192.0.2.2")+
		" --threshold 2 --holder first=first.pub --holder second=second.pub --holder third=third.pub")
	signer.env = []string{"REPROSIGN_CONFIG=" + dir + "/config.toml", "PIN=" + g.machines["spare"].startHSM(t, "192.0.2.3")}
	signer.start(t, "reprosign run "+dir)

	_, printed := g.follow(t, "operate/hsm-backup.md", func(m *machine, _ string) {
		if m == holder {
			signer.in(t, dir, withHolders+beforeTheLoss)
			lost.interrupt(t)
		}
	})
	expect(t, printed, "these keys match their certificates: stable", "restart the signer", "which was made at https://192.0.2.2")

	signer.interrupt(t)
	signer.start(t, "reprosign run "+dir)
	expect(t, signer.in(t, dir, withHolders+"look\nrelease 1.2\nlook\nlook\nreprosign hsm check $SHARES\n"), "hsm-restored")
	expect(t, signer.in(t, dir, withHolders+secretSignature), ": 1 are unexplained", "contains the HSM's own backup")

	signer.interrupt(t)
	g.machines["spare"].interrupt(t)
	lost.startHSM(t, "192.0.2.2")
	expect(t, holder.run(t, "D=/srv/restored\n"+withHolders+bothLost), "if the HSM is lost too", "these keys match their certificates: stable")

	g.machines["spare"].startHSM(t, "192.0.2.3")
	expect(t, holder.run(t, "D=/srv/restored\n"+withHolders+rehearsal), "match their certificates: stable", "to its factory state now")
}
