package image_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/image/imagetest"
)

type object = imagetest.Object

func index(r *imagetest.Registry, manifests ...object) object {
	return r.Put("application/vnd.oci.image.index.v1+json", object{"schemaVersion": 2, "manifests": manifests})
}

// imageFor stores an image without layers, and returns its entry for an index.
func imageFor(r *imagetest.Registry, os, architecture, variant string) object {
	entry := r.Put(imagetest.ManifestType, r.Manifest(architecture, []string{"FOR=" + os + "/" + architecture + "/" + variant}))
	entry["platform"] = object{"os": os, "architecture": architecture, "variant": variant}
	return entry
}

func TestAnIndexGivesEveryMachineOfAnArchitectureTheSameImage(t *testing.T) {
	t.Parallel()
	r := imagetest.NewRegistry(t)
	all := index(r, imageFor(r, "unknown", "unknown", ""), imageFor(r, "windows", "amd64", ""), imageFor(r, "linux", "amd64", "v3"),
		imageFor(r, "linux", "amd64", ""), imageFor(r, "linux", "amd64", "v1"), imageFor(r, "linux", "arm", "v6"), imageFor(r, "linux", "arm", "v7"),
		imageFor(r, "linux", "arm64", "v9"))
	for architecture, want := range map[string]object{
		"amd64": imageFor(r, "linux", "amd64", ""), "arm": imageFor(r, "linux", "arm", "v7"), "arm64": imageFor(r, "linux", "arm64", "v9"),
	} {
		c := newClient()
		c.Architecture = architecture
		for _, top := range []object{all, index(r, all)} {
			if _, got, err := unpack(t, c, r.Reference(top)); err != nil || "sha256:"+got.Manifest.String() != want["digest"] {
				t.Errorf("%s: got %v, %v", architecture, got.Env, err)
			}
		}
	}
}

func TestWhatIsNoImageForThisMachineIsRefused(t *testing.T) {
	t.Parallel()
	r := imagetest.NewRegistry(t)
	changed := func(change func(manifest, layer object)) string {
		m := r.Manifest(runtime.GOARCH, nil, imagetest.Layer(t))
		layers, _ := m["layers"].([]object)
		change(m, layers[0])
		return r.Reference(r.Put(imagetest.ManifestType, m))
	}
	own, other := imageFor(r, "linux", runtime.GOARCH, ""), imageFor(r, "linux", "mips", "")
	mislabelled := imageFor(r, "linux", "mips", "")
	mislabelled["platform"] = own["platform"]
	for reference, cause := range map[string]string{
		r.Reference(other):                 `it is for "linux/mips"`,
		r.Reference(index(r, other)):       "no image for linux/" + runtime.GOARCH,
		r.Reference(index(r, mislabelled)): `it is for "linux/mips"`,

		r.Reference(index(r, index(r, index(r, index(r, index(r, own)))))):            "more than 4 indexes",
		r.Reference(r.Put("", []byte(`{"schemaVersion":2,"layers":[],"layers":[]}`))): "cannot be read",

		changed(func(m, _ object) { m["manifests"] = []object{own} }):                   "either a manifest or an index",
		changed(func(m, _ object) { m["schemaVersion"] = 1 }):                           "schema version 2",
		changed(func(m, layer object) { m["config"] = layer }):                          "not a container image",
		changed(func(_, layer object) { layer["urls"] = []string{"http://" + r.Host} }): "foreign layer",
		changed(func(_, layer object) { layer["mediaType"] = "encrypted" }):             `the type "encrypted"`,
		changed(func(_, layer object) { layer["digest"] = "sha256:../../token" }):       "cannot be read",
		changed(func(_, layer object) { layer["size"] = -1 }):                           "layers have more than",

		r.Add([]string{"A=\x00"}):                           "is invalid",
		r.Add([]string{"A=" + strings.Repeat("a", 32<<10)}): "more than 32768 bytes",
	} {
		_, _, err := unpack(t, newClient(), reference)
		wantRefusal(t, err, cause)
	}
}
