// Package image downloads a container image from its registry and unpacks it, without a
// container engine.
//
// Call [Client.Unpack]. The digest in the image's name pins everything else, so the registry is
// not trusted. Neither is the image: it can write only below one directory, and within limits.
package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

var (
	// ErrRefused is wrapped by errors about the image itself. They occur on every machine
	// with the same architecture and [Client.MaxBytes].
	ErrRefused = errors.New("refused")
	// ErrCredentials is wrapped by errors about [Client.Credentials].
	ErrCredentials = errors.New("reading the credentials for registries")
)

// DownloadError is a fault of the registry or the network. A retry may succeed.
type DownloadError struct {
	// Reason is a sentence without details of this machine, such as its proxy.
	Reason string

	err error
}

// Error implements error.
func (e *DownloadError) Error() string { return e.Reason + ": " + e.err.Error() }

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrRefused, fmt.Errorf(format, args...))
}

// Reference names an image.
type Reference struct {
	Registry   string // host, with a port if it has one
	Repository string
	Digest     attest.Digest // of a manifest, or of an index of manifests for several platforms
}

// dockerHub lists the host names of Docker Hub.
var dockerHub = []string{"docker.io", "index.docker.io", "registry-1.docker.io"}

// ParseReference reads REGISTRY/NAME[:TAG]@sha256:DIGEST, and ignores the tag. It returns the
// errors of [policy.CheckImage].
func ParseReference(s string) (Reference, error) {
	if err := policy.CheckImage(s); err != nil {
		return Reference{}, err
	}
	name, hexDigest, _ := strings.Cut(s, "@sha256:")
	registry, name, _ := strings.Cut(name, "/")
	repository, _, _ := strings.Cut(name, ":")
	if slices.Contains(dockerHub, registry) && !strings.Contains(repository, "/") {
		repository = "library/" + repository // where its official images are
	}
	digest, err := attest.ParseDigest(hexDigest)
	return Reference{Registry: registry, Repository: repository, Digest: digest}, err
}

// Client unpacks images. It is safe for concurrent use.
type Client struct {
	// Transport makes the requests. Nil is [http.DefaultTransport].
	Transport http.RoundTripper
	// Credentials returns the content of a file as skopeo login and docker login write it. If it
	// is nil, or has no entry for an image, the download is anonymous.
	Credentials func() ([]byte, error)
	// Architecture is the machine's architecture, as Go names it.
	Architecture string
	// MaxBytes bounds the layers of an image together, before and after decompression.
	MaxBytes int64
	// Log receives a line for each layer and each retry. It must not be nil.
	Log io.Writer
}

// Image describes an unpacked image.
type Image struct {
	// Manifest is the digest of the manifest for the machine's platform.
	Manifest attest.Digest `json:"manifest"`
	// Env are the environment variables that the image sets.
	Env map[string]string `json:"env"`
}

// Unpack downloads the image ref and applies its layers to the empty directory dir. After
// an error the caller must remove dir. Layers are stored temporarily in the parent
// directory of dir.
//
// All files belong to the caller, and everybody may read them. Devices, named pipes,
// extended attributes and the setuid and setgid bits are left out, so the result does not
// depend on the caller's privileges.
//
// An error that wraps none of [ErrRefused], [DownloadError] and [ErrCredentials] is a local
// failure or a cancellation.
func (c Client) Unpack(ctx context.Context, ref Reference, dir string) (Image, error) {
	repo, err := c.connect(ref)
	if err != nil {
		return Image{}, err
	}
	digest, m, err := repo.resolve(ctx, ref.Digest, c.Architecture)
	if err != nil {
		return Image{}, err
	}
	if err := m.checkImage(c.MaxBytes); err != nil {
		return Image{}, err
	}
	config, err := repo.read(ctx, "blobs", m.Config.Digest.sha256)
	if err != nil {
		return Image{}, err
	}
	env, err := parseConfig(config, c.Architecture)
	if err != nil {
		return Image{}, err
	}
	target := newTree(dir, c.MaxBytes)
	for n, layer := range m.Layers {
		fmt.Fprintf(c.Log, "Downloading and unpacking layer %d of %d (%d bytes)\n", n+1, len(m.Layers), layer.Size)
		if err := unpackLayer(ctx, repo, layer, target); err != nil {
			return Image{}, fmt.Errorf("layer %d: %w", n+1, err)
		}
	}
	return Image{Manifest: digest, Env: env}, nil
}

// unpackLayer downloads layer to a temporary file, verifies its digest, and only then
// extracts it into the tree.
func unpackLayer(ctx context.Context, repo *repository, layer descriptor, target *tree) error {
	blob, err := os.CreateTemp(filepath.Dir(target.dir), "layer-")
	if err != nil {
		return err
	}
	defer blob.Close()
	if err := os.Remove(blob.Name()); err != nil { // so that a crash does not leave it behind
		return err
	}
	if err := repo.save(ctx, layer, blob); err != nil {
		return err
	}
	return target.apply(ctx, io.NewSectionReader(blob, 0, layer.Size))
}
