//go:build long

package guides_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// vendor has the machines of the quick start, each with a network of its own.
type vendor struct {
	server, laptop, gamma, delta, customer *harness.Machine
	ci                                     *ciService
	withDNF                                *rpmCustomer
}

// packagedFiles is a script that installs, under $0, the example file from reprosign's
// package that the quick start refers to. $1 is the directory deploy.
const packagedFiles = `install -D -t "$0/share/doc/reprosign/examples/ci" "$1/ci/github-release.yml"`

func newVendor(t *testing.T) *vendor {
	t.Helper()
	g := harness.NewGuide(t, "one", "laptop", "runner", "gamma", "delta", "customer")
	g.Others = []string{"ci", "dnf"}
	v := &vendor{server: g.Machines["one"], laptop: g.Machines["laptop"], customer: g.Machines["customer"]}
	v.gamma, v.delta = g.Machines["gamma"], g.Machines["delta"]
	v.ci = newCIRunner(t, g.Machines["runner"], "widget")

	usr := t.TempDir()
	harness.Succeed(t, "", nil, "sh", "-ec", packagedFiles, usr, testkit.Path("deploy"))
	for _, m := range []*harness.Machine{v.server, v.laptop} {
		m.Mounts = "mount -t overlay none -o lowerdir=" + usr + ":/usr /usr"
		m.HasArchiveKeys = true
	}
	for _, m := range []*harness.Machine{v.server, v.laptop, v.gamma, v.delta, v.ci.Machine} {
		allowDownloads(t, m)
	}
	v.installCustomer(t)
	v.servePages(t)
	return v
}

// allowDownloads gives a machine a proxy, through which its builds get Debian's packages and Go's modules.
func allowDownloads(t *testing.T, m *harness.Machine) {
	t.Helper()
	forward := &httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}}
	server := newServerOn(t, m, "127.0.0.1:3128", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodConnect {
			tunnel(w, r)
			return
		}
		forward.ServeHTTP(w, r)
	})
	server.Start()
	m.Env = append(m.Env, "HTTP_PROXY="+server.URL, "HTTPS_PROXY="+server.URL, "NO_PROXY=192.0.2.1")
}

func tunnel(w http.ResponseWriter, r *http.Request) {
	target, err := new(net.Dialer).DialContext(r.Context(), "tcp", r.Host)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer target.Close()
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
	go func() { _, _ = io.Copy(client, target) }()
	_, _ = io.Copy(target, buffered)
}

func newServerOn(t *testing.T, m *harness.Machine, address string, handler http.HandlerFunc) *httptest.Server {
	t.Helper()
	server := &httptest.Server{Listener: listenOn(t, m, address), Config: &http.Server{Handler: handler, ReadHeaderTimeout: testkit.Patience}}
	t.Cleanup(server.Close)
	return server
}

// installCustomer puts Debian 13 into /srv/root. It reaches only the vendor's pages, and trusts their certificate.
func (v *vendor) installCustomer(t *testing.T) {
	t.Helper()
	debian := harness.SharedDebian(t, "trixie", "--include=curl,ca-certificates")
	v.customer.Mounts = "mkdir -p /srv/root\n" + harness.Overlay(t, "/srv/root", debian)
	v.customer.Run(t, certifyHost("example.github.io"))
	v.customer.Run(t, trustHost("/srv/root", "example.github.io")+"\nrm -f /srv/root/etc/apt/sources.list /srv/root/etc/apt/sources.list.d/*")
	v.withDNF = newRPMCustomer(t, v.customer, "trixie", "dnf", "example.github.io")
}

// certifyHost returns the command that writes pages.key and pages.crt for a web server.
func certifyHost(host string) string {
	return "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=pages -addext subjectAltName=DNS:" + host + " -keyout pages.key -out pages.crt"
}

// trustHost returns commands that make the system in root resolve host to loopback and
// trust the certificate of [certifyHost].
func trustHost(root, host string) string {
	return fmt.Sprintf("cat pages.crt >>%s/etc/ssl/certs/ca-certificates.crt\necho '127.0.0.1 %s' >%[1]s/etc/hosts", root, host)
}

// startTLS starts a server with the certificate of [certifyHost].
func startTLS(server *httptest.Server, home string) {
	certificate := testkit.Must(tls.LoadX509KeyPair(filepath.Join(home, "pages.crt"), filepath.Join(home, "pages.key")))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.StartTLS()
}

// servePages serves the project's branch gh-pages to the customer.
func (v *vendor) servePages(t *testing.T) {
	t.Helper()
	server := newServerOn(t, v.customer, "127.0.0.1:443", func(w http.ResponseWriter, r *http.Request) {
		name := strings.TrimPrefix(r.URL.Path, "/widget/")
		if strings.HasSuffix(name, "/") {
			name += "index.html"
		}
		content, err := exec.CommandContext(r.Context(), "git", "-C", filepath.Join(v.ci.home, "widget"), "cat-file", "blob", "gh-pages:"+name).Output()
		if err != nil {
			http.NotFound(w, r)
			return
		}
		_, _ = w.Write(content)
	})
	startTLS(server, v.ci.home)
}

func (v *vendor) follow(t *testing.T, section string) string {
	t.Helper()
	_, printed := v.server.Guide.Follow(t, section, func(*harness.Machine, string) {})
	t.Logf("%s:\n%s", section, printed)
	return printed
}

const publisherSecret = "release/PUBLISHER_SECRET"

func (v *vendor) storeSecret(t *testing.T) {
	t.Helper()
	v.ci.secrets[publisherSecret] = strings.TrimSpace(v.server.Run(t, "cat secret.txt\nrm secret.txt"))
}

func (v *vendor) writeProgram(t *testing.T, version string) {
	t.Helper()
	v.laptop.Run(t, `printf '#!/bin/sh\necho widget %s\n' `+version+" >widget/widget.sh")
}

func (v *vendor) tag(t *testing.T, tag string) {
	t.Helper()
	v.writeProgram(t, strings.TrimPrefix(tag, "v"))
	v.laptop.Run(t, "cd widget\ngit add .\ngit commit -q --allow-empty -m Next\ngit tag --sign -m Next "+tag)
}

func (v *vendor) wantWorkflowToSucceed(t *testing.T, tag string) string {
	t.Helper()
	printed, err := v.ci.runWorkflow(t, tag, "")
	t.Logf("the workflow for %s:\n%s", tag, printed)
	if err != nil {
		t.Fatalf("the workflow has failed: %v\n%s", err, v.server.Guide.LogTails())
	}
	return printed
}

// release takes a version from its tag to the customer, and returns what the workflow printed.
func (v *vendor) release(t *testing.T, version string) string {
	t.Helper()
	v.tag(t, "v"+version)
	printed := v.wantWorkflowToSucceed(t, "v"+version)
	v.wantAfterUpgrade(t, version)
	return printed
}

// asCustomer runs a script as root, for a user who presses Enter whenever apt asks.
func (v *vendor) asCustomer(t *testing.T, script string) string {
	t.Helper()
	return v.customer.Run(t, "yes '' | chroot /srv/root sh -ec "+words.ShellQuote(script))
}

func (v *vendor) wantAfterUpgrade(t *testing.T, version string) {
	t.Helper()
	printed := v.asCustomer(t, "apt-get update --error-on=any\napt-get --yes upgrade </dev/null")
	if got := v.asCustomer(t, "widget"); got != "widget "+version+"\n" {
		t.Fatalf("the customer has %q, want version %s\n%s", got, version, printed)
	}
}
