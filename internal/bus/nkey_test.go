package bus_test

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nkeys"

	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/base/sshagent/sshagenttest"
	"github.com/reprosign/reprosign/internal/bus"
)

// inAgent replaces the seed of a party by the public key that selects it in ssh-agent.
func inAgent(t *testing.T, c *bus.Config) ed25519.PrivateKey {
	t.Helper()
	seed, err := os.ReadFile(c.SeedFile)
	if err != nil {
		t.Fatal(err)
	}
	_, raw, err := nkeys.DecodeSeed([]byte(strings.TrimSpace(string(seed))))
	if err != nil {
		t.Fatal(err)
	}
	key := ed25519.NewKeyFromSeed(raw)
	c.SeedFile = filepath.Join(t.TempDir(), "nats.pub")
	if err := os.WriteFile(c.SeedFile, sshagenttest.PublicKey(t, key), 0o644); err != nil {
		t.Fatal(err)
	}
	return key
}

func TestAnNKeyInSSHAgentIsWaitedForAndSignsOnlyNonces(t *testing.T) {
	agent := sshagenttest.New(t)
	t.Setenv(sshagent.SocketVariable, agent.Socket)
	c := startTestBus(t).ConnConfig(alpha)
	key := inAgent(t, &c)

	c.Once = true
	if _, err := bus.Connect(timeoutContext(t), c); !errors.Is(err, sshagent.ErrUnavailable) {
		t.Errorf("error %v, expected that the key is unavailable", err)
	}
	add := sync.OnceFunc(func() { agent.Add(key) })
	c.Once, c.Waiting = false, func(string) { add() }
	conn, err := bus.Connect(timeoutContext(t), c)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()

	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			defer conn.Close()
			fmt.Fprint(conn, `INFO {"auth_required":true,"nonce":"DSSEv1 1 a 1 b"}`+"\r\n")
			_, _ = io.Copy(io.Discard, conn)
		}
	}()
	c.Once, c.URL = true, "nats://"+listener.Addr().String()
	if _, err := bus.Connect(timeoutContext(t), c); err == nil || !strings.Contains(err.Error(), "not a nonce") {
		t.Errorf("error %v, expected that the challenge is refused", err)
	}
}
