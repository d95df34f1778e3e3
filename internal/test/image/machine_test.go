//go:build image

package image_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// stepTimeout limits one step of the guest. Without KVM a boot takes minutes, and the trial
// period of an update lasts ten minutes.
const stepTimeout = 15 * time.Minute

// bridge connects the guest to the test's machines, and to nothing else.
const bridge = `ip link add bridge type bridge
ip tuntap add tap mode tap
for link in eth0 tap; do ip link set $link master bridge up; done
ip link set bridge up`

// qemu is a script that starts the virtual machine whose firmware and TPM state are in the
// directory $board. swtpm exits with it. Secure Boot requires system management mode, which
// not every KVM offers.
const qemu = `mkdir -p $board
cp -n /usr/share/OVMF/OVMF_VARS_4M.fd $board/firmware
swtpm_setup --tpm2 --tpmstate $board --not-overwrite --pcr-banks sha256 >/dev/null
swtpm socket --tpm2 --daemon --terminate --tpmstate dir=$board --ctrl type=unixio,path=$board/tpm
accel=tcg
if echo quit | qemu-system-x86_64 -machine q35,smm=on,accel=kvm -nodefaults -display none -S -monitor stdio >/dev/null 2>&1; then accel=kvm; fi
exec qemu-system-x86_64 -machine q35,smm=on,accel=$accel -m 2G -nodefaults -display none -serial stdio \
	-global driver=cfi.pflash01,property=secure,value=on \
	-drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.secboot.fd \
	-drive if=pflash,format=raw,file=$board/firmware \
	-chardev socket,id=tpm,path=$board/tpm -tpmdev emulator,id=tpm,chardev=tpm -device tpm-crb,tpmdev=tpm \
	-netdev tap,id=net,ifname=tap,script=no,downscript=no -device virtio-rng \
	-drive if=none,id=disk,format=raw,cache=unsafe,file=$disk \
	-drive if=none,id=medium,format=raw,cache=unsafe,file.locking=off,file=medium.raw `

// The devices of a guest. The page chooses the network card by its address.
const (
	virtio = `-device virtio-net,netdev=net,romfile=,mac=02:00:00:00:00:20 -device virtio-blk,drive=disk,bootindex=0 -device virtio-blk,drive=medium `
	// A server has an Intel card, and a second link. That link leads only to a DHCP server inside QEMU.
	server = `-netdev user,id=unused,restrict=on -device e1000e,netdev=unused,romfile= -device e1000e,netdev=net,romfile=,mac=02:00:00:00:00:20 ` +
		`-device qemu-xhci -device usb-storage,drive=medium `
	nvme    = `-device nvme,serial=signer,drive=disk,logical_block_size=4096,physical_block_size=4096,bootindex=0 `
	usbDisk = `-device usb-storage,drive=disk,bootindex=0 `
)

// guest is a running virtual machine with its serial console.
type guest struct {
	t        *testing.T
	process  *exec.Cmd
	keyboard io.Writer
	screen   *os.File
	shown    []byte
	unread   []byte // console output that expect has not returned yet
}

// powerOn boots disk with the given devices. board names the directory with the machine's
// TPM and firmware settings. The files in the directory "medium" are attached as a second
// drive.
func powerOn(t *testing.T, host *harness.Machine, board, disk, devices string) *guest {
	t.Helper()
	host.Run(t, "rm -f medium.raw\nmformat -C -F -T 2097152 -v REPROSIGN -i medium.raw\nmcopy -s -i medium.raw medium/* ::")
	screen, output, err := os.Pipe()
	testkit.Check(t, err)
	defer output.Close()
	g := &guest{t: t, screen: screen, process: host.Command("board=/home/" + board + "\ndisk=" + disk + "\n" + qemu + devices)}
	g.keyboard = testkit.Must(g.process.StdinPipe())
	g.process.Stdout = output
	g.process.Stderr = output
	testkit.Check(t, g.process.Start())
	t.Cleanup(g.powerOff)
	return g
}

// powerOff cuts the power.
func (g *guest) powerOff() {
	if g.process.ProcessState == nil {
		_ = g.process.Process.Signal(syscall.SIGTERM) // it may have failed already
		testkit.Check(g.t, g.process.Wait(), g.screen.Close())
	}
}

var controls = regexp.MustCompile(`\x1b\[[0-9:;?=!]*[A-Za-z]|\r`)

// expect waits until the console output matches pattern, and returns the unread output up
// to the end of the match.
func (g *guest) expect(pattern string) string {
	g.t.Helper()
	wanted := regexp.MustCompile(pattern)
	testkit.Check(g.t, g.screen.SetReadDeadline(time.Now().Add(stepTimeout)))
	chunk := make([]byte, 4096)
	for {
		if found := wanted.FindIndex(g.unread); found != nil {
			shown := string(g.unread[:found[1]])
			g.unread = g.unread[found[1]:]
			return shown
		}
		if bytes.Contains(g.unread, []byte(stopped)) {
			g.t.Fatalf("the guest has stopped before %q", pattern)
		}
		n, err := g.screen.Read(chunk)
		if err != nil {
			g.t.Fatalf("the console does not show %q: %v", pattern, err)
		}
		g.shown = append(g.shown, chunk[:n]...)
		before := bytes.LastIndexByte(g.unread, '\n') + 1
		g.unread = controls.ReplaceAll(append(g.unread, chunk[:n]...), nil)
		for line := range bytes.Lines(g.unread[before : bytes.LastIndexByte(g.unread, '\n')+1]) {
			fmt.Fprintln(g.t.Output(), time.Now().Format(time.TimeOnly), words.Plain(string(bytes.TrimSpace(line))))
		}
	}
}

// stopped is the last message that the boot entry "sign" prints after an error.
const stopped = "The signer is not running."

func (g *guest) press(keys string) {
	testkit.Must(io.WriteString(g.keyboard, keys))
}

// administer waits for the boot menu, and selects the entry with the number place.
func (g *guest) administer(place string) {
	g.t.Helper()
	g.expect(`Boot in \d`)
	g.press(place + "\r")
}

var ageKey = regexp.MustCompile(`age1\w+`)

// consoleKey waits until the console asks for the medium, and returns the key that it shows.
func (g *guest) consoleKey() string {
	g.t.Helper()
	return ageKey.FindString(g.expect(`shares to the key age1\w+\n.*press Enter\. `))
}

func (g *guest) confirmFingerprint() {
	g.t.Helper()
	g.expect(`fingerprint [0-9a-f]{32}(?s:.*)Type yes: `)
	g.press("yes\n")
}

// run types each line of script at the prompt, fails the test if one fails, and returns
// their output.
func (g *guest) run(script string) string {
	g.t.Helper()
	var all strings.Builder
	for line := range strings.Lines(script) {
		g.expect(`administer# `)
		g.press(strings.TrimSpace(line) + "; echo status=$?\n")
		shown := g.expect(`status=\d+\n`)
		if !strings.HasSuffix(shown, "status=0\n") {
			g.t.Fatalf("on the console: %s", shown)
		}
		all.WriteString(shown)
	}
	return all.String()
}

// leave ends the shell, which restarts the machine.
func (g *guest) leave() {
	g.t.Helper()
	g.expect(`administer# `)
	g.press("exit\n")
	g.expect(`Restarting system`)
}
