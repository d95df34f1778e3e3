// Package imagetest serves container images on loopback, for tests.
//
// Most tests need only NewRegistry(t).Add(nil, Busybox(t)).
package imagetest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
)

// Object is a JSON object.
type Object = map[string]any

// ManifestType is the media type of what [Registry.Manifest] returns.
const ManifestType = "application/vnd.oci.image.manifest.v1+json"

// Registry behaves like a public registry: it requires a token, issues tokens to everybody,
// and redirects to another server for blobs. It ignores repository names.
type Registry struct {
	// Host is the registry's address, with its port.
	Host string
	// Downloads counts the requests to the server for blobs.
	Downloads atomic.Int64

	t       testing.TB
	content sync.Map // []byte by sha256:HEX
}

// NewRegistry starts a registry that ends with the test.
func NewRegistry(t testing.TB) *Registry {
	t.Helper()
	const token = "anonymous"
	r := &Registry{t: t}
	storage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if request.Header.Get("Authorization") != "" {
			t.Error("the registry's token was sent to another server")
		}
		r.Downloads.Add(1)
		r.send(w, request)
	}))
	t.Cleanup(storage.Close)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		switch {
		case request.URL.Path == "/token":
			fmt.Fprintf(w, `{"token":%q}`, token)
		case request.Header.Get("Authorization") != "Bearer "+token:
			w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="http://%s/token",service="test"`, request.Host))
			w.WriteHeader(http.StatusUnauthorized)
		case strings.Contains(request.URL.Path, "/blobs/"):
			w.Header().Set("Location", storage.URL+"/"+path.Base(request.URL.Path))
			w.WriteHeader(http.StatusTemporaryRedirect)
		default:
			r.send(w, request)
		}
	}))
	t.Cleanup(server.Close)
	r.Host = server.Listener.Addr().String()
	return r
}

func (r *Registry) send(w http.ResponseWriter, request *http.Request) {
	stored, _ := r.content.Load(path.Base(request.URL.Path))
	if data, ok := stored.([]byte); ok {
		_, _ = w.Write(data)
	} else {
		http.NotFound(w, request)
	}
}

// Add stores an image for this machine, and returns its reference. Layers are tar files, plain
// or with gzip or zstd; env are its variables as NAME=VALUE.
func (r *Registry) Add(env []string, layers ...[]byte) string {
	return r.Reference(r.Put(ManifestType, r.Manifest(runtime.GOARCH, env, layers...)))
}

// Manifest stores the configuration and the layers of an image, and returns its manifest.
func (r *Registry) Manifest(architecture string, env []string, layers ...[]byte) Object {
	descriptors := []Object{}
	for _, layer := range layers {
		descriptors = append(descriptors, r.Put("application/vnd.oci.image.layer.v1.tar", layer))
	}
	config := Object{"os": "linux", "architecture": architecture, "config": Object{"Env": env}}
	return Object{"schemaVersion": 2, "config": r.Put("application/vnd.oci.image.config.v1+json", config), "layers": descriptors}
}

// Put stores bytes, or any other value as JSON, and returns the descriptor.
func (r *Registry) Put(mediaType string, content any) Object {
	data, isBytes := content.([]byte)
	if !isBytes {
		var err error
		if data, err = json.Marshal(content, json.Deterministic(true)); err != nil {
			r.t.Fatal(err)
		}
	}
	digest := "sha256:" + attest.SHA256(data).String()
	r.content.Store(digest, data)
	return Object{"mediaType": mediaType, "digest": digest, "size": len(data)}
}

// Replace makes the registry serve data under the digest of descriptor.
func (r *Registry) Replace(descriptor Object, data []byte) {
	r.content.Store(descriptor["digest"], data)
}

// Reference names the image or index of a descriptor.
func (r *Registry) Reference(descriptor Object) string {
	return fmt.Sprintf("%s/tools/builder@%s", r.Host, descriptor["digest"])
}
