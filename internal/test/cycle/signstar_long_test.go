//go:build long

package cycle_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-json-experiment/json"
	"golang.org/x/crypto/ssh"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/signstar"
	"github.com/reprosign/reprosign/internal/client/signstar/signstartest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

// signstarHost is a directory with the files of an SSH server.
type signstarHost struct {
	t   *testing.T
	dir string
}

func (s signstarHost) check(err error) {
	s.t.Helper()
	testkit.Check(s.t, err)
}

func (s signstarHost) write(name string, data []byte) string {
	s.t.Helper()
	s.check(os.WriteFile(filepath.Join(s.dir, name), data, 0o600))
	return filepath.Join(s.dir, name)
}

func (s signstarHost) run(args ...string) {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.Env = s.dir, []string{"GNUPGHOME=" + s.dir}
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%q: %v\n%s", args, err, out)
	}
}

// login connects to OpenSSH's server on loopback, which forces a command. The server has a user
// database of its own, so the test needs no account and no root.
func (s signstarHost) login(command string) *ssh.Client {
	s.t.Helper()
	user, err := ssh.NewSignerFromKey(evidencetest.Ed25519("client of signstar"))
	s.check(err)
	settings := fmt.Sprintf("HostKey %s/host\nStrictModes no\nAuthorizedKeysFile %s\nMatch User signstar\nDisableForwarding yes\nPermitTTY no\nPermitUserRC no\nForceCommand %s\n",
		s.dir, s.write("authorized", ssh.MarshalAuthorizedKey(user.PublicKey())), command)
	listener, err := new(net.ListenConfig).Listen(s.t.Context(), "tcp", "127.0.0.1:0")
	s.check(err)
	defer listener.Close()
	near, err := new(net.Dialer).DialContext(s.t.Context(), "tcp", listener.Addr().String())
	s.check(err)
	far, err := listener.Accept()
	s.check(err)
	defer far.Close()
	socket, err := far.(*net.TCPConn).File()
	s.check(err)
	defer socket.Close()
	sshd := exec.CommandContext(s.t.Context(), "bwrap", "--die-with-parent", "--unshare-user", "--uid", "1000", "--gid", "1000", "--dev-bind", "/", "/",
		"--ro-bind", s.write("passwd", []byte("signstar:*:1000:1000::"+s.dir+":/bin/sh\n")), "/etc/passwd",
		"/usr/sbin/sshd", "-i", "-E", filepath.Join(s.dir, "log"), "-f", s.write("sshd_config", []byte(settings)))
	sshd.Stdin, sshd.Stdout = socket, socket
	s.check(sshd.Start())
	s.check(errors.Join(far.Close(), socket.Close()))
	s.t.Cleanup(func() { _, _ = near.Close(), sshd.Wait() })
	conn, channels, requests, err := ssh.NewClientConn(near, "host", &ssh.ClientConfig{
		User: "signstar", Auth: []ssh.AuthMethod{ssh.PublicKeys(user)}, HostKeyCallback: ssh.InsecureIgnoreHostKey(),
	})
	if err != nil {
		log, _ := os.ReadFile(filepath.Join(s.dir, "log"))
		s.t.Fatalf("%v\n%s", err, log)
	}
	return ssh.NewClient(conn, channels, requests)
}

// send does what Signstar's client does: an empty command, the request, and the end of the input.
func (s signstarHost) send(c *ssh.Client, request []byte) (stdout []byte, stderr string, err error) {
	s.t.Helper()
	session, err := c.NewSession()
	s.check(err)
	defer session.Close()
	var said strings.Builder
	session.Stdin, session.Stderr = bytes.NewReader(request), &said
	stdout, err = session.Output("")
	return stdout, said.String(), err
}

func (s signstarHost) refused(c *ssh.Client, request []byte, kind string) string {
	s.t.Helper()
	stdout, stderr, err := s.send(c, request)
	if exit, ok := errors.AsType[*ssh.ExitError](err); !ok || exit.ExitStatus() != 1 || len(stdout) > 0 || !strings.HasPrefix(stderr, "error: "+kind+": ") {
		s.t.Errorf("%v, output %q, message %q; expected status 1 and %q", err, stdout, stderr, kind)
	}
	return stderr
}

func TestLongSignstarClientsGetTheStoredSignatureOrTheReasonThroughSSH(t *testing.T) {
	t.Parallel()
	s := signstarHost{t, t.TempDir()}
	second, err := openpgp.Certify(openpgp.NewCertificate{UserID: "testing", Created: attest.At(time.Now()).Time(), Lifetime: 24 * time.Hour}, evidencetest.Ed25519("testing"))
	s.check(err)
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) {
		suite := p.Suites[0]
		suite.Name, suite.Certificates = "testing", []policy.Certificate{{Fingerprint: second.Fingerprint(), Use: policy.UseArtifacts}}
		p.Suites = append(slices.Clone(p.Suites), suite)
	}})
	server := h.StartDashboard(t)
	trust, err := h.Envelope.Encode()
	s.check(err)
	s.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "host")
	command := harness.BuildCommand(t, s.dir) + " signstar --timeout 1m --dashboard " + server.URL + " --trust " + s.write("trust.json", trust)
	stable := s.login(command + " --suite stable --certificate " + s.write("stable.asc", h.Certificate.Armor()))
	other := s.login(command + " --suite testing --certificate " + s.write("testing.asc", second.Armor()))
	requestFor := func(b harness.Built) []byte { return signstartest.Request(t, b.Artifacts[1].Name, b.Files[1]) }
	good, wrong := harness.Build(t, "1.0", ""), harness.Build(t, "1.0", "other bytes")

	s.refused(stable, nil, "invalid request")
	s.refused(stable, requestFor(good), "unknown file")
	release := h.Submit(t, h.Request(t, "1.0", nil))
	first := h.Statement(t, release, h.Rebuilders[0], good)
	h.Publish(t, h.Rebuilders[0].Name(), first)
	h.AwaitCounted(t, h.Rebuilders[0].Name(), first)
	testkit.Eventually(t, "the same answer for a file with a vote as for any other", func() bool { // the reason may change between the two
		return s.refused(stable, requestFor(good), "waiting for votes") == s.refused(stable, requestFor(wrong), "waiting for votes")
	})
	s.refused(stable, signstartest.Request(t, "split_1.0_all.deb", good.Files[1]), "waiting for votes")

	h.Device.Fail(key.ErrUnavailable)
	for _, rebuilder := range h.Rebuilders[1:] {
		h.Publish(t, rebuilder.Name(), h.Statement(t, release, rebuilder, good))
	}
	h.AwaitState(t, release, bus.StateLogged)
	s.refused(stable, requestFor(good), "not signed yet")
	h.Device.Recover()
	h.AwaitState(t, release, bus.StateSigned)

	made := h.Device.Made.Load()
	stdout, stderr, err := s.send(stable, signstartest.Request(t, "renamed", good.Files[1]))
	var response signstar.Response
	if err != nil || json.Unmarshal(stdout, &response, json.RejectUnknownMembers(true)) != nil || response.Version != "1.0.0" {
		t.Fatalf("%v, output %q, message %q", err, stdout, stderr)
	}
	signature, file := s.write("file.asc", []byte(response.Signature)), s.write("file", good.Files[1])
	s.run("sqv", "--keyring", "stable.asc", signature, file)
	s.run("gpg", "--batch", "--no-autostart", "--disable-dirmngr", "--no-default-keyring", "--keyring", s.write("stable.gpg", h.Certificate.Binary()), "--verify", signature, file)
	s.refused(stable, requestFor(wrong), "differs")
	s.refused(other, requestFor(good), "another suite")
	if h.Device.Made.Load() != made {
		t.Error("a request caused a signature")
	}

	_, err = h.PublisherConn.Withdraw(t.Context(), withdrawal(t, release, attest.RoleAdmin, h.Admins[0]))
	s.check(err)
	h.AwaitState(t, release, bus.StateWithdrawn)
	s.refused(stable, requestFor(good), "withdrawn")

	release = h.Submit(t, h.Request(t, "2.0", nil))
	for _, rebuilder := range h.Rebuilders {
		h.Publish(t, rebuilder.Name(), h.Statement(t, release, rebuilder, harness.Build(t, "2.0", rebuilder.Name())))
	}
	h.AwaitState(t, release, bus.StateConflict)
	s.refused(stable, requestFor(harness.Build(t, "2.0", "")), "conflict")

	server.Close()
	s.refused(s.login(strings.Replace(command, "--timeout 1m", "--timeout 1ms", 1)+" --suite stable --certificate stable.asc"), requestFor(good), "service unavailable")
}
