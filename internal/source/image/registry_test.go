package image_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprosign/reprosign/internal/source/image"
	"github.com/reprosign/reprosign/internal/source/image/imagetest"
)

func wantDownloadError(t *testing.T, err error, cause string) {
	t.Helper()
	if _, ok := errors.AsType[*image.DownloadError](err); !ok || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "secret") {
		t.Errorf("got %v, expected a failed download with %q and no secret", err, cause)
	}
}

func TestEveryPartIsCheckedAgainstItsDigest(t *testing.T) {
	t.Parallel()
	for _, part := range []string{"index", "manifest", "config", "layer"} {
		r := imagetest.NewRegistry(t)
		m := r.Manifest(runtime.GOARCH, nil, imagetest.Layer(t, file("a", "good")))
		config, _ := m["config"].(object)
		layers, _ := m["layers"].([]object)
		manifest := r.Put(imagetest.ManifestType, m)
		parts := map[string]object{"index": index(r, manifest), "manifest": manifest, "config": config, "layer": layers[0]}
		r.Replace(parts[part], imagetest.Layer(t, file("a", "evil")))
		dir, _, err := unpack(t, newClient(), r.Reference(parts["index"]))
		wantDownloadError(t, err, "data that does not match the digest")
		if written := list(t, dir); written != nil {
			t.Errorf("with a wrong %s, wrote %q", part, written)
		}
	}
}

// network answers the requests for all hosts in memory, without a socket.
type network http.HandlerFunc

func (n network) RoundTrip(request *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Code = 0
	n(w, request)
	if w.Code == 0 {
		return nil, errors.New("connection refused")
	}
	response := w.Result()
	response.Request = request
	return response, nil
}

var remote = "registry.example.org/team/builder:1@sha256:" + strings.Repeat("1", 64)

func status(code int, header, value string) network {
	return func(w http.ResponseWriter, request *http.Request) {
		if request.URL.Host == "registry.example.org" {
			w.Header().Set(header, value)
			http.Error(w, "secret", code)
		}
	}
}

func TestFaultsOfARegistryAreNamed(t *testing.T) {
	t.Parallel()
	const challenge = "WWW-Authenticate"
	for name, test := range map[string]struct {
		network network
		cause   string
	}{
		"down":          {func(http.ResponseWriter, *http.Request) {}, "unavailable"},
		"busy":          {status(http.StatusTooManyRequests, "Retry-After", "30"), "unavailable"},
		"unknown image": {status(http.StatusNotFound, "Server", ""), "no such image: https://registry.example.org/v2/team/builder/manifests/sha256:111"},
		"password":      {status(http.StatusUnauthorized, challenge, `Basic realm="a"`), "requires credentials"},
		"no token":      {status(http.StatusUnauthorized, challenge, `Bearer realm="https://registry.example.org/token"`), "requires credentials"},
		"storage down":  {status(http.StatusFound, "Location", "https://storage.example.org/?signature=secret"), "connection refused"},
		"plain HTTP":    {status(http.StatusFound, "Location", "http://storage.example.org/"), "without https"},
		"this machine":  {status(http.StatusFound, "Location", "http://localhost/"), "without https"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // retries take no time
				c := newClient()
				c.Transport = test.network
				_, _, err := unpack(t, c, remote)
				wantDownloadError(t, err, test.cause)
			})
		})
	}
}

func TestOnlyTheCredentialsForAnImageAreSent(t *testing.T) {
	t.Parallel()
	login := func(key, user string) string {
		return fmt.Sprintf(`%q:{"auth":%q}`, key, base64.StdEncoding.EncodeToString([]byte(user+":secret")))
	}
	for entries, want := range map[string]string{
		login("registry.example.org", "host"):                                                    "host",
		login("https://registry.example.org", "url"):                                             "url",
		login("registry.example.org", "host") + "," + login("registry.example.org/team", "team"): "team",
		login("example.org", "other") + "," + login("registry.example.org/tea", "other"):         "",
	} {
		var user string
		c := newClient()
		c.Credentials = func() ([]byte, error) { return []byte(`{"auths":{` + entries + `}}`), nil }
		c.Transport = network(func(w http.ResponseWriter, request *http.Request) {
			user, _, _ = request.BasicAuth()
			status(http.StatusUnauthorized, "WWW-Authenticate", `Basic realm="a"`)(w, request)
		})
		_, _, err := unpack(t, c, remote)
		wantDownloadError(t, err, "requires credentials")
		if user != want {
			t.Errorf("%s: logged in as %q", entries, user)
		}
	}
	for _, content := range []string{"user:secret", `{"auths":{"registry.example.org":{"auth":"secret"}}}`, `{"auths":{"registry.example.org":{}}}`} {
		c := newClient()
		c.Transport = network(func(http.ResponseWriter, *http.Request) { t.Error("a request was made") })
		c.Credentials = func() ([]byte, error) { return []byte(content), nil }
		if _, _, err := unpack(t, c, remote); !errors.Is(err, image.ErrCredentials) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", content, err)
		}
	}
}

func TestOnlyTheOfficialImagesOfDockerHubGetAPrefix(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"docker.io/debian:13":         "library/debian",
		"index.docker.io/debian":      "library/debian",
		"docker.io/library/debian":    "library/debian",
		"docker.io/team/builder":      "team/builder",
		"registry.example.org/debian": "debian",
	} {
		if ref, err := image.ParseReference(name + "@sha256:" + strings.Repeat("ab", 32)); err != nil || ref.Repository != want {
			t.Errorf("%s: got %+v, %v", name, ref, err)
		}
	}
}
