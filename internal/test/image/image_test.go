//go:build image

package image_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

const (
	installation = "/srv/reprosign"
	metrics      = "http://192.0.2.20:9465/metrics"
)

// site is an installation whose signer is a guest. All its machines share one directory, which
// has the guest's disk and medium.
type site struct {
	coordinator, host, stranger *harness.Machine

	built    string
	releases int
	promises string // the signer's metric after the last release
	backedUp string // and when the backup was taken
}

func TestImageSignsThroughItsLifeAndOpensOnlyForEnoughHolders(t *testing.T) {
	s := newSite(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"the first boot joins", s.firstBoot},
		{"it signs after a power cut", s.reboot},
		{"holders change the HSM, and only a signed update is installed", s.administer},
		{"an update whose signer does not get ready falls back", s.unreadyUpdate},
		{"an update with a changed block falls back", s.failedUpdate},
		{"an update boots", s.update},
		{"a changed command line is refused", s.changedCommandLine},
		{"another machine requires enough shares", s.otherMachine},
		{"the holders restore the backup on a new disk", s.lostDisk},
		{"another build has the same root hash", func(t *testing.T) { wantReproducible(t, s.built) }},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func newSite(t *testing.T) *site {
	t.Helper()
	g := harness.NewGuide(t, "one", "host", "stranger", "hsm")
	s := &site{coordinator: g.Machines["one"], host: g.Machines["host"], stranger: g.Machines["stranger"], built: buildImages(t, g.Dir+"/bin")}
	s.host.Run(t, bridge+"\nbuilt="+s.built+`
cp $built/*.key $built/*.pub .
cp --sparse=always $built/image/1/signer.raw disk.raw
truncate -s 8GB disk.raw`)
	s.stranger.Start(t, "python3 -um http.server --directory /srv 80")
	s.coordinator.Env = []string{"FINGERPRINT=" + harness.StartHSM(t, g.Machines["hsm"], "192.0.2.4")}
	s.coordinator.Run(t, "reprosign init --name log.example.org --address 192.0.2.1 --hsm none --dir "+installation)
	s.coordinator.Start(t, "reprosign run "+installation)
	s.coordinator.In(t, installation, `cp $D/invitations/signer.json .
reprosign join $D/invitation.json --name alpha --dir $D
reprosign policy edit --add $D/request.txt --key $D/private/admin/example.pem
printf '[sources]\nfile_roots = ["%s"]\n' $D/sample >>$D/rebuilder.toml`)
	s.coordinator.Start(t, "reprosign run "+installation+" rebuilder")
	return s
}

func (s *site) boot(t *testing.T) *guest {
	t.Helper()
	return powerOn(t, s.host, "board", "disk.raw", "")
}

// wantSigning waits until a version is healthy. It must have all earlier promises, and sign a new release.
func (s *site) wantSigning(t *testing.T, g *guest, version string) {
	t.Helper()
	g.expect(`\nversion ` + version + `, address .*\n(.+\n)*ok\n`)
	const count = "curl -fsS " + metrics + " | grep '^reprosign_signer_promises '"
	before := s.coordinator.Run(t, count)
	if s.releases > 0 && before != s.promises {
		t.Errorf("the signer has %q, and had %q", before, s.promises)
	}
	s.releases++
	harness.Expect(t, s.coordinator.In(t, installation, fmt.Sprint("release 1.", s.releases)), "signed, verified")
	if s.promises = s.coordinator.Run(t, count); s.promises == before {
		t.Errorf("after a release, the signer still has %q", before)
	}
}

func (s *site) firstBoot(t *testing.T) {
	s.coordinator.Run(t, harness.Block(t, page+"#the-first-boot", "one"))
	g := s.boot(t)
	shown := g.expect(`--- health`)
	harness.Expect(t, shown, s.host.Run(t, "mcopy -i medium.raw '::*.sealed' ::signer-request.txt medium/\ncat medium/signer-request.txt"))
	s.coordinator.In(t, installation, harness.Block(t, page+"#the-first-boot", "coordinator"))
	s.wantSigning(t, g, "1")

	// curl's status 28 is a timeout. A closed port without a firewall would give 7.
	const dropped = "status=0\ncurl -s --connect-timeout 3 %s || status=$?\ntest $status = 28"
	s.stranger.Run(t, fmt.Sprintf(dropped, metrics))
	s.coordinator.Run(t, fmt.Sprintf(dropped, "http://192.0.2.20:22"))
	s.decryptShares(t, "#administer")
}

// decryptShares has two holders follow a section of the page.
func (s *site) decryptShares(t *testing.T, section string) {
	t.Helper()
	s.host.Run(t, "for holder in first third; do\n"+harness.Block(t, page+section, "holder")+"done")
}

func (s *site) reboot(t *testing.T) {
	g := s.boot(t)
	g.expect(`Waiting for the network`)
	g.press("\x03\x1a\nroot\necho $((6*7))answers\n")
	s.wantSigning(t, g, "1")
	if answer := regexp.MustCompile(`42answers|login:|Password`).Find(g.shown); answer != nil {
		t.Errorf("the console takes input: %s", answer)
	}
}

// forgeUpdates puts updates on the medium that have only the files up to their fault.
const forgeUpdates = `cd medium
mkdir unsigned foreign changed swapped
cp update/SHA256SUMS update/key.pem unsigned/
for name in foreign changed swapped; do cp update/SHA256SUMS* update/key.pem $name/; done
openssl genrsa -out /srv/thief.key
openssl rsa -in /srv/thief.key -pubout -out foreign/key.pem
openssl dgst -sha256 -sign /srv/thief.key -out foreign/SHA256SUMS.sig foreign/SHA256SUMS
echo >>changed/SHA256SUMS
while read -r _ name; do echo 9 >swapped/$name; done <update/SHA256SUMS`

func (s *site) administer(t *testing.T) {
	s.host.Run(t, "cp -r "+s.built+"/image/2/update medium/\n"+forgeUpdates)
	g := s.boot(t)
	g.administer("1")
	g.run(`systemctl start reprosign-signer; ! systemctl is-active reprosign-signer
! touch /usr/file
grep -F '[confidentiality]' /sys/kernel/security/lockdown
! curl -sS http://192.0.2.3/
/usr/lib/systemd/systemd-pcrextend enter-initrd
! cryptsetup open --test-passphrase --token-only /dev/disk/by-partlabel/reprosign-var
cp private/signer/passphrase /tmp/before`)
	harness.Expect(t, g.run(harness.Block(t, page+"#administer", "console")), "the signer has a new passphrase", "backed up")
	g.run("! cmp private/signer/passphrase /tmp/before\n! systemctl --failed --no-legend | grep -v administer@")
	for update, reason := range map[string]string{
		"unsigned": "no signed update", "foreign": "signed by another key", "changed": "signature of the update is invalid", "swapped": "not the signed one",
	} {
		harness.Expect(t, g.run("! reprosign-host update /media/"+update), reason)
	}
	g.run(harness.Block(t, page+"#take-a-backup", "console"))
	g.run(harness.Block(t, page+"#update", "console"))
	g.leave()
	s.host.Run(t, "mcopy -i medium.raw '::backup.*' medium/")
	s.backedUp = s.promises
}

func (s *site) unreadyUpdate(t *testing.T) {
	s.host.Run(t, "cp --sparse=always disk.raw unready.raw\nip link set tap nomaster")
	g := powerOn(t, s.host, "board", "unready.raw", "")
	g.expect(`version 2, on trial`)
	g.expect(`reprosign signer, version 1,`)
	g.expect(`Waiting for the network`) // the TPM has opened /var
	s.host.Run(t, "rm unready.raw\nip link set tap master bridge")
}

func (s *site) failedUpdate(t *testing.T) {
	// erofs does not use its first bytes, so only dm-verity can notice this.
	s.host.Run(t, `sector=$(sfdisk --list -o start,name disk.raw | awk '$2 == "root_2" { print $1 }')
echo changed | dd of=disk.raw seek=$sector conv=notrunc`)
	g := s.boot(t)
	g.expect(`dm-verity device corrupted`)
	s.wantSigning(t, g, "1")
}

func (s *site) update(t *testing.T) {
	g := s.boot(t)
	g.administer("2")
	g.run(harness.Block(t, page+"#update", "console"))
	g.leave()
	s.wantSigning(t, g, "2")
	s.host.Run(t, "rm -r medium/update")
}

func (s *site) changedCommandLine(t *testing.T) {
	s.host.Run(t, `cp --sparse=always disk.raw changed.raw
mcopy -i changed.raw@@1M ::EFI/Linux/sign_2.efi .
LC_ALL=C sed -i 's/console=tty0 quiet/console=tty0 break/' sign_2.efi
mcopy -o -i changed.raw@@1M sign_2.efi ::EFI/Linux/`)
	g := powerOn(t, s.host, "board", "changed.raw", "")
	g.expect(`(?i)sign_2.efi: (access denied|security violation)`)
	g.powerOff()

	// What the firmware appends is not signed. The kernel takes it, and the TPM does not.
	g = powerOn(t, s.host, "board", "disk.raw", "-smbios type=11,value=io.systemd.stub.kernel-cmdline-extra=changed=1")
	g.expect(`the TPM does not open /var`)
}

func (s *site) otherMachine(t *testing.T) {
	g := powerOn(t, s.host, "other", "disk.raw", "")
	g.expect(`the TPM does not open /var`)
	g.powerOff()

	third := s.host.Run(t, "cat medium/third.share\nrm medium/third.share")
	g = powerOn(t, s.host, "other", "disk.raw", "")
	g.administer("1")
	g.expect(askForShare)
	g.press("\n")
	if shown := g.expect(`press Enter\. `); strings.Contains(shown, "/var is open") {
		t.Fatalf("one share opens /var: %s", shown)
	}
	g.press("\n")
	g.expect(askForShare)
	g.press(third)
	g.run(`cp /run/var.key /tmp/old
mv /media/holders/third.pub /media/holders/successor.pub
sed -i 's/^threshold.*/threshold = 3/' /media/host.conf
reprosign-host holders
test "$(ls /var/host/holders | xargs)" = 'first.pub second.pub successor.pub'
grep -q '^threshold *= 3$' /var/host/host.conf
! cryptsetup open --test-passphrase --key-file /tmp/old /dev/disk/by-partlabel/reprosign-var`)
	g.run(harness.Block(t, page+"#recover-on-another-machine", "console"))
	g.leave()
	s.wantSigning(t, g, "2")
}

const askForShare = `Share 2 of 2 .*Enter to stop`

func (s *site) lostDisk(t *testing.T) {
	const section = "#replace-a-lost-disk"
	s.host.Run(t, "cp --sparse=always "+s.built+`/image/2/signer.raw disk.raw
truncate -s 8GB disk.raw
rm medium/signer.json medium/var.sealed medium/*.share`)
	g := s.boot(t)
	g.expect(`the medium has no invitation`)
	g.powerOff()
	s.host.Run(t, "mcopy -i medium.raw ::var.sealed medium/")
	s.decryptShares(t, section)

	g = s.boot(t)
	g.administer("1")
	g.run(harness.Block(t, page+section, "console"))
	g.leave()
	s.promises = s.backedUp
	s.wantSigning(t, g, "2")
}
