package repodir_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

func misstated(file, name, version, architecture string) string {
	d := packaging.Description{Name: name, Version: version, Architecture: architecture}
	return strings.Join(repodir.PackageFile{Description: d, Path: "dist/" + file + ".deb", Ending: ".deb"}.Misstated(), " ")
}

func TestOnlyAFileNameThatContradictsItsContentIsReported(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ content, files, want string }{
		{"app 1.0.0-1 amd64", "app output app_amd64 app-latest app_1.0_linux_amd64 App-v1.0.0-Linux-x86_64 app_1.0.0_Linux_64-bit", ""},
		{"app 1.0.0-1 amd64", "app-linux-x64-1.0.0 app_1.0.0_bookworm_amd64 app-ubuntu-22.04-amd64 app_1.0.0_linux_amd64v3", ""},
		{"app 1.0.0-1 amd64", "app-1.0.0-1.x86_64 app-x86_64-unknown-linux-gnu-1.0.0 app_1.0.0-1_amd64_debian12", ""},
		{"app 1.0 armhf", "app_1.0_armv6 app_1.0_linux_armv7 app_linux_arm_7 app_1.0_arm", ""},
		{"app 1.0 mipsel", "app_1.0_linux_mipsle_softfloat", ""},
		{"app 1.0.0~rc1 all", "app_1.0-rc1_all app_1.0.0.rc1_noarch app_1.0.0~rc1_all", ""},
		{"app 1.0~alpha.1 all", "app_1.0-alpha.1", ""},
		{"app 2:1.2 i386", "app_1.2_386 app_2%3A1.2_i386 app_2:1.2_i686 app_2.1.2_i386 app_1.02", ""},
		{"app 1.0.386 amd64", "app_1.0.386", ""},
		{"lib-2.0-i386 3 amd64", "lib-2.0-i386_3_amd64 lib_2.0_i386_3 lib-2.0-i386", ""},
		{"app 1.0.0rc1-1 x86_64", "app_1.0.0-rc1_linux_amd64 app-1.0.0rc1-1-x86_64", ""},
		{"app 1-1 x86_64_v3", "app-1-1-x86_64_v3", ""},
		{"app 1.0-1 amd64", "other_1.0-1_amd64 app-server_1.0_amd64 apple-1.0", "package"},
		{"app 1.0-1 amd64", "app_1.1_amd64 app_1.0.2_amd64 app_1.0-2_amd64 app_1.0-rc1_amd64 app-v10", "version"},
		{"app 1.0~rc1 amd64", "app_1.0_amd64 app_1.0-rc2_amd64", "version"},
		{"app 4.1.ae55 amd64", "app_4.1.0815_amd64 app_4.1.bf55_amd64", "version"},
		{"app 1.0 amd64", "app_1.0_arm64 app-aarch64 app_1.0_all app_1.0_linux_386 app_1.0_s390x", "architecture"},
		{"app 1.0-1 armv6h", "app_2.0_linux_armv7", "version architecture"},
	} {
		content := strings.Fields(c.content)
		for file := range strings.FieldsSeq(c.files) {
			if got := misstated(file, content[0], content[1], content[2]); got != c.want {
				t.Errorf("%s with %s misstates %q, want %q", file, c.content, got, c.want)
			}
		}
	}
}

func FuzzAFileNameCanBeComparedWithAnyContent(f *testing.F) {
	f.Add("app_1%3a1.0-rc1_linux_x86_64", "app", "1:1.0~rc1", "amd64")
	f.Add("_1\n", "", "\xff", "")
	f.Fuzz(func(_ *testing.T, file, name, version, architecture string) {
		misstated(file, name, version, architecture)
	})
}

func TestArchitecturesGetTheNamesThatClientsUse(t *testing.T) {
	t.Parallel()
	for format, names := range map[policy.IndexFormat]map[string]string{
		policy.IndexApt: {
			"aarch64": "arm64", "x86_64": "amd64", "AMD64": "amd64", "armv7": "armhf", "any": "", "ppc64le": "ppc64el", "adm64": "",
			"all": "all", "armel": "armel", "s390x": "s390x", "mips": "mips", "musl-linux-arm64": "musl-linux-arm64",
		},
		policy.IndexPacman: {
			"amd64": "x86_64", "arm64": "aarch64", "all": "any", "armv6": "armv6h",
			"any": "any", "arm": "arm", "loong64": "loong64", "x86_64_v3": "x86_64_v3",
		},
	} {
		for name, want := range names {
			if got := repodir.ClientsArchitecture(format, name); got != want {
				t.Errorf("%s calls %s %q, want %q", format, name, got, want)
			}
		}
	}
}
