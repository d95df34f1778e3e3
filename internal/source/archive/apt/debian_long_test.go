//go:build long

package apt_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
)

// stable is Debian's present stable release.
var stable = policy.Archive{
	Name: "trixie", Format: policy.IndexApt, Release: "trixie", Components: []string{"main"}, URLs: []string{"http://deb.debian.org/debian"},
	Keys: []string{"04B54C3CDCA79751B16BC6B5225629DF75B188BD", "41587F7DB8C774BCCF131416762F67A0B2C39DE4", "B8B80B5B623EAB6AD8775C45B7C5D7D6350947F8"},
}

// TestLongDebianIsBuiltWithWhatAptChooses compares build environments of sources of many kinds.
func TestLongDebianIsBuiltWithWhatAptChooses(t *testing.T) {
	t.Parallel()
	catalog, err := apt.Open(t.Context(), archive.Config{Archives: []policy.Archive{stable}, Architecture: "amd64", Cache: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	real := newAptRoot(t, `deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main
deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main
`)
	// apt takes over a second for each. These have large sets of dependencies that overlap little.
	names := []string{"aeonbits-owner", "docker.io", "gcc-14", "gnome-shell", "libreoffice", "parallel", "php8.4", "qimgv"}
	sources := real.run(t, "apt-cache", append([]string{"showsrc", "--only-source"}, names...)...)
	for _, name := range names {
		plans, err := catalog.Plan(t.Context(), archive.Target{Name: name, Build: archive.Build{Packages: archive.Together}})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if diff := cmp.Diff(real.onBase(t, append([]string{"satisfy"}, needs(t, real, sources, name, plans[0].Version)...)...), versions(plans[0].List)); diff != "" {
			t.Errorf("%s: -apt +chosen:\n%s", name, diff)
		}
	}
}

// needs returns the build dependencies of a source as Debian's builders pass them to apt, which
// is with the first alternative alone.
func needs(t *testing.T, apt *aptRoot, sources, name, version string) []string {
	t.Helper()
	const first = `use Dpkg::Deps;
my $d = deps_parse($ARGV[0], build_dep => 1, reduce_restrictions => 1, host_arch => "amd64", build_arch => "amd64", build_profiles => []);
print join(", ", map { ref($_) eq "Dpkg::Deps::OR" ? ($_->get_deps())[0]->output() : $_->output() } $d->get_deps());`
	field := regexp.MustCompile(`(?m)^Build-(Depends|Conflicts)(?:-Arch|-Indep)?: (.+)$`)
	var all []string
	for source := range strings.SplitSeq(sources, "\n\n") {
		if !strings.Contains("\n"+source, "\nPackage: "+name+"\n") || !strings.Contains(source+"\n", "\nVersion: "+version+"\n") {
			continue
		}
		for _, f := range field.FindAllStringSubmatch(source, -1) {
			prefix := map[string]string{"Conflicts": "Conflicts: "}[f[1]]
			all = append(all, prefix+apt.run(t, "perl", "-e", first, f[2]))
		}
	}
	return all
}
