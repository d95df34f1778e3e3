//go:build image

package image_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	installation = "/srv/reprosign"
	metrics      = "http://192.0.2.20:9465/metrics"
)

// site is an installation whose signer is a guest. All its machines share one directory, which
// has the guest's disk and medium.
type site struct {
	coordinator, host, stranger *harness.Machine

	devices  string // of the guest
	releases int
	promises string // the signer's metric after the last release
	backedUp string // and when the backup was taken
}

func TestImageSignsThroughItsLifeAndOpensOnlyForEnoughHolders(t *testing.T) {
	s := newSite(t, signedImages(t)+"/image/1/signer.raw", virtio, "reprosign")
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
		{"another build has the same root hash", wantReproducible},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

// newSite prepares the first boot of an image. The program creates the installation, and so chooses the format of its policy.
func newSite(t *testing.T, image, devices, program string) *site {
	t.Helper()
	g := harness.NewGuide(t, "one", "host", "stranger", "hsm")
	s := &site{coordinator: g.Machines["one"], host: g.Machines["host"], stranger: g.Machines["stranger"], devices: devices}
	s.host.Run(t, bridge+"\nbuilt="+signedImages(t)+"\nimage="+image+`
cp $built/*.key $built/*.pub .
cp --sparse=always $image disk.raw
truncate -s 8GB disk.raw`)
	s.stranger.Start(t, "python3 -um http.server --directory /srv 80")
	s.coordinator.Env = []string{"FINGERPRINT=" + harness.StartHSM(t, g.Machines["hsm"], "192.0.2.4")}
	s.coordinator.Run(t, program+" init --name log.example.org --address 192.0.2.1 --hsm none --dir "+installation)
	s.coordinator.Start(t, "reprosign run "+installation)
	s.coordinator.In(t, installation, `cp $D/invitations/signer.json .
reprosign join $D/invitation.json --name alpha --dir $D
reprosign policy edit --add $D/request.txt --key $D/private/admin/example.pem
printf '[sources]\nfile_roots = ["%s"]\n' $D/sample >>$D/rebuilder.toml`)
	s.coordinator.Start(t, "reprosign run "+installation+" rebuilder")
	s.coordinator.Run(t, harness.Block(t, page+"#the-first-boot", "one"))
	return s
}

func (s *site) boot(t *testing.T) *guest {
	t.Helper()
	return powerOn(t, s.host, "board", "disk.raw", s.devices)
}

// wantSigning waits until a version is healthy, with the page's address and no other. It must have all earlier promises, and sign a new release.
func (s *site) wantSigning(t *testing.T, g *guest, version string) {
	t.Helper()
	g.expect(`\nversion ` + version + `, address 192\.0\.2\.20 ?\n(.+\n)*ok\n`)
	const count = "curl -fsS " + metrics + " | grep '^reprosign_signer_promises '"
	before := s.coordinator.Run(t, count)
	if s.releases > 0 && before != s.promises {
		t.Errorf("the signer has %q, and had %q", before, s.promises)
	}
	s.releases++
	harness.Expect(t, s.coordinator.In(t, installation, fmt.Sprint("release 1.", s.releases)), "signed, verified")
	s.promises = s.coordinator.Run(t, count)
	if s.promises == before {
		t.Errorf("after a release, the signer still has %q", before)
	}
}

// join boots for the first time, and has the admin add the signer. It returns what the console and the admin have seen.
func (s *site) join(t *testing.T) (g *guest, console, admin string) {
	t.Helper()
	g = s.boot(t)
	console = g.expect(`--- health`)
	s.keepSealedFiles(t)
	return g, console, s.addSigner(t, console)
}

// keepSealedFiles gives the holders their own copies.
func (s *site) keepSealedFiles(t *testing.T) {
	t.Helper()
	s.host.Run(t, "mcopy -n -i medium.raw '::*.sealed' .")
}

// addSigner adds the request on the medium, which must be the request on the console.
func (s *site) addSigner(t *testing.T, console string) string {
	t.Helper()
	harness.Expect(t, console, s.host.Run(t, "mcopy -i medium.raw ::signer-request.txt medium/\ncat medium/signer-request.txt"))
	return s.coordinator.In(t, installation, harness.Block(t, page+"#the-first-boot", "coordinator"))
}

// timeServer answers every request of SNTP with the machine's time.
const timeServer = `python3 -uc '
import socket, struct, time
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("192.0.2.1", 123))
while True:
    request, client = server.recvfrom(48)
    now = struct.pack("!Q", int((time.time() + 2208988800) * 2**32))
    server.sendto(bytes([0x24, 1, 6, 0xec]) + bytes(8) + b"LOCL" + now + request[40:48] + now + now, client)
'`

func (s *site) firstBoot(t *testing.T) {
	g, console, admin := s.join(t)
	fingerprint := strings.TrimPrefix(s.coordinator.Env[0], "FINGERPRINT=")
	checksum := regexp.MustCompile(`Its checksum is ([0-9a-f ]{24} and [0-9a-f ]{24})\.`).FindStringSubmatch(console)
	if checksum == nil {
		t.Fatalf("the checksum on the console does not cover the HSM: %s", console)
	}
	harness.Expect(t, console, "holder:      second", "HSM at https://192.0.2.4", fingerprint)
	harness.Expect(t, admin, checksum[1], "https://192.0.2.4", fingerprint)
	g.expect(`warning: the clock is not synchronized`)
	s.wantSigning(t, g, "1")
	clock := s.coordinator.Command("exec " + timeServer)
	testkit.Check(t, clock.Start())
	defer func() { _, _ = clock.Process.Kill(), clock.Wait() }()
	g.expect(`the clock is synchronized`)

	// curl's status 28 is a timeout. A closed port without a firewall would give 7.
	const dropped = "status=0\ncurl -s --connect-timeout 3 %s || status=$?\ntest $status = 28"
	s.stranger.Run(t, fmt.Sprintf(dropped, metrics))
	s.coordinator.Run(t, fmt.Sprintf(dropped, "http://192.0.2.20:22"))
}

// bringShares has holders follow a section of the page, while the console waits for the medium.
func (s *site) bringShares(t *testing.T, key, section, holders string) {
	t.Helper()
	s.host.Run(t, "CONSOLE="+key+"\nfor holder in "+holders+"; do\n"+harness.Block(t, page+section, "holder")+`done
if grep -rq reprosign-share medium/shares; then exit 1; fi
mcopy -s -o -i medium.raw medium/shares ::
rm -r medium/shares`)
}

// open boots administer from a place in the menu, with the shares of two holders.
func (s *site) open(t *testing.T, place, section string) *guest {
	t.Helper()
	g := s.boot(t)
	g.administer(place)
	s.bringShares(t, g.consoleKey(), section, "first third")
	g.press("\n")
	g.confirmFingerprint()
	return g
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
	s.host.Run(t, "cp -r "+signedImages(t)+"/image/2/update medium/\n"+forgeUpdates)
	g := s.open(t, "1", "#administer")
	g.run(`systemctl start reprosign-signer; ! systemctl is-active reprosign-signer
! touch /usr/file
test -d /usr/lib/firmware/bnx2x
test -z "$(ls /media/shares)"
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
	s.host.Run(t, "mcopy -i medium.raw '::backup.*' medium/\ncp medium/backup.sealed .")
	s.backedUp = s.promises
}

func (s *site) unreadyUpdate(t *testing.T) {
	s.host.Run(t, "cp --sparse=always disk.raw unready.raw\nip link set tap nomaster")
	g := powerOn(t, s.host, "board", "unready.raw", virtio)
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
	g := s.open(t, "2", "#administer")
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
	g := powerOn(t, s.host, "board", "changed.raw", virtio)
	g.expect(`(?i)sign_2.efi: (access denied|security violation)`)
	g.powerOff()

	// What the firmware appends is not signed. The kernel takes it, and the TPM does not.
	g = powerOn(t, s.host, "board", "disk.raw", virtio+"-smbios type=11,value=io.systemd.stub.kernel-cmdline-extra=changed=1")
	g.expect(`the TPM does not open /var`)
}

func (s *site) otherMachine(t *testing.T) {
	g := powerOn(t, s.host, "other", "disk.raw", virtio)
	g.expect(`the TPM does not open /var`)
	g.powerOff()

	g = powerOn(t, s.host, "other", "disk.raw", virtio)
	g.administer("1")
	earlier := g.consoleKey()
	s.bringShares(t, earlier, "#administer", "first")
	g.press("\n")
	g.expect(`Share 2 of 2 .*Enter to stop`)
	g.press("\n")
	if shown := g.expect(`too few shares`); strings.Contains(shown, "/var is open") {
		t.Fatalf("one share opens /var: %s", shown)
	}

	// The share that the first holder gave to the earlier attempt does not count again.
	key := g.consoleKey()
	s.bringShares(t, earlier, "#administer", "first")
	s.bringShares(t, key, "#administer", "second")
	g.press("\n")
	g.expect(`first.share' is not encrypted to the key above`)
	g.expect(`Share 2 of 2 .*Enter to stop`)
	g.press(s.host.Run(t, "reprosign share decrypt var.sealed --identity third.key 2>/dev/null"))
	g.confirmFingerprint()
	g.run(`cp /run/var.key /tmp/old
mv /media/holders/third.pub /media/holders/successor.pub
sed -i 's/^threshold.*/threshold = 3/' /media/host.conf
! echo no | reprosign-host holders
echo yes | reprosign-host holders
test "$(ls /var/host/holders | xargs)" = 'first.pub second.pub successor.pub'
grep -q '^threshold *= 3$' /var/host/host.conf
! cryptsetup open --test-passphrase --key-file /tmp/old /dev/disk/by-partlabel/reprosign-var`)
	g.run(harness.Block(t, page+"#recover-on-another-machine", "console"))
	g.leave()
	s.wantSigning(t, g, "2")
}

func (s *site) lostDisk(t *testing.T) {
	const section = "#replace-a-lost-disk"
	s.host.Run(t, "cp --sparse=always "+signedImages(t)+`/image/2/signer.raw disk.raw
truncate -s 8GB disk.raw
rm medium/signer.json`)
	g := s.boot(t)
	g.expect(`the medium has no invitation`)
	g.powerOff()
	s.host.Run(t, "mcopy -n -i medium.raw ::var.sealed .")

	g = s.open(t, "1", section)
	g.run(harness.Block(t, page+section, "console"))
	g.leave()
	s.promises = s.backedUp
	s.wantSigning(t, g, "2")
}
