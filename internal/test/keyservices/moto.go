package keyservices

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Credentials is the text of an AWS credentials file for moto, a local imitation of AWS.
// moto grants it the IAM policy that docs/operate/key-services.md recommends.
const Credentials = "[default]\naws_access_key_id = testing-key-id\naws_secret_access_key = testing-secret-key\n"

// motoCommand returns the command that runs moto with the additions in moto_kms.py.
func motoCommand(t *testing.T) string {
	t.Helper()
	python := filepath.Join(filepath.Dir(findProgram(t, "moto", "moto_server")), "python3")
	return python + " -B " + testkit.Path("internal/test/keyservices/moto_kms.py") + " " + testkit.Path("docs/operate/key-services.md")
}

// StartMoto starts moto on this machine, and returns its URL.
func StartMoto(t *testing.T) string {
	t.Helper()
	defer harness.LockPorts(t)()
	port := freePort()
	url := fmt.Sprint("http://127.0.0.1:", port)
	Shell(Local).serve(t, fmt.Sprint(motoCommand(t), " --port ", port), "curl -s "+url+"/moto-api/")
	return url
}

// StartMotoAs starts moto on the loopback of a machine that has a network of its own. The machine's
// shells find it under a host name, and trust its TLS certificate.
func StartMotoAs(t *testing.T, m *harness.Machine, host string) {
	t.Helper()
	dir := t.TempDir()
	testkit.Check(t, os.WriteFile(filepath.Join(dir, "hosts"), []byte("127.0.0.1 localhost "+host+"\n"), 0o644))
	m.Run(t, fmt.Sprintf("cd %s\nopenssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out ca.pem -subj /CN=moto -addext subjectAltName=DNS:%s", dir, host))
	m.Mounts += fmt.Sprintf("mount --bind %[1]s/hosts /etc/hosts\nmount --bind %[1]s/ca.pem /etc/ssl/certs/ca-certificates.crt\n", dir)
	command := fmt.Sprintf("%s --port 443 --ssl-cert %[2]s/ca.pem --ssl-key %[2]s/key.pem", motoCommand(t), dir)
	Shell(m.Command).serve(t, command, "curl -s https://"+host+"/moto-api/")
}
