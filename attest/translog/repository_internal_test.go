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
		f := &Follower{state: newFollowerState()}
		x := &f.state
		file := NamedBytes{Name: name, SHA256: attest.SHA256([]byte(name))}
		x.files = append(x.files, file.SHA256)
		x.learnPackage(&releaseState{tag: x.intern("v1.2.0-rc1"), source: x.intern("hello"), sourceVersion: x.intern("1.2.0-rc1")}, name, 0)
		got, isPackage := f.DecidedPackage(attest.KeyOf(file.SHA256))
		if got.Version != want {
			t.Errorf("%s: got version %q, want %q", name, got.Version, want)
		}
		if isPackage && got.Name != "hello" {
			t.Errorf("%s: got name %q, want hello", name, got.Name)
		}
	}
}

// Under any other name, the file would not count for the floor of its package.
func TestTheLogKnowsAPackageWithAnUnderscoreByItsWholeName(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"tiny_exporter_1.2.0_linux_amd64.deb":     "tiny_exporter",
		"tiny_exporter_1.2.0.amd64.deb":           "tiny_exporter",
		"tiny_exporter-doc_1.2.0-1_all.deb":       "tiny_exporter-doc",
		"tiny_exporter-cli_v1.2.0_linux_mips.deb": "tiny_exporter-cli",
	} {
		f := &Follower{state: newFollowerState()}
		x := &f.state
		got, _ := x.describePackage(&releaseState{tag: x.intern("v1.2.0"), source: x.intern("tiny_exporter"), sourceVersion: x.intern("1.2.0")}, name)
		if got.Name != want {
			t.Errorf("%s: got name %q, want %q", name, got.Name, want)
		}
		if got.Version != "1.2.0" {
			t.Errorf("%s: got version %q, want 1.2.0", name, got.Version)
		}
	}
}
