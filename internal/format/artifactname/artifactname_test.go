package artifactname_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

func request(source, version, architecture string) attest.Request {
	recipe := attest.Recipe{Backend: attest.GitBackend, Parameters: map[string]string{"rules": "2"}}
	return attest.Request{Source: source, Version: version, Architecture: architecture, Recipe: recipe}
}

func TestANameIsQualifiedIfAnotherReleaseCouldHaveIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		version, name, kind string
		qualified           bool
	}{
		{"1.0", "hello-1.0.tar.gz", "file", false},
		{"1.0", "hello-1.0-vendor.tar.gz", "file", false},
		{"1.0", "hello_v1.0_linux_amd64", "executable", false},
		{"1.0", "hello_1.0", "executable", false},
		{"1.0", "SHA256SUMS", "file", true},
		{"1.0", "checksums-1.0.txt", "file", true},
		{"1.0", "hello@.service", "file", true},
		{"1.0", "hello-1.0.1.tar.gz", "file", false},
		{"1.0", "hello-1.0rc1.tar.gz", "file", false},
		{"1.0.1", "hello-1.0.tar.gz", "file", false},
		{"1.1", "hello-1.0.iso", "file", false},
		{"1.0", "other-1.0.tar.gz", "file", false},
		{"1.0", "other_v2.0_linux_amd64", "executable", false},
		{"1.0", "hello-ubuntu-22.04.zip", "file", true},
		{"64", "grubx64.efi", "executable", true},
		{"64", "hello_Linux_x86_64.tar.gz", "file", true},
		{"2", "hello.tar.bz2", "file", true},
		{"2", "hello-2-v1.0.tar.gz", "file", true}, // the source hello-2 has this name
		{"1.0-rc1", "hello_1.0.0~rc1-1_amd64.deb", "deb", false},
		{"1.0-rc1", "hello-1.0rc1-py3-none-any.whl", "wheel", false},
		{"1.0", "libhello-1.0-1.x86_64.rpm", "rpm", false},
		{"64", "hello_linux_x86_64.rpm", "rpm", true},
		{"1.0", "hello_386.deb", "deb", true},
		{"1.0", strings.Repeat("a", 112), "file", true},
		{"1.0", strings.Repeat("a", 113), "file", false},
	} {
		q := request("hello", c.version, "x86_64")
		want := c.name
		if c.qualified {
			want = "hello@" + c.version + "@amd64@" + c.name
		}
		if got := artifactname.Decided(q, c.name, c.kind); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		q.Recipe.Parameters["rules"] = "1"
		if got := artifactname.Decided(q, c.name, c.kind); got != c.name {
			t.Errorf("version 1 of the rules gives %s", got)
		}
	}
}

func FuzzAQualifiedNameTellsItsSourceAndShortName(f *testing.F) {
	f.Add("hello", "1.0", "amd64", "a@b")
	f.Add("other@1.0", "amd64", "a", "b")
	f.Add("hello", "1.0", "a/b", "c")
	f.Fuzz(func(t *testing.T, source, version, architecture, name string) {
		decided := artifactname.Decided(request(source, version, architecture), name, "file")
		if owner, short := artifactname.Split(decided); decided != name && (owner != source || short != name) {
			t.Errorf("%q is taken for %q of %q", decided, short, owner)
		}
	})
}

func TestAPackageIsListedAsItIsInstalled(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ file, version, want string }{
		{"hello_1.2-1_amd64.deb", "3:1.2-1", "hello 3:1.2-1 amd64"},
		{"hello_2.1.2_amd64.deb", "1.2", "hello 2.1.2 amd64"},
		{"hello-server_1.2.0-rc1_linux_386.deb", "1.2.0-rc1", "hello-server 1.2.0~rc1 i386"},
		{"hello_v1.2_amd64.deb", "1.2", "hello 1.2.0 amd64"},
		{"hello-1.2.0-linux-amd64.pkg.tar.zst", "1.2.0", "hello 1.2.0-1 x86_64"},
		{"hello_1.2.0_linux_amd64", "1.2.0", ""},
		{"hello@1.2@amd64@hello_linux_amd64.deb", "1.2", ""},
	} {
		p, ok := artifactname.Package(c.file, c.version)
		if got := p.Name + " " + p.Version + " " + p.Architecture; ok != (c.want != "") || ok && got != c.want {
			t.Errorf("%s: got %q, %t, want %q", c.file, got, ok, c.want)
		}
	}
}
