package harness

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// RekorOrigin is the name of the log of a [Rekor] server.
const RekorOrigin = "rekor.example.org"

// Rekor is a running instance of Rekor v2, Sigstore's transparency log server. Its log is
// stored in a directory, and survives a restart.
type Rekor struct {
	dir     string
	program string
	Key     attest.VerifierKey
	URL     string // the server's URL
	Tiles   string // URL of the log's files, which Rekor's POSIX server does not serve itself
	Cmd     *exec.Cmd
}

// RekorOptions are additional command-line flags for the server.
type RekorOptions []string

// NewRekor starts the server that tools/peers.mod pins.
func NewRekor(t *testing.T, o RekorOptions) *Rekor {
	t.Helper()
	path, err := exec.CommandContext(t.Context(), "go", "tool", "-modfile="+testkit.Path("tools/peers.mod"), "-n", "posix").Output()
	if err != nil {
		t.Fatalf("building the Rekor server: %v; .ci/setup bench fetches what it needs", err)
	}
	r := &Rekor{dir: t.TempDir(), program: strings.TrimSpace(string(path))}
	public, private, err := ed25519.GenerateKey(nil)
	testkit.Check(t, err)
	if r.Key, err = attest.NewVerifierKey(RekorOrigin, public); err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	testkit.Check(t, err)
	testkit.Check(t, os.WriteFile(r.path("key.pem"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600))
	files := httptest.NewServer(http.FileServer(http.Dir(r.path("log"))))
	t.Cleanup(files.Close)
	r.Tiles = files.URL
	address := postgrestest.Address(t)
	r.URL = "http://" + address
	r.Start(t, address, o)
	t.Cleanup(r.stop)
	return r
}

func (r *Rekor) path(name string) string { return filepath.Join(r.dir, name) }

// Start starts the server and waits until it serves.
func (r *Rekor) Start(t *testing.T, address string, o RekorOptions) {
	t.Helper()
	host, port, err := net.SplitHostPort(address)
	testkit.Check(t, err)
	_, grpc, err := net.SplitHostPort(postgrestest.Address(t))
	testkit.Check(t, err)
	_, metrics, err := net.SplitHostPort(postgrestest.Address(t))
	testkit.Check(t, err)
	log, err := os.OpenFile(r.path("server.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	testkit.Check(t, err)
	defer log.Close()
	r.Cmd = exec.Command(r.program, append([]string{
		"serve", "--http-address", host, "--http-port", port, "--grpc-address", host, "--grpc-port", grpc,
		"--http-metrics-port", metrics, "--hostname", RekorOrigin, "--storage-dir", r.path("log"), "--signer-filepath", r.path("key.pem"),
	}, o...)...)
	r.Cmd.Stdout, r.Cmd.Stderr = log, log
	r.Cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	testkit.Check(t, r.Cmd.Start())
	testkit.Await(t, "the start of Rekor", func() error {
		if r.serves(t.Context()) {
			return nil
		}
		return fmt.Errorf("its log is:\n%s", testkit.Must(os.ReadFile(r.path("server.log"))))
	})
}

func (r *Rekor) serves(ctx context.Context) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL+"/healthz", nil)
	if err != nil {
		return false
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// Kill kills the server with SIGKILL, to simulate a power cut.
func (r *Rekor) Kill(t *testing.T) {
	t.Helper()
	if err := r.Cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		t.Fatal(err)
	}
	_ = r.Cmd.Wait()
	r.Cmd = nil
}

func (r *Rekor) stop() {
	if r.Cmd == nil {
		return
	}
	_ = r.Cmd.Process.Signal(syscall.SIGTERM)
	_ = r.Cmd.Wait()
}

// RekorDurable makes the server recognize duplicate entries even after a restart.
var RekorDurable = RekorOptions{"--checkpoint-interval", "1s", "--persistent-antispam=true"}
