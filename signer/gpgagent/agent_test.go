package gpgagent_test

import (
	"bytes"
	"context"
	"crypto/sha512"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/gpgagent"
	"github.com/reprosign/reprosign/signer/key"
)

// agent is a real gpg-agent with its own home directory. It uses [runCard] as its scdaemon,
// and the script [pinentry] as its pinentry.
type agent struct {
	t            *testing.T
	home, socket string
}

// pinentry is a script that enters the content of the file "typed" as the PIN, and cancels
// if that file is missing. It appends a line to the file "asked" for each prompt.
const pinentry = `#!/bin/sh
cd "$(dirname "$0")"
echo OK
while read -r command _; do
	if [ "$command" != GETPIN ]; then echo OK; continue; fi
	echo >>asked
	if typed=$(cat typed 2>/dev/null); then echo "D $typed"; echo OK; else echo 'ERR 83886179 Operation cancelled <Pinentry>'; fi
done
`

func startAgent(t *testing.T, options ...string) *agent {
	t.Helper()
	home, err := os.MkdirTemp("", "agent") //nolint:usetesting // the path of a socket must be short
	testkit.Check(t, err)
	a := &agent{t: t, home: home}
	t.Cleanup(func() {
		a.stop()
		_ = os.RemoveAll(home) // the agent removes its sockets meanwhile
	})
	self, err := os.Executable()
	testkit.Check(t, err)
	testkit.Check(t, os.WriteFile(a.path("pinentry"), []byte(pinentry), 0o700))
	a.write("gpg-agent.conf", strings.Join(append(options, "s2k-count 65536", "scdaemon-program "+self, "pinentry-program "+a.path("pinentry"), ""), "\n"))
	a.write("gpg.conf", "disable-dirmngr\n")
	a.socket = a.run("gpgconf", "--list-dirs", "agent-socket")
	a.start()
	return a
}

func (a *agent) start() { a.run("gpg-connect-agent", "/bye") }

// stop stops the agent and waits until it has removed its socket, which gpgconf does not
// wait for.
func (a *agent) stop() {
	a.run("gpgconf", "--kill", "gpg-agent")
	pauses := retry.Pauses{First: time.Millisecond, Longest: 100 * time.Millisecond}
	for _, err := os.Stat(a.socket); err == nil; _, err = os.Stat(a.socket) {
		testkit.Check(a.t, pauses.Wait(context.Background()))
	}
}

func (a *agent) path(name string) string { return filepath.Join(a.home, name) }

func (a *agent) write(name, text string) {
	a.t.Helper()
	testkit.Check(a.t, os.WriteFile(a.path(name), []byte(text), 0o600))
}

// lines counts the lines of a file, which need not exist.
func (a *agent) lines(name string) int {
	data, _ := os.ReadFile(a.path(name))
	return bytes.Count(data, []byte("\n"))
}

func (a *agent) run(program string, args ...string) string {
	a.t.Helper()
	cmd := exec.Command(program, args...) // it also runs when the test has ended
	cmd.Env = append(os.Environ(), "GNUPGHOME="+a.home, "LC_ALL=C")
	out, err := cmd.Output()
	if err != nil {
		a.t.Fatalf("%s %v: %v", program, args, err)
	}
	return strings.TrimSpace(string(out))
}

// config returns a signer's configuration with pin, which may be empty. All these
// configurations share the same state.
func (a *agent) config(pin string) gpgagent.Config {
	return gpgagent.Config{Socket: a.socket, State: a.path("state"), PIN: func() ([]byte, error) { return []byte(pin), nil }}
}

func (a *agent) device(pin string) *gpgagent.Device { return gpgagent.Open(a.config(pin)) }

func (a *agent) generate(passphrase string) string {
	a.t.Helper()
	id, err := a.device(passphrase).Generate(a.t.Context(), 0)
	testkit.Check(a.t, err)
	return id
}

// store writes a key in the agent's own format.
func (a *agent) store(id, format string, args ...any) {
	a.t.Helper()
	testkit.Check(a.t, os.MkdirAll(a.path("private-keys-v1.d"), 0o700))
	a.write("private-keys-v1.d/"+id+".key", fmt.Sprintf(format, args...))
}

func digest(text string) []byte {
	sum := sha512.Sum512([]byte(text))
	return sum[:]
}

func open(t *testing.T, d key.Device, id string) key.Key {
	t.Helper()
	k, err := d.Open(t.Context(), id)
	testkit.Check(t, err)
	return k
}

func sign(t *testing.T, d key.Device, id string) error {
	t.Helper()
	_, err := open(t, d, id).Sign(t.Context(), digest("a"))
	return err
}

func health(t *testing.T, d key.Device, id string) error {
	t.Helper()
	_, err := d.Signatures(t.Context(), id)
	return err
}

func expect(t *testing.T, err, kind error, reason string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), reason) {
		t.Fatalf("got error %v, expected %q with %q", err, kind, reason)
	}
}
