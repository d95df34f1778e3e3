//go:build long

package backend_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/pacman"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/lockfile/lockfiletest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// The functions of three PKGBUILDs, as Arch writes them. The first two leave paths of the dependencies in their programs.
const (
	cargoFunctions = `prepare() {
  cd hello
  cargo fetch --locked --target "$(rustc -vV | sed -n 's/host: //p')"
  CARGO_HOME="$srcdir/cargo-home" cargo fetch --locked
}
build() {
  cd hello
  export RUSTFLAGS=-g
  cargo build --frozen --release
  export CARGO_HOME="$srcdir/cargo-home"
  env cargo build --frozen --release --target-dir other
  target/release/hello | grep -F /build/.cargo/registry/src/
  other/release/hello | grep -F "$srcdir/cargo-home/registry/src/"
}
package() {
  install -Dm755 hello/target/release/hello "$pkgdir/usr/bin/hello"
  install -Dm755 hello/other/release/hello "$pkgdir/usr/bin/other"
}
`
	goFunctions = `prepare() {
  cd hello/server
  export GOPATH="$srcdir"
  go mod download
  go mod verify
}
build() {
  cd hello/server
  export GOFLAGS="-mod=readonly -modcacherw"
  go build -o hello
}
package() {
  install -Dm755 hello/server/hello "$pkgdir/usr/bin/hello"
}
`
	npmFunctions = `build() {
  cd hello
  npm ci --cache "$srcdir/npm-cache"
  npm ci
  export npm_config_cache="$srcdir/npm_cache"
  npm ci
}
package() {
  mkdir -p "$pkgdir/usr/lib"
  cp -R hello/node_modules "$pkgdir/usr/lib"
  test -e "$pkgdir/usr/lib/node_modules/p0/index.js"
}
`
)

// buildingOnline is a packager's build. Its variables lead each tool to a registry on loopback. A cargo before 1.70
// reads the index from a Git repository.
const buildingOnline = `set -e
unset LC_ALL TZ
git init -q /tmp/index
cp -R /packaging/index/. /tmp/index
git -C /tmp/index add .
git -C /tmp/index -c user.name=A -c user.email=a@example.org commit -q -m Begin
git config --file /tmp/gitconfig url.file:///tmp/index.insteadOf https://github.com/rust-lang/crates.io-index
export GIT_CONFIG_GLOBAL=/tmp/gitconfig CARGO_NET_GIT_FETCH_WITH_CLI=true CARGO_HTTP_CAINFO=/packaging/registry.pem
export GOSUMDB=off npm_config_audit=false npm_config_update_notifier=false
cd /startdir
cp -R /packaging/. .
cat /etc/makepkg.conf - >/tmp/makepkg.conf <<END
OPTIONS=(!strip) BUILDDIR=/build PKGDEST=/pkgdest PKGEXT=.pkg.tar.zst PACKAGER="A Person <person@example.org>"
END
makepkg --config /tmp/makepkg.conf
makepkg --config /tmp/makepkg.conf --printsrcinfo >/pkgdest/.SRCINFO
`

// onlineDistribution is a distribution with cargo, go and npm, whose packagers reach registries.
type onlineDistribution struct {
	distribution

	root        *roots.Root
	registry    *lockfiletest.Registry
	goProxy     string
	index       map[string]string // the files of the index of crates
	beside      map[string]string // further files beside a PKGBUILD
	env         map[string]string
	certificate string
}

func newOnlineDistribution(t *testing.T, goProxy string) *onlineDistribution {
	t.Helper()
	sandboxtest.RequireEnvironments(t)
	d := &onlineDistribution{registry: lockfiletest.New(t), goProxy: goProxy}
	d.Repository = pacmantest.New(t, sandboxtest.Dir(t))
	installed := d.SystemWith("cargo", "rustc", "gcc", "libc6-dev", "nodejs")
	tools := append(d.Directory(goEnv(t, "GOROOT"), "usr/lib/go"), pacmantest.Link("usr/bin/go", "../lib/go/bin/go"), pacmantest.Link("usr/bin/cc", "gcc"))
	// Debian's npm requires the modules beside it, and an npm that has updated itself has other files than its package.
	nodeModules := filepath.Join(testkit.Must(filepath.EvalSymlinks("/usr/bin/npm")), "../../..")
	tools = append(tools, d.Directory(nodeModules, "usr/share/nodejs")...)
	tools = append(tools, pacmantest.Link("usr/local/bin/npm", "../../share/nodejs/npm/bin/npm-cli.js"))
	d.List(d.Pack("go", "1-1", "x86_64", tools...))
	installed = append(installed, packaging.InstalledPackage{Name: "go", Version: "1-1", Architecture: "x86_64"})
	mirror := httptest.NewServer(http.FileServer(http.Dir(d.Dir)))
	t.Cleanup(mirror.Close)
	d.Archive.URLs = []string{mirror.URL}
	d.pacman = archive.Config{Archives: []policy.Archive{d.Archive}, Keyring: d.KeyringFile(), Cache: sandboxtest.Dir(t)}
	list, err := testkit.Must(pacman.Open(t.Context(), d.pacman)).Environment(t.Context(), "x86_64", installed, time.Now())
	testkit.Check(t, err)
	d.box = newFixture(t).box
	d.store, err = roots.Open(t.Context(), roots.Config{Dir: sandboxtest.Dir(t), Sandbox: d.box})
	testkit.Check(t, err)
	var log bytes.Buffer
	d.root, err = d.store.Root(t.Context(), roots.Wanted{List: testkit.Must(list.Encode()), Archives: d.pacman.Archives}, &log)
	if err != nil {
		t.Fatalf("%v\n%s", err, log.String())
	}
	t.Cleanup(d.root.Release)
	d.serveRegistries(t)
	return d
}

// serveRegistries starts a server that is every registry. It is also the proxy through which cargo reaches the
// index, which must have its public name, because cargo names a directory after it.
func (d *onlineDistribution) serveRegistries(t *testing.T) {
	t.Helper()
	key := testkit.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"index.crates.io"}, NotAfter: time.Now().Add(24 * time.Hour)}
	template.Subject.CommonName = "registry"
	der := testkit.Must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	d.certificate = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	index := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, d.index[r.URL.Path[1:]]) }))
	index.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	index.StartTLS()
	t.Cleanup(index.Close)
	modules := http.StripPrefix("/go", http.FileServer(http.Dir(strings.TrimPrefix(d.goProxy, "file://"))))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodConnect:
			tunnel(t, w, index.Listener.Addr().String())
		case strings.HasPrefix(r.URL.Path, "/go/"):
			modules.ServeHTTP(w, r)
		default:
			fmt.Fprint(w, d.registry.Get(r.URL.Path), d.registry.Get("/npm"+r.URL.Path))
		}
	}))
	t.Cleanup(server.Close)
	d.index = map[string]string{"config.json": `{"dl": "` + server.URL + `/crates"}`}
	d.env = map[string]string{
		"https_proxy": server.URL, "no_proxy": "127.0.0.1", "GOPROXY": server.URL + "/go", "npm_config_registry": server.URL,
		"SOURCE_DATE_EPOCH": "1700000000", "LANG": "C.UTF-8", "PATH": "/usr/local/sbin:/usr/local/bin:/usr/bin",
	}
}

func tunnel(t *testing.T, w http.ResponseWriter, address string) {
	t.Helper()
	server := testkit.Must(new(net.Dialer).DialContext(t.Context(), "tcp", address))
	defer server.Close()
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		t.Error(err)
		return
	}
	defer client.Close()
	fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
	go func() { _, _ = io.Copy(server, client) }() // either side may hang up
	_, _ = io.Copy(client, server)
}

// packageOnline writes a PKGBUILD for a source, builds it with a network, and returns its directory. That has
// the tree as hello.tar.xz.
func (d *onlineDistribution) packageOnline(t *testing.T, source, functions string, tree map[string]string) string {
	t.Helper()
	dir := sandboxtest.Dir(t)
	files := map[string]string{"registry.pem": d.certificate}
	maps.Copy(files, d.beside)
	for name, content := range d.index {
		files["index/"+name] = content
	}
	for name, content := range tree {
		files["hello/"+name] = content
	}
	files["PKGBUILD"] = "pkgname=hello\npkgver=1.2\npkgrel=1\narch=(x86_64)\nsource=(" + source + ")\nsha256sums=(SKIP)\n" + functions
	testkit.Check(t, os.CopyFS(dir, lockfiletest.Tree(files)))
	testkit.Check(t, exec.CommandContext(t.Context(), "tar", "-C", dir, "-caf", dir+"/hello.tar.xz", "--remove-files", "hello").Run())
	slot := testkit.Must(d.box.Acquire(t.Context()))
	defer slot.Close()
	var mounts []sandbox.Mount
	for _, name := range []string{"pkgdest", "build", "startdir"} {
		mounts = append(mounts, sandbox.Mount{Host: testkit.Must(slot.Dir(name, sandbox.BuildWrites)), Inside: "/" + name, Writable: true})
	}
	var log bytes.Buffer
	result, err := slot.Run(t.Context(), sandbox.Spec{
		Command: []string{"/bin/sh", "-c", buildingOnline}, Root: d.root.Dir, Env: d.env, Network: true, Log: &log,
		Mounts:  append(mounts, sandbox.Mount{Host: dir, Inside: "/packaging"}),
		Account: sandbox.Account{Name: "builduser", Home: "/build", Shell: "/bin/bash"},
	})
	if err != nil || !result.OK() {
		t.Fatalf("%v, %+v\n%s", err, result, log.String())
	}
	testkit.Check(t, os.CopyFS(dir, os.DirFS(mounts[0].Host)))
	return dir
}

// wantRebuilt has the package in dir rebuilt without a network, and compares the two.
func (d *onlineDistribution) wantRebuilt(t *testing.T, dir string) {
	t.Helper()
	plans, err := testkit.Must(pacman.Open(t.Context(), d.pacman)).Plan(t.Context(), archive.Target{Directory: dir})
	testkit.Check(t, err)
	plan := plans[0]
	uploads := backend.Fetcher{Open: func(_ context.Context, s attest.Source) (io.ReadCloser, error) {
		for _, f := range plan.Files {
			if f.SHA256 == s.SHA256 {
				return os.Open(f.Path)
			}
		}
		return nil, fs.ErrNotExist
	}}
	b := backend.Archlinux(backend.GitConfig{Fetcher: uploads, Mirrors: d.registry.Mirrors, Go: backend.GoDownloads{Proxy: d.goProxy}})
	job := backend.Job{Source: plan.Source, Version: plan.Version, Architecture: plan.Architecture, Recipe: plan.Recipe, Archives: d.pacman.Archives}
	slot := testkit.Must(d.box.Acquire(t.Context()))
	defer slot.Close()
	var log bytes.Buffer
	report := backend.Run(t.Context(), b, job, slot, backend.Options{Log: &log, Roots: d.store})
	if report.Outcome != attest.Built {
		t.Fatalf("%s: %v\n%s", report.Outcome, report.Err, log.String())
	}
	if report.Artifacts[0].SHA256 != plan.Published[0].SHA256 {
		t.Errorf("%s differs from the package that was built with a network\n%s", filepath.Base(plan.Published[0].Path), log.String())
	}
}

func TestLongPKGBUILDsThatDownloadGiveTheSameBytesWithoutANetwork(t *testing.T) {
	goFiles, goProxy := lockedGo(t)
	d := newOnlineDistribution(t, goProxy)
	crate := d.registry.Crate("a", "1.0.0")
	d.index["1/a"] = fmt.Sprintf(`{"name":"a","vers":"1.0.0","deps":[],"features":{},"yanked":false,"cksum":"%v"}`+"\n",
		attest.SHA256([]byte(d.registry.Get("/crates/a/1.0.0/download"))))
	cargoFiles := map[string]string{
		"Cargo.toml":  "[package]\nname = 'hello'\nversion = '1.2.0'\nedition = '2021'\n[dependencies]\na = '1'",
		"Cargo.lock":  "version = 3\n" + crate + "[[package]]\nname = 'hello'\nversion = '1.2.0'\ndependencies = ['a']\n",
		"src/main.rs": `fn main() { println!("{}", a::file()) }`,
	}
	for _, test := range []struct {
		name, source, functions string
		tree                    map[string]string
	}{
		{"cargo", "hello.tar.xz", cargoFunctions, cargoFiles},
		{"go", "hello::git+" + gitsourcetest.New(t, goFiles).Serve(), goFunctions, goFiles},
		{"npm", "hello.tar.xz", npmFunctions, lockedNPM(d.registry, 2)},
	} {
		t.Run(test.name, func(t *testing.T) {
			tree := maps.Clone(test.tree)
			tree["tests/Cargo.lock"] = "not a lock file"
			d.wantRebuilt(t, d.packageOnline(t, test.source, test.functions, tree))
		})
	}
}
