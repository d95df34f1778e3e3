package packaging_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
)

func TestAGitTagNeedNotNameTheReleaseOfAnRPM(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		backend, requested, built string
		lawful                    bool
	}{
		{attest.GitBackend, "1.2", "1.2-1", true},
		{attest.GitBackend, "1.2", "1.2-3.el9", true},
		{attest.GitBackend, "1.2-3", "1.2-3", true},
		{attest.GitBackend, "1.2-rc1", "1.2~rc1-1", true},
		{attest.GitBackend, "1.2-rc1", "1.2-1", false},
		{attest.GitBackend, "1.2-3", "1.2-4", false},
		{attest.GitBackend, "1.2", "1.2.1-1", false},
		{attest.GitBackend, "1.2", "1.2-9-1", false},
		{"command", "1.2", "1.2-1", false},
	} {
		for kind, end := range map[string]string{packaging.RPM: ".noarch.rpm", packaging.SourceRPM: ".src.rpm"} {
			d := packaging.Description{Kind: kind, Name: "hello", Version: c.built, Architecture: "noarch", Source: "hello", SourceVersion: c.built}
			err := d.Check("hello-"+c.built+end, attest.Request{Source: "hello", Version: c.requested, Recipe: attest.Recipe{Backend: c.backend}})
			if (err == nil) != c.lawful {
				t.Errorf("%s, %+v: got %v", kind, c, err)
			}
		}
	}
}

func tagRequest(version, rules string) attest.Request {
	return attest.Request{Source: "hello", Version: version, Architecture: "amd64", Recipe: attest.Recipe{
		Backend: attest.GitBackend, Parameters: map[string]string{"rules": rules},
	}}
}

func TestThePackagesOfATagMayBeNamedAsByNfpmButNotAsOthers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ tag, says, file, wrong string }{
		{"1.2.0", "hello 1.2.0 arm64", "hello_1.2.0_arm64.deb", ""},
		{"1.2", "hello 2:1.2.0+git-1 amd64", "hello_1.2.0+git-1_amd64.deb", ""},
		{"2026.01.05", "hello 2026.1.5 amd64", "hello_2026.01.05_Linux-64bit.deb", ""},
		{"1.2.0-rc.1", "hello-server 1.2.0~rc.1 armhf", "hello-server_1.2.0-rc.1_linux_armv6.deb", ""},
		{"1.2.0-rc-1", "hello 1.2.0~rc_1-1 x86_64", "hello-v1.2.0-rc-1-amd64.rpm", ""},
		{"1.2.0-rc1", "hello 1.2.0rc1-1 i686", "hello_1.2.0-rc1_linux_386.pkg.tar.zst", ""},
		{"1.2.0", "hello 1.2.0 mipsel", "hello_linux_mipsle_softfloat.deb", ""},

		{"1.2.0", "openssh 1.2.0 amd64", "openssh_1.2.0_amd64.deb", "source"},
		{"1.2.0", "helloworld 1.2.0 amd64", "helloworld_1.2.0_amd64.deb", "source"},
		{"1.2.0", "hello 1.2.0.1 amd64", "hello_1.2.0.1_amd64.deb", "version"},
		{"1.2.0", "hello 1.2.0-rc1 amd64", "hello_1.2.0-rc1_amd64.deb", "version"},
		{"1.2.0-rc1", "hello 1.2.0rc1 amd64", "hello_1.2.0rc1_amd64.deb", "version"},
		{"1.2.0-rc1", "hello 1.2.0-1 x86_64", "hello-1.2.0rc1-1-x86_64.pkg.tar.zst", "version"},
		{"1.2.3-4", "hello 1.2.34-1 x86_64", "hello-1.2.34-1-x86_64.pkg.tar.zst", "version"},
		{"1.2.0", "hello 1.2.0 amd64", "openssh_1.2.0_amd64.deb", "file name"},
		{"1.2.0", "hello 1.2.0 amd64", "hello-server_1.2.0_amd64.deb", "file name"},
		{"1.2.0", "hello 1.2.0 amd64", "hello_9.0_linux_amd64.deb", "file name"},
		{"1.2.0", "hello 1.2.0 amd64", "hello_1.2.0_linux_arm64.deb", "file name"},
		{"1.2.0", "hello 1.2.0 amd64", "hellox1.2.0_amd64.deb", "file name"},
	} {
		says := strings.Fields(c.says)
		named, _ := packaging.ParseFileName(c.file)
		d := packaging.Description{Kind: named.Kind, Name: says[0], Version: says[1], Architecture: says[2], Source: says[0], SourceVersion: says[1]}
		got := ""
		if found, ok := errors.AsType[*packaging.Contradiction](d.Check(c.file, tagRequest(c.tag, "2"))); ok {
			got = found.What
		}
		if got != c.wrong {
			t.Errorf("%+v: got %q", c, got)
		}
		if d.Check(c.file, tagRequest(c.tag, "1")) == nil {
			t.Errorf("%+v: version 1 of the rules accepts it", c)
		}
	}
}

func TestAPackageOfATagMayNotNameAnotherSource(t *testing.T) {
	t.Parallel()
	d := packaging.Description{Kind: packaging.Deb, Name: "hello-server", Version: "1.2", Architecture: "all", Source: "openssh", SourceVersion: "1.2"}
	if d.Check("hello-server_1.2_all.deb", tagRequest("1.2", "2")) == nil {
		t.Error("it is accepted")
	}
}
