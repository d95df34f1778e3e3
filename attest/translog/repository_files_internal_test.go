package translog

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
)

// Without the version, an index could give an old package an epoch, and so make it the newest.
func TestTheLogKnowsTheVersionOfATagsPackageUnderAnyName(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"hello_1.2.0~rc1-3_amd64.deb":             "1.2.0~rc1-3",
		"hello_1.2.0-rc1_linux_amd64.deb":         "1.2.0~rc1",
		"hello_v1.2.0-rc1_amd64.deb":              "1.2.0~rc1",
		"hello-1.2.0-rc1-linux-amd64.pkg.tar.zst": "1.2.0rc1",
		"hello_1.2.0-rc1_linux_amd64.tar.gz":      "",
	} {
		f := &Follower{index: index{wordOf: map[string]uint32{}, packages: map[attest.Key]uint32{}}}
		x := &f.index
		file := NamedBytes{Name: name, SHA256: attest.SHA256([]byte(name))}
		x.learnPackage(&entryRelease{tag: x.intern("v1.2.0-rc1"), sourceVersion: x.intern("1.2.0-rc1")}, file)
		if got := f.DecidedVersion(attest.KeyOf(file.SHA256)); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
