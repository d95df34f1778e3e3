package gomodules

import (
	"archive/zip"
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/module"
	"golang.org/x/mod/sumdb"
	"golang.org/x/mod/sumdb/dirhash"
	"golang.org/x/mod/sumdb/note"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

var (
	toolchainZip  = File{Module: module.Version{Path: "golang.org/toolchain", Version: "v0.0.1-go1.23.4.linux-" + runtime.GOARCH}, Zip: true}
	dependencyZip = File{Module: module.Version{Path: "example.org/A", Version: "v1.0.0"}, Zip: true}
	dependencyMod = File{Module: dependencyZip.Module}
)

// proxy serves a toolchain, a dependency of its module, and a checksum database.
type proxy struct {
	Downloader

	server *httptest.Server
	dir    string
	module *Module
}

func newProxy(t *testing.T) *proxy {
	t.Helper()
	p := &proxy{dir: t.TempDir()}
	toolchainSum := p.put(t, toolchainZip, files{"bin/go": "go", "pkg/tool/x/link": "link", "src/_go.mod": "module std"})
	goSum := fmt.Sprintf("example.org/A v1.0.0 %s\nexample.org/A v1.0.0/go.mod %s\n",
		p.put(t, dependencyZip, files{"a.go": "package a"}), p.put(t, dependencyMod, files{"go.mod": "module example.org/A"}))
	var err error
	p.module, err = ReadRequirements(treeOf(files{"go.mod": goMod + "require example.org/A v1.0.0", "go.sum": goSum}), Options{})
	testkit.Check(t, err)
	signer, verifier, err := note.GenerateKey(rand.Reader, "sum.invalid")
	testkit.Check(t, err)
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir(p.dir)))
	mux.HandleFunc("/sumdb/sum.invalid/supported", func(http.ResponseWriter, *http.Request) {})
	mux.Handle("/sumdb/sum.invalid/", http.StripPrefix("/sumdb/sum.invalid", sumdb.NewServer(sumdb.NewTestServer(signer, func(path, version string) ([]byte, error) {
		if version != toolchainZip.Module.Version {
			return nil, os.ErrNotExist
		}
		return fmt.Appendf(nil, "%s %s %s\n", path, version, toolchainSum), nil
	}))))
	p.server = httptest.NewServer(mux)
	t.Cleanup(p.server.Close)
	p.Downloader = Downloader{Proxy: "file://" + t.TempDir() + "," + p.server.URL + "/,direct", SumDB: verifier, Dir: filepath.Join(t.TempDir(), "go")}
	return p
}

// put publishes a file, and returns its sum.
func (p *proxy) put(t *testing.T, f File, content files) string {
	t.Helper()
	data, prefix := []byte(content["go.mod"]), ""
	if f.Zip {
		var b bytes.Buffer
		z := zip.NewWriter(&b)
		prefix = f.Module.String() + "/"
		for name, text := range content {
			w, err := z.Create(prefix + name)
			testkit.Check(t, err)
			_, err = io.WriteString(w, text)
			testkit.Check(t, err)
		}
		testkit.Check(t, z.Close())
		data = b.Bytes()
	}
	path := filepath.Join(p.dir, f.Name())
	testkit.Check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	testkit.Check(t, os.WriteFile(path, data, 0o644))
	var names []string
	for _, name := range slices.Sorted(maps.Keys(content)) {
		names = append(names, prefix+name)
	}
	sum, err := dirhash.Hash1(names, func(name string) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(content[strings.TrimPrefix(name, prefix)])), nil
	})
	testkit.Check(t, err)
	return sum
}

func (p *proxy) download(t *testing.T) (dir string, err error) {
	t.Helper()
	dir = t.TempDir()
	_, err = p.Download(t.Context(), p.module, "go1.23.4", filepath.Join(dir, "root"), filepath.Join(dir, "proxy"))
	return dir, err
}

func TestSecondBuildDownloadsNothing(t *testing.T) {
	p := newProxy(t)
	_, err := p.download(t)
	testkit.Check(t, err)
	p.server.Close()
	dir, err := p.download(t)
	testkit.Check(t, err)
	for name, executable := range map[string]bool{
		"root/bin/go": true, "root/pkg/tool/x/link": true, "root/src/go.mod": false,
		"proxy/" + dependencyZip.Name(): false, "proxy/" + dependencyMod.Name(): false,
	} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || (info.Mode()&0o100 != 0) != executable {
			t.Errorf("%s: %v, want a file with executable = %v", name, err, executable)
		}
	}
}

func TestDamagedFileInTheCacheIsDownloadedAgain(t *testing.T) {
	p := newProxy(t)
	_, err := p.download(t)
	testkit.Check(t, err)
	f := p.module.dependencies[0]
	for _, kept := range testkit.Must(filepath.Glob(p.Dir + "/*")) {
		testkit.Check(t, os.Truncate(kept, 3))
	}
	dir, err := p.download(t)
	testkit.Check(t, err)
	if got, err := os.ReadFile(filepath.Join(dir, "proxy", f.Name())); string(got) != "module example.org/A" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestProxyIsNotTrusted(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*proxy)
		want   error
		text   string
	}{
		"another toolchain": {func(p *proxy) { p.put(t, toolchainZip, files{"bin/go": "other"}) }, ErrDownload, "it has sum"},
		"another zip file":  {func(p *proxy) { p.put(t, dependencyZip, files{"a.go": "other"}) }, ErrDownload, "it has sum"},
		"another go.mod":    {func(p *proxy) { p.put(t, dependencyMod, files{"go.mod": "other"}) }, ErrDownload, "it has sum"},
		"a path that leaves": {
			func(p *proxy) { p.put(t, toolchainZip, files{"../x": "other"}) }, ErrDownload, "malformed file path",
		},
		"a private module": {func(p *proxy) { testkit.Check(t, os.Remove(filepath.Join(p.dir, dependencyZip.Name()))) }, ErrDownload, "go mod vendor"},
		"another database": {func(p *proxy) { p.SumDB = newProxy(t).SumDB }, ErrDownload, "no verifiable signatures"},
		"no database":      {func(p *proxy) { p.SumDB = "off" }, ErrSettings, "only a checksum database can verify"},
		"no proxy but Git": {func(p *proxy) { p.Proxy = "direct" }, ErrSettings, "module proxy"},
	} {
		p := newProxy(t)
		c.change(p)
		if _, err := p.download(t); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: got %v, want %v with %q", name, err, c.want, c.text)
		}
	}
}

func TestPublisherLearnsWhatIsMissing(t *testing.T) {
	for want, c := range map[string]struct {
		change    func(*proxy)
		toolchain string
	}{
		"there is no toolchain go1.99.0": {func(*proxy) {}, "go1.99.0"},
		"does not have example.org/A@v1.0.0: if it is private": {
			func(p *proxy) { testkit.Check(t, os.Remove(filepath.Join(p.dir, dependencyZip.Name()))) }, "go1.23.4",
		},
		"go.sum: line 1: the module proxy's example.org/A@v1.0.0 has a different sum": {func(p *proxy) { p.put(t, dependencyZip, files{"a.go": "other"}) }, "go1.23.4"},
	} {
		p := newProxy(t)
		c.change(p)
		_, err := p.Download(t.Context(), p.module, c.toolchain, filepath.Join(t.TempDir(), "root"), t.TempDir())
		missing, ok := errors.AsType[*MissingError](err)
		if !ok || !strings.Contains(missing.Remedy, want) || strings.Contains(missing.Remedy, "://") {
			t.Errorf("got %v, want a remedy with %q and without a URL", err, want)
		}
	}
}

func TestModulesAboveTheLimitAreRefused(t *testing.T) {
	p := newProxy(t)
	if _, err := p.Downloader.download(t.Context(), p.module, "go1.23.4", filepath.Join(t.TempDir(), "root"), t.TempDir(), 100); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v, want %v", err, ErrTooLarge)
	}
}
