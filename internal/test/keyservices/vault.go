package keyservices

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// vaultSettings configures a server that can be sealed and restarted, which a server in dev
// mode cannot.
const vaultSettings = `storage "file" { path = %q }
listener "tcp" {
  address     = "127.0.0.1:%d"
  tls_disable = true
}
disable_mlock = true
`

// Vault is a running server of HashiCorp Vault, for tests of signing through a key service.
// It is behind the proxy in vault_standby.py, which hides a new key from the first reads,
// as a standby server does. The Vault policy "default" grants nothing, so a token has only
// the rights that reprosign's manual gives it.
type Vault struct {
	Address   string
	UnsealKey string

	shell              Shell
	program, dir, root string
	port               int // port of the server, behind the proxy
	stop               func()
}

// StartVault starts a new server, and unseals it.
func StartVault(t *testing.T, shell Shell) *Vault {
	t.Helper()
	defer harness.LockPorts(t)()
	port := freePort()
	v := &Vault{port: port, shell: shell, program: findProgram(t, "vault", "vault"), dir: t.TempDir()}
	settings := fmt.Appendf(nil, vaultSettings, filepath.Join(v.dir, "data"), port)
	testkit.Check(t, os.WriteFile(filepath.Join(v.dir, "vault.hcl"), settings, 0o600))
	v.Start(t)
	v.startStandby(t)
	secrets := v.Admin(t, "vault operator init -key-shares=1 -key-threshold=1 -format=json | jq -r '.unseal_keys_b64[0], .root_token'")
	v.UnsealKey, v.root, _ = strings.Cut(secrets, "\n")
	v.Unseal(t)
	v.Admin(t, `echo 'path "nothing" { capabilities = ["deny"] }' | vault policy write default -`)
	return v
}

// startStandby starts the proxy on a free port, and sets v.Address to it.
func (v *Vault) startStandby(t *testing.T) {
	t.Helper()
	port := freePort()
	for port == v.port { // The server's port looks free if the server runs in another network namespace.
		port = freePort()
	}
	v.Address = fmt.Sprint("http://127.0.0.1:", port)
	command := fmt.Sprintf("/usr/bin/python3 %s %d %d", testkit.Path("internal/test/keyservices/vault_standby.py"), port, v.port)
	v.shell.serve(t, command, "curl -s "+v.Address+"/v1/sys/seal-status")
}

// Start starts the server again after [Vault.Stop]. The server is then sealed: it serves no
// keys until [Vault.Unseal] is called.
func (v *Vault) Start(t *testing.T) {
	t.Helper()
	v.stop = v.shell.serve(t, v.program+" server -config "+v.dir+"/vault.hcl", fmt.Sprintf("curl -s http://127.0.0.1:%d/v1/sys/seal-status", v.port))
}

// Stop kills the server.
func (v *Vault) Stop() { v.stop() }

// Unseal unseals the server.
func (v *Vault) Unseal(t *testing.T) {
	t.Helper()
	v.Admin(t, "vault operator unseal "+v.UnsealKey)
}

// Admin runs a script in which vault is logged in as an administrator, and returns its standard output.
func (v *Vault) Admin(t *testing.T, script string) string {
	t.Helper()
	return v.shell.Run(t, fmt.Sprintf("export HOME=%s VAULT_ADDR=%s VAULT_TOKEN=%s PATH=%s:$PATH\n%s", v.dir, v.Address, v.root, filepath.Dir(v.program), script))
}

// LogIn makes the vault command available in all shells of m, logged in as an
// administrator.
func (v *Vault) LogIn(t *testing.T, m *harness.Machine) {
	t.Helper()
	testkit.Check(t, os.Symlink(v.program, filepath.Join(m.Guide.Dir, "bin", "vault")))
	m.Env = append(m.Env, "VAULT_ADDR="+v.Address, "VAULT_TOKEN="+v.root)
}

// Prepare runs the manual's commands that set up Vault for a signer, and returns the path
// of a file with the signer's token.
func (v *Vault) Prepare(t *testing.T) (tokenFile string) {
	t.Helper()
	v.Admin(t, "cd\n"+harness.Block(t, "operate/key-services.md#vault-or-openbao", "one"))
	return filepath.Join(v.dir, "token")
}
