// Package lockfiletest serves packages on loopback, in the layouts of the public registries.
package lockfiletest

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Password is required by a [Registry], and is part of its mirrors' URLs.
const Password = "not-for-logs"

// Files are contents by path.
type Files = map[string]string

// Tree returns the files as a file system.
func Tree(files Files) fstest.MapFS {
	tree := fstest.MapFS{}
	for name, content := range files {
		tree[name] = &fstest.MapFile{Data: []byte(content), Mode: 0o644}
	}
	return tree
}

// Registry is a test mirror for Python, npm and Cargo. Mirrors has its URLs, and Requests
// counts the requests that it has received.
type Registry struct {
	Mirrors  lockfile.Mirrors
	Requests atomic.Int64

	t     testing.TB
	files sync.Map
}

// New starts an empty registry, which ends with the test.
func New(t testing.TB) *Registry {
	r := &Registry{t: t}
	server := httptest.NewServer(http.HandlerFunc(r.serve))
	t.Cleanup(server.Close)
	url := strings.Replace(server.URL, "//", "//user:"+Password+"@", 1)
	r.Mirrors = lockfile.Mirrors{Python: url + "/simple/", NPM: url + "/npm", Cargo: "sparse+" + url + "/index/"}
	r.Put("/index/config.json", `{"dl": "`+server.URL+`/crates"}`)
	return r
}

func (r *Registry) serve(w http.ResponseWriter, request *http.Request) {
	r.Requests.Add(1)
	switch _, password, _ := request.BasicAuth(); {
	case password != Password:
		w.WriteHeader(http.StatusUnauthorized)
	case strings.HasPrefix(request.URL.Path, "/simple/"): // as mirrors with several indexes do
		http.Redirect(w, request, "/python"+request.URL.Path, http.StatusFound)
	case r.Get(request.URL.Path) == "":
		w.WriteHeader(http.StatusNotFound)
	default:
		fmt.Fprint(w, r.Get(request.URL.Path))
	}
}

// Put serves content at a path. Empty content removes it.
func (r *Registry) Put(path, content string) { r.files.Store(path, content) }

// Get returns what is served at a path.
func (r *Registry) Get(path string) string {
	value, _ := r.files.Load(path)
	content, _ := value.(string)
	return content
}

// NPM publishes a package whose program prints name and version, and returns the package's
// integrity value for package-lock.json. members is JSON text that is inserted into
// package.json; each member in it must end with a comma.
func (r *Registry) NPM(name, version, members string) string {
	packed := r.tarball(Files{
		"package/package.json": fmt.Sprintf(`{%s "name": %q, "version": %q, "bin": "index.js"}`, members, name, version),
		"package/index.js":     fmt.Sprintf("#!/usr/bin/env node\nconsole.log('%s %s')", name, version),
	})
	r.Put("/npm/"+name+"/-/"+path.Base(name)+"-"+version+".tgz", packed)
	sum := sha512.Sum512([]byte(packed))
	return "sha512-" + base64.StdEncoding.EncodeToString(sum[:])
}

// Crate publishes a library and returns its entry for Cargo.lock. The library has a
// constant VERSION, and a function file() that returns the path at which its source was
// compiled.
func (r *Registry) Crate(name, version string) string {
	identity := fmt.Sprintf("name = %q\nversion = %q\n", name, version)
	packed := r.tarball(Files{
		name + "-" + version + "/Cargo.toml": "[package]\n" + identity,
		name + "-" + version + "/src/lib.rs": fmt.Sprintf("pub const VERSION: &str = %q;\npub fn file() -> &'static str { file!() }", version),
	})
	r.Put("/crates/"+name+"/"+version+"/download", packed)
	return fmt.Sprintf("[[package]]\n%ssource = \"registry+https://github.com/rust-lang/crates.io-index\"\nchecksum = \"%x\"\n", identity, sha256.Sum256([]byte(packed)))
}

// Wheel publishes version 1.0 of a module that prints its name and the platform, and returns its SHA-256.
func (r *Registry) Wheel(name, platform string) string {
	var packed bytes.Buffer
	z := zip.NewWriter(&packed)
	info := name + "-1.0.dist-info/"
	testkit.Check(r.t, z.AddFS(Tree(Files{
		name + ".py":      fmt.Sprintf("print('%s %s')", name, platform),
		info + "METADATA": "Metadata-Version: 2.1\nName: " + name + "\nVersion: 1.0\n",
		info + "WHEEL":    "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-" + platform + "\n",
		info + "RECORD":   "",
	})), z.Close())
	return r.PythonFile(name, name+"-1.0-py3-none-"+platform+".whl", packed.String())
}

// PythonFile adds a file to the page of a project, and returns its SHA-256.
func (r *Registry) PythonFile(project, filename, content string) string {
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
	file := path.Join("packages", sum[:2], sum[2:4], sum[4:], filename)
	r.Put("/python/"+file, content)
	page := "/python/simple/" + project + "/"
	r.Put(page, r.Get(page)+fmt.Sprintf(`<a href="../../%s#sha256=%s" data-requires-python="&gt;=3.8">%s</a><br>`, file, sum, filename))
	return sum
}

func (r *Registry) tarball(files Files) string {
	var packed bytes.Buffer
	z := testkit.Must(gzip.NewWriterLevel(&packed, gzip.NoCompression))
	archive := tar.NewWriter(z)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		testkit.Check(r.t, archive.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(files[name]))}))
		fmt.Fprint(archive, files[name])
	}
	testkit.Check(r.t, archive.Close(), z.Close())
	return packed.String()
}
