package image

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
)

// Limits on an image's metadata.
const (
	maxDocument = 4 << 20  // bytes of an index, a manifest or a configuration
	maxIndexes  = 4        // nested indexes before the manifest
	maxLayers   = 128      // Docker runs no image with more
	maxEnvBytes = 32 << 10 // of all environment variables
	maxEnv      = 512      // environment variables
)

// These are the media types of the OCI image format, and the Docker media types that it was made from.
var (
	manifestTypes = []string{
		"application/vnd.oci.image.index.v1+json",
		"application/vnd.oci.image.manifest.v1+json",
		"application/vnd.docker.distribution.manifest.list.v2+json",
		"application/vnd.docker.distribution.manifest.v2+json",
	}
	configTypes = []string{
		"application/vnd.oci.image.config.v1+json",
		"application/vnd.docker.container.image.v1+json",
	}
	layerTypes = []string{
		"application/vnd.oci.image.layer.v1.tar",
		"application/vnd.oci.image.layer.v1.tar+gzip",
		"application/vnd.oci.image.layer.v1.tar+zstd",
		"application/vnd.docker.image.rootfs.diff.tar",
		"application/vnd.docker.image.rootfs.diff.tar.gzip",
		"application/vnd.docker.image.rootfs.diff.tar.zstd",
	}
)

// manifest is either of two JSON documents of the OCI image format. An image index has
// Manifests, typically one for each platform. An image manifest has Config and Layers.
type manifest struct {
	SchemaVersion int          `json:"schemaVersion"`
	Manifests     []descriptor `json:"manifests"`
	Config        *descriptor  `json:"config"`
	Layers        []descriptor `json:"layers"`
}

// descriptor refers to a manifest, a configuration or a layer.
type descriptor struct {
	MediaType string    `json:"mediaType"`
	Digest    digest    `json:"digest"`
	Size      int64     `json:"size"`
	URLs      []string  `json:"urls"`
	Platform  *platform `json:"platform"`
}

type platform struct {
	OS           string `json:"os"`
	Architecture string `json:"architecture"`
	Variant      string `json:"variant"`
}

func (p platform) String() string { return p.OS + "/" + p.Architecture }

func (p platform) runsOn(architecture string) bool {
	return p.OS == "linux" && p.Architecture == architecture
}

// digest is a SHA-256 in the form sha256:HEX.
type digest struct{ sha256 attest.Digest }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (d *digest) UnmarshalText(text []byte) (err error) {
	hex, ok := strings.CutPrefix(string(text), "sha256:")
	if !ok {
		return errors.New("expected a SHA-256 digest")
	}
	d.sha256, err = attest.ParseDigest(hex)
	return err
}

// resolve follows indexes to the manifest for an architecture, and returns it with its digest.
func (r *repository) resolve(ctx context.Context, d attest.Digest, architecture string) (attest.Digest, manifest, error) {
	for range maxIndexes + 1 {
		data, err := r.read(ctx, "manifests", d)
		if err != nil {
			return d, manifest{}, err
		}
		m, err := parseManifest(data)
		// Only an image manifest has a configuration. Without one, m is an index.
		if err != nil || m.Config != nil {
			return d, m, err
		}
		if d, err = m.choose(architecture); err != nil {
			return d, m, err
		}
	}
	return d, manifest{}, refuse("more than %d indexes lead to its manifest", maxIndexes)
}

// parseManifest parses an index or a manifest, and distinguishes them by content alone. The
// digest does not cover the Content-Type header, so a registry could use that header to
// show two rebuilders different images.
func parseManifest(data []byte) (manifest, error) {
	var m manifest
	if err := json.Unmarshal(data, &m); err != nil {
		return m, refuse("its manifest cannot be read: %w", err)
	}
	// An index must have Manifests and no Layers. An image manifest must have no Manifests.
	if isIndex := m.Config == nil; m.SchemaVersion != 2 || isIndex == (m.Manifests == nil) || isIndex && m.Layers != nil {
		return m, refuse("expected either a manifest or an index, of schema version 2")
	}
	return m, nil
}

// baseline has, for each architecture, the CPU variant that every supported machine can
// run.
var baseline = map[string]string{"amd64": "v1", "arm": "v7", "arm64": "v8"}

// choose returns the digest of the first entry of the index m for architecture with the
// baseline variant or no variant. Failing that, it takes the first entry for another
// variant, and then the first without a platform. It skips entries of unknown media types.
// The actual CPU is ignored, so that all rebuilders choose the same image.
func (m manifest) choose(architecture string) (attest.Digest, error) {
	for _, fits := range []func(*platform) bool{
		func(p *platform) bool {
			return p != nil && p.runsOn(architecture) && (p.Variant == "" || p.Variant == baseline[architecture])
		},
		func(p *platform) bool { return p != nil && p.runsOn(architecture) },
		func(p *platform) bool { return p == nil },
	} {
		for _, entry := range m.Manifests {
			if slices.Contains(manifestTypes, entry.MediaType) && fits(entry.Platform) {
				return entry.Digest.sha256, nil
			}
		}
	}
	return attest.Digest{}, refuse("its index has no image for linux/%s", architecture)
}

// checkImage checks the media types, count and total size of the layers in m, before they
// are downloaded.
func (m manifest) checkImage(maxBytes int64) error {
	if !slices.Contains(configTypes, m.Config.MediaType) {
		return refuse("it is not a container image: its configuration has the type %.100q", m.Config.MediaType)
	}
	if len(m.Layers) > maxLayers {
		return refuse("it has %d layers, and the limit is %d", len(m.Layers), maxLayers)
	}
	left := maxBytes
	for n, layer := range m.Layers {
		switch {
		case len(layer.URLs) > 0:
			return refuse("layer %d is a foreign layer, which is stored outside the registry", n+1)
		case !slices.Contains(layerTypes, layer.MediaType):
			return refuse("layer %d has the type %.100q, expected tar, plain or with gzip or zstd", n+1, layer.MediaType)
		case layer.Size < 0 || layer.Size > left:
			return refuse("its layers have more than %d bytes", maxBytes)
		}
		left -= layer.Size
	}
	return nil
}

// parseConfig returns the environment variables of an image for an architecture.
func parseConfig(data []byte, architecture string) (map[string]string, error) {
	var image struct {
		platform

		Config struct {
			Env []string `json:"Env"`
		} `json:"config"`
	}
	if err := json.Unmarshal(data, &image); err != nil {
		return nil, refuse("its configuration cannot be read: %w", err)
	}
	if !image.runsOn(architecture) {
		return nil, refuse("it is for %.100q, and this machine is linux/%s", image.platform, architecture)
	}
	if all := strings.Join(image.Config.Env, ""); len(image.Config.Env) > maxEnv || len(all) > maxEnvBytes {
		return nil, refuse("it sets more than %d environment variables, or more than %d bytes of them", maxEnv, maxEnvBytes)
	}
	env := map[string]string{}
	for _, variable := range image.Config.Env {
		name, value, ok := strings.Cut(variable, "=")
		if !ok || name == "" || strings.Contains(variable, "\x00") {
			return nil, refuse("its environment variable %.100q is invalid", variable)
		}
		env[name] = value
	}
	return env, nil
}
