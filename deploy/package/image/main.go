// Command image writes a container image that contains only the programs of reprosign
// and certificate authorities, as an OCI image layout. It needs neither a registry nor a
// container runtime. The same input gives the same bytes.
//
//	$ image -programs bin -roots bundle.der -arch amd64 -version v0.3.0 -created 1790000000 -out layout
//
// .ci/dist calls it for `make dist`.
package main

import (
	"crypto/sha256"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/go-json-experiment/json"
)

const (
	manifestType = "application/vnd.oci.image.manifest.v1+json"
	configType   = "application/vnd.oci.image.config.v1+json"
	layerType    = "application/vnd.oci.image.layer.v1.tar+gzip"
	indexType    = "application/vnd.oci.image.index.v1+json"
)

// Everybody may read the image.
const (
	directoryMode = 0o755
	fileMode      = 0o644
)

// nobody is the uid and gid that run the programs. That user has no name, and owns nothing
// in the image.
const nobody = "65532:65532"

type platform struct {
	Architecture string `json:"architecture"`
	OS           string `json:"os"`
}

type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int               `json:"size"`
	Platform    *platform         `json:"platform,omitzero"`
	Annotations map[string]string `json:"annotations,omitzero"`
}

// manifest is an OCI image manifest or, with Manifests set, an OCI image index.
type manifest struct {
	SchemaVersion int          `json:"schemaVersion"`
	MediaType     string       `json:"mediaType"`
	Config        *descriptor  `json:"config,omitzero"`
	Layers        []descriptor `json:"layers,omitzero"`
	Manifests     []descriptor `json:"manifests,omitzero"` // set only in an index
}

// rootFS lists an image's layers by the digests of their uncompressed archives.
type rootFS struct {
	Type    string   `json:"type"`
	DiffIDs []string `json:"diff_ids"`
}

// settings are the defaults for containers that run the image.
type settings struct {
	User   string            `json:"User"`
	Env    []string          `json:"Env"`
	Cmd    []string          `json:"Cmd"`
	Labels map[string]string `json:"Labels"`
}

// image is an OCI image configuration.
type image struct {
	platform

	Created time.Time `json:"created"`
	Config  settings  `json:"config"`
	RootFS  rootFS    `json:"rootfs"`
}

func main() {
	programs := flag.String("programs", "", "directory with the static programs")
	roots := flag.String("roots", "", "file with the certificate authorities, in DER one after the other")
	arch := flag.String("arch", "", "architecture of the programs, as in GOARCH")
	version := flag.String("version", "", "version of the programs")
	created := flag.Int64("created", 0, "time of all files, in seconds since 1970")
	out := flag.String("out", "", "directory for the layout")
	flag.Parse()
	if err := write(*out, *programs, *roots, *version, platform{Architecture: *arch, OS: "linux"}, time.Unix(*created, 0).UTC()); err != nil {
		fmt.Fprintln(os.Stderr, "error: writing the container image:", err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

// write writes the OCI layout to the directory out: a layer, the image that uses it, and
// the index that lists the image.
func write(out, programs, roots, version string, on platform, created time.Time) error {
	blobs := filepath.Join(out, "blobs", "sha256")
	if err := os.MkdirAll(blobs, directoryMode); err != nil {
		return err
	}
	packed, unpacked, err := buildLayer(programs, roots, created)
	if err != nil {
		return err
	}
	layer, err := writeBlob(blobs, layerType, packed)
	if err != nil {
		return err
	}
	config, err := writeJSONBlob(blobs, configType, image{
		platform: on, Created: created, RootFS: rootFS{Type: "layers", DiffIDs: []string{digest(unpacked)}},
		Config: settings{
			User: nobody, Env: []string{"PATH=/usr/bin"}, Cmd: []string{"reprosign", "--help"},
			Labels: map[string]string{
				"org.opencontainers.image.licenses": "Apache-2.0",
				"org.opencontainers.image.source":   "https://github.com/reprosign/reprosign",
				"org.opencontainers.image.version":  version,
			},
		},
	})
	if err != nil {
		return err
	}
	manifestDescriptor, err := writeJSONBlob(blobs, manifestType, manifest{SchemaVersion: 2, MediaType: manifestType, Config: &config, Layers: []descriptor{layer}})
	if err != nil {
		return err
	}
	manifestDescriptor.Platform, manifestDescriptor.Annotations = &on, map[string]string{"org.opencontainers.image.ref.name": version}
	index, err := json.Marshal(manifest{SchemaVersion: 2, MediaType: indexType, Manifests: []descriptor{manifestDescriptor}}, json.Deterministic(true))
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(out, "index.json"), index, fileMode); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, "oci-layout"), []byte(`{"imageLayoutVersion":"1.0.0"}`), fileMode)
}

// writeJSONBlob encodes value as JSON, and writes it with [writeBlob].
func writeJSONBlob(blobs, mediaType string, value any) (descriptor, error) {
	data, err := json.Marshal(value, json.Deterministic(true))
	if err != nil {
		return descriptor{}, err
	}
	return writeBlob(blobs, mediaType, data)
}

// writeBlob writes data to the directory blobs, in a file that is named after its digest,
// and returns its descriptor.
func writeBlob(blobs, mediaType string, data []byte) (descriptor, error) {
	d := descriptor{MediaType: mediaType, Digest: digest(data), Size: len(data)}
	return d, os.WriteFile(filepath.Join(blobs, d.Digest[len("sha256:"):]), data, fileMode)
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return "sha256:" + hex.EncodeToString(sum[:])
}
