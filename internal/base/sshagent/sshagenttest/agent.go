// Package sshagenttest runs OpenSSH's ssh-agent for tests.
package sshagenttest

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Agent is an ssh-agent with a socket in a private directory of its own.
type Agent struct {
	Socket string

	tb  testing.TB
	cmd *exec.Cmd
}

// New starts an agent that ends with the test. It refuses every signature that needs confirmation.
func New(tb testing.TB) *Agent {
	tb.Helper()
	dir, err := os.MkdirTemp("", "agent") //nolint:usetesting // the path of a socket has at most 107 bytes
	testkit.Check(tb, err)
	a := &Agent{Socket: filepath.Join(dir, "socket"), tb: tb}
	tb.Cleanup(func() {
		a.Stop()
		testkit.Check(tb, os.RemoveAll(dir))
	})
	// An askpass program that fails denies every confirmation.
	a.Start("/bin/false")
	return a
}

// Start starts a stopped agent, without keys. It runs askpass to confirm a signature.
func (a *Agent) Start(askpass string) {
	a.tb.Helper()
	a.cmd = exec.CommandContext(context.WithoutCancel(a.tb.Context()), "ssh-agent", "-D", "-a", a.Socket)
	a.cmd.Env = []string{"SSH_ASKPASS=" + askpass, "SSH_ASKPASS_REQUIRE=force"}
	out, err := a.cmd.StdoutPipe()
	testkit.Check(a.tb, err)
	testkit.Check(a.tb, a.cmd.Start())
	_, err = bufio.NewReader(out).ReadString('\n') // it prints its variables when it listens
	testkit.Check(a.tb, err)
}

// Stop ends the agent, if it runs.
func (a *Agent) Stop() {
	if a.cmd != nil {
		_ = a.cmd.Process.Kill()
		_ = a.cmd.Wait() // reports the signal
		_ = os.Remove(a.Socket)
		a.cmd = nil
	}
}

// Hang suspends the agent with SIGSTOP, so that it no longer responds.
func (a *Agent) Hang() { testkit.Check(a.tb, a.cmd.Process.Signal(syscall.SIGSTOP)) }

// Do sends requests to the agent.
func (a *Agent) Do(requests func(agent.Agent) error) {
	a.tb.Helper()
	conn, err := new(net.Dialer).DialContext(a.tb.Context(), "unix", a.Socket)
	testkit.Check(a.tb, err)
	defer conn.Close()
	testkit.Check(a.tb, requests(agent.NewClient(conn)))
}

// Add gives the agent a key.
func (a *Agent) Add(key ed25519.PrivateKey) {
	a.tb.Helper()
	a.Do(func(c agent.Agent) error { return c.Add(agent.AddedKey{PrivateKey: key}) })
}

// PublicKey returns the content of the .pub file of a key.
func PublicKey(tb testing.TB, key ed25519.PrivateKey) []byte {
	tb.Helper()
	public, err := ssh.NewPublicKey(key.Public())
	testkit.Check(tb, err)
	return ssh.MarshalAuthorizedKey(public)
}
