package sshagent_test

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/base/sshagent/sshagenttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var (
	private = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))
	other   = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{2}, ed25519.SeedSize))
	message = []byte("DSSEv1 message")
)

func expectSignature(t *testing.T, key *sshagent.Key) {
	t.Helper()
	got, err := key.Sign(nil, message, crypto.Hash(0))
	if err != nil || !bytes.Equal(got, ed25519.Sign(private, message)) {
		t.Fatalf("signature %x, error %v; expected the one that the key in a file makes", got, err)
	}
}

func expectUnavailable(t *testing.T, key *sshagent.Key, reason string) {
	t.Helper()
	got, err := key.Sign(nil, message, crypto.Hash(0))
	if got != nil || !errors.Is(err, sshagent.ErrUnavailable) || !strings.Contains(err.Error(), reason) {
		t.Fatalf("signature %x, error %v; expected %q", got, err, reason)
	}
}

func TestEachStateOfTheAgentIsNamedAndNoneIsFinal(t *testing.T) {
	t.Parallel()
	a := sshagenttest.New(t)
	file := sshagenttest.PublicKey(t, private)
	expectUnavailable(t, testkit.Must(sshagent.Select(file, "")), "SSH_AUTH_SOCK is not set")

	key := testkit.Must(sshagent.Select(file, a.Socket))
	a.Add(other)
	expectUnavailable(t, key, "does not have "+key.String())
	a.Add(private)
	expectSignature(t, key)

	a.Do(func(c agent.Agent) error { return c.Lock([]byte("lock")) })
	expectUnavailable(t, key, "locked")
	a.Do(func(c agent.Agent) error { return c.Unlock([]byte("lock")) })
	expectSignature(t, key)

	confirmed := func(c agent.Agent) error { return c.Add(agent.AddedKey{PrivateKey: private, ConfirmBeforeUse: true}) }
	a.Do(confirmed)
	expectUnavailable(t, key, "refused to sign")
	if err := key.Check(t.Context()); err != nil {
		t.Errorf("a check needs no confirmation, but failed: %v", err)
	}

	a.Stop()
	expectUnavailable(t, key, "start ssh-agent")
	a.Start("/bin/true")
	a.Do(confirmed)
	expectSignature(t, key)
}

func TestAnAgentThatHangsIsGivenUp(t *testing.T) {
	t.Parallel()
	a := sshagenttest.New(t)
	a.Hang()
	key := testkit.Must(sshagent.Select(sshagenttest.PublicKey(t, other), a.Socket))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := key.Check(ctx); !errors.Is(err, sshagent.ErrUnavailable) {
		t.Errorf("error %v, expected that the key is unavailable", err)
	}
}

// mistaken is an agent that signs with another key than it is asked for.
type mistaken struct{ agent.Agent }

func (mistaken) Sign(_ ssh.PublicKey, data []byte) (*ssh.Signature, error) {
	return &ssh.Signature{Format: ssh.KeyAlgoED25519, Blob: ed25519.Sign(other, data)}, nil
}

func TestAWrongSignatureIsNotReturned(t *testing.T) {
	t.Parallel()
	a := sshagenttest.New(t)
	a.Stop()
	listener := testkit.Must(new(net.ListenConfig).Listen(t.Context(), "unix", a.Socket))
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			defer conn.Close()
			_ = agent.ServeAgent(mistaken{}, conn)
		}
	}()
	expectUnavailable(t, testkit.Must(sshagent.Select(sshagenttest.PublicKey(t, private), a.Socket)), "does not verify")
}

func TestOnlyOnePlainEd25519KeyIsSelected(t *testing.T) {
	t.Parallel()
	line := func(key any) string { return string(ssh.MarshalAuthorizedKey(testkit.Must(ssh.NewPublicKey(key)))) }
	good := line(private.Public())
	certificate := &ssh.Certificate{Key: testkit.Must(ssh.NewPublicKey(private.Public())), CertType: ssh.UserCert}
	if err := certificate.SignCert(rand.Reader, testkit.Must(ssh.NewSignerFromKey(other))); err != nil {
		t.Fatal(err)
	}
	fido := ssh.Marshal(struct{ Type, Key, Application string }{ssh.KeyAlgoSKED25519, string(private[ed25519.SeedSize:]), "ssh:"})
	for file, reason := range map[string]string{
		good: "",
		strings.TrimSpace(good) + " a comment\r\n\n":  "",
		good + line(other.Public()):                   "more than one line",
		good[:40]:                                     "damaged",
		"restrict " + good:                            "damaged",
		string(ssh.MarshalAuthorizedKey(certificate)): "certificate",
		ssh.KeyAlgoSKED25519 + " " + base64.StdEncoding.EncodeToString(fido):           "FIDO",
		line(testkit.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)).Public()):   "type ecdsa-sha2-nistp256",
		line(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 2047, 1), E: 65537}): "type ssh-rsa",
	} {
		_, err := sshagent.Select([]byte(file), "")
		if (err == nil) != (reason == "") || err != nil && !strings.Contains(err.Error(), reason) {
			t.Errorf("%.50q: error %v, expected %q", file, err, reason)
		}
	}
}

func FuzzSelect(f *testing.F) {
	f.Add(sshagenttest.PublicKey(f, private))
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, err := sshagent.Select(file, ""); err == nil && !sshagent.IsPublicKey(file) {
			t.Errorf("%q selects a key, but is not taken for a public key", file)
		}
	})
}
