package image

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"

	"github.com/go-json-experiment/json"
	"oras.land/oras-go/v2/registry"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/credentials"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/httpclient"
)

// repository downloads the parts of one container image from its registry, and is not safe
// for concurrent use. The fetch client limits and retries the downloads. Its transport is
// the repository itself, which sends each request through auth.
type repository struct {
	url    string
	fetch  fetch.Client
	auth   *auth.Client
	denied bool // the last response was 401 or 403
}

// connect returns the repository of ref, without sending a request. It uses plain HTTP only
// for a registry on this machine.
func (c Client) connect(ref Reference) (*repository, error) {
	credential, err := c.credential(ref)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCredentials, err)
	}
	base := url.URL{Scheme: "https", Host: registry.Reference{Registry: ref.Registry}.Host(), Path: "/v2/" + ref.Repository}
	local := httpclient.IsLoopback(&base)
	if local {
		base.Scheme = "http"
	}
	r := &repository{url: base.String(), auth: &auth.Client{
		Client:     &http.Client{Transport: httpsOnly{cmp.Or(c.Transport, http.DefaultTransport), local}},
		Header:     http.Header{"User-Agent": {"reprosign"}, "Accept": {strings.Join(manifestTypes, ", ") + ", */*"}},
		Credential: auth.StaticCredential(base.Host, credential),
		Cache:      auth.NewCache(),
	}}
	r.fetch = fetch.Client{HTTP: &http.Client{Transport: r}, Waiting: func(reason string) { fmt.Fprintln(c.Log, reason) }}
	return r, nil
}

// RoundTrip implements [http.RoundTripper]. It gets a token if the registry requires one,
// and follows redirects. It removes the URL that net/http adds to errors, because a
// redirect's URL may be signed.
func (r *repository) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.auth.Do(request)
	// Turn failures of authentication into empty responses. The fetch client then acts on
	// their status, and the token server's body stays out of messages.
	if tokenErr, ok := errors.AsType[*errcode.ErrorResponse](err); ok {
		response = &http.Response{StatusCode: tokenErr.StatusCode, Body: http.NoBody}
		err = nil
	} else if errors.Is(err, auth.ErrBasicCredentialNotFound) {
		response = &http.Response{StatusCode: http.StatusUnauthorized, Body: http.NoBody}
		err = nil
	}
	r.denied = err == nil && (response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden)
	return response, httpclient.WithoutURL(err)
}

// httpsOnly refuses plain HTTP, even after a redirect and for tokens, unless both the registry
// and the request's host are this machine.
type httpsOnly struct {
	next          http.RoundTripper
	localRegistry bool
}

// RoundTrip implements [http.RoundTripper].
func (h httpsOnly) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Scheme != "https" && (!h.localRegistry || !httpclient.IsLoopback(request.URL)) {
		if request.Body != nil {
			_ = request.Body.Close()
		}
		return nil, fmt.Errorf("the registry refers to %q without https", request.URL.Host)
	}
	return h.next.RoundTrip(request)
}

// read downloads a small document from "manifests" or "blobs".
func (r *repository) read(ctx context.Context, kind string, want attest.Digest) (data []byte, err error) {
	err = r.get(ctx, kind, want, maxDocument, func(body io.Reader) (err error) {
		data, err = io.ReadAll(body)
		if err == nil && attest.SHA256(data) != want {
			return fmt.Errorf("%w: its SHA-256 is %v", fetch.ErrMismatch, attest.SHA256(data))
		}
		return err
	})
	return data, err
}

// save downloads a layer to the start of a file.
func (r *repository) save(ctx context.Context, layer descriptor, to io.WriterAt) error {
	want := buildenv.File{SHA256: layer.Digest.sha256, Size: layer.Size}
	return r.get(ctx, "blobs", want.SHA256, want.Size, func(body io.Reader) error {
		_, err := io.Copy(io.NewOffsetWriter(to, 0), fetch.Verified(body, want))
		return err
	})
}

// get downloads the manifest or blob d, and passes at most limit bytes to use, which must
// verify them. It wraps failures in a [DownloadError], except for local file errors and
// cancellation.
func (r *repository) get(ctx context.Context, kind string, d attest.Digest, limit int64, use func(io.Reader) error) error {
	from := r.url + "/" + kind + "/sha256:" + d.String()
	err := r.fetch.Get(ctx, []string{from}, limit, func(_ string, body io.Reader) error { return use(body) })
	_, isFileError := errors.AsType[*os.PathError](err)
	switch {
	case err == nil, isFileError, ctx.Err() != nil:
		return err
	case r.denied: // registries do not reveal whether a private image exists
		return &DownloadError{"the registry has no such image, or requires credentials for it", err}
	case errors.Is(err, fetch.ErrNotFound):
		return &DownloadError{"the registry has no such image", err}
	case errors.Is(err, fetch.ErrMismatch):
		return &DownloadError{"the registry sends data that does not match the digest", err}
	}
	return &DownloadError{"the registry is unavailable", err}
}

// credential returns the most specific entry in c.Credentials for ref, or the empty
// credential. It never runs the credential helpers that the file may name. Its errors quote
// no secret.
func (c Client) credential(ref Reference) (auth.Credential, error) {
	if c.Credentials == nil {
		return auth.EmptyCredential, nil
	}
	data, err := c.Credentials()
	if err != nil {
		return auth.EmptyCredential, err
	}
	var file struct {
		Auths map[string]struct {
			Auth          string `json:"auth"`
			IdentityToken string `json:"identitytoken"`
		} `json:"auths"`
	}
	if json.Unmarshal(data, &file) != nil || file.Auths == nil {
		return auth.EmptyCredential, errors.New(`expected JSON with the member "auths", as skopeo login --authfile writes it`)
	}
	// Try REGISTRY/A/B, REGISTRY/A and REGISTRY, and then the URL forms that docker login
	// writes.
	var keys []string
	for name := ref.Registry + "/" + ref.Repository; name != "."; name = path.Dir(name) {
		keys = append(keys, name)
	}
	for _, key := range append(keys, "https://"+ref.Registry, credentials.ServerAddressFromRegistry(ref.Registry)) {
		entry, found := file.Auths[key]
		if !found {
			continue
		}
		decoded, err := base64.StdEncoding.DecodeString(entry.Auth)
		user, password, ok := strings.Cut(string(decoded), ":")
		// An entry needs a user and a password, unless it has an identity token.
		if err != nil || !ok && entry.IdentityToken == "" {
			return auth.EmptyCredential, fmt.Errorf(`entry %s: expected USER:PASSWORD in base64 as "auth"; credential helpers are not supported`, key)
		}
		return auth.Credential{Username: user, Password: password, RefreshToken: entry.IdentityToken}, nil
	}
	return auth.EmptyCredential, nil
}
