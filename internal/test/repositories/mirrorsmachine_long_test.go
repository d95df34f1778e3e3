//go:build long

package repositories_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// mirrorFixture is a vendor's repository, and a customer's machine that mirrors it. By
// default the mirror tools contact Debian's hosts, so that machine has its own network,
// with the vendor's site on its loopback.
type mirrorFixture struct {
	*harness.Repository

	vendor     *harness.Workspace // with the repository www
	catalogues map[string]string  // directories of the published packages, by version

	machine *harness.Machine
	ownKey  *openpgp.Certificate // of the customer
	mirrors *httptest.Server     // serves all files of the machine to the customer's users
}

func newMirrorFixture(t *testing.T) *mirrorFixture {
	t.Helper()
	g := harness.NewGuide(t, "mirror")
	m := &mirrorFixture{machine: g.Machines["mirror"], catalogues: map[string]string{}}
	m.startVendor(t)
	m.prepareMachine(t)
	m.mirrors = httptest.NewServer(withoutListings(g.Dir))
	t.Cleanup(m.mirrors.Close)
	return m
}

func (m *mirrorFixture) startVendor(t *testing.T) {
	t.Helper()
	certificate, device := harness.AnotherCertificate(t)
	h := harness.Start(t, harness.Options{Also: []signer.Certificate{certificate}, Change: func(p *policy.Policy) {
		harness.AddIndex(p, attest.IndexAll, certificate.Certificate)
		p.Suites[0].Indexes[0].Relations = true
		p.Publishers[0].Quota = policy.MaxQuota
	}})
	m.Repository = &harness.Repository{Installation: h, IndexDevice: device, IndexCertificate: certificate.Certificate}
	m.vendor = m.NewWorkspace(t)

	site := httptest.NewUnstartedServer(withoutListings(filepath.Join(m.vendor.Dir, "www")))
	testkit.Check(t, site.Listener.Close())
	site.Listener = listenIn(t, m.machine.Namespace, "127.0.0.1:80")
	site.Start()
	t.Cleanup(site.Close)
}

// prepareMachine gives the customer's machine the files, keys and variables that the guide assumes.
func (m *mirrorFixture) prepareMachine(t *testing.T) {
	t.Helper()
	home := harness.Workspace{Dir: filepath.Join(m.machine.Guide.Dir, "home")}
	home.Write(t, "hosts", fmt.Sprintf("127.0.0.1 localhost apt.example.org %s\n", testkit.Must(os.Hostname())))
	home.Write(t, "example.gpg", string(m.IndexCertificate.Binary()))
	home.Write(t, "trust.json", string(testkit.Must(m.Pinned.Encode())))
	home.Write(t, ".gnupg/gpg.conf", "disable-dirmngr\n")
	// With the host's /run, gpg could find the gpg-agent of the user who runs the test.
	m.machine.Mounts = "mount --bind /home/hosts /etc/hosts\nmount -t tmpfs none /run"
	t.Cleanup(func() { m.machine.Run(t, "gpgconf --kill gpg-agent") })
	m.machine.Run(t, `chmod 700 .gnupg
gpg --batch --passphrase= --quick-generate-key mirror@example.com ed25519 sign never
gpg --output own.gpg --export`)
	m.ownKey = testkit.Must(openpgp.ParseCertificate(testkit.Must(os.ReadFile(filepath.Join(home.Dir, "own.gpg")))))
	m.machine.Env = []string{
		"own_key=" + m.ownKey.Fingerprint(), "vendor_key=" + m.IndexCertificate.Fingerprint()[40-16:],
		"source=" + filepath.Join(m.vendor.Dir, "www"), "pool=/srv/reprepro/pool",
	}
}

// publish gets the given number of packages signed at version, and adds them to the
// vendor's repository.
func (m *mirrorFixture) publish(t *testing.T, version string, packages int) {
	t.Helper()
	m.catalogues[version] = t.TempDir()
	command := []string{"reprosign", "publish", "www", "--key", "publisher.pem", "--keep", "5"}
	for _, r := range harness.WriteCatalogue(t, m.catalogues[version], version, packages) {
		m.AwaitState(t, m.RebuildPackages(t, r), bus.StateSigned)
		command = append(command, r.Files...)
	}
	m.vendor.Run(t, 0, command...)
}

// follow runs the block with a label in a section of the guide.
func (m *mirrorFixture) follow(t *testing.T, section, label string) string {
	t.Helper()
	return m.machine.Run(t, harness.Block(t, "guides/mirrors.md#"+section, label))
}

// withoutListings serves the files of a directory, and refuses to list it, as an object store does.
func withoutListings(dir string) http.Handler {
	files := http.FileServer(http.Dir(dir))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		files.ServeHTTP(w, r)
	})
}

// listenIn listens on an address in a network namespace.
func listenIn(t *testing.T, namespace, address string) net.Listener {
	t.Helper()
	file, err := os.Open(filepath.Join("/run/netns", namespace))
	testkit.Check(t, err)
	defer file.Close()
	var listener net.Listener
	var entering sync.WaitGroup
	entering.Go(func() {
		runtime.LockOSThread() // the thread stays locked, so Go runs nothing else in the namespace
		err = unix.Setns(int(file.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			listener, err = net.Listen("tcp", address)
		}
	})
	entering.Wait()
	testkit.Check(t, err)
	return listener
}
