//go:build long

package guides_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/setup"
	sources "github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongRealProjectsAreReleasedFromTheirTagsByThreeAgents(t *testing.T) {
	t.Parallel()
	one := threeOperators(t)
	_, printed := one.Guide.Follow(t, "guides/release-from-git.md", func(*harness.Machine, string) {})
	one.Run(t, "reprosign policy edit --signed-tags-only off --key "+firstAdmin) // for the other projects
	harness.Expect(t, printed, "hello-1.2-py3-none-any.whl", "hello-1.2-source.tar.gz", "signed, verified", "https://example.org/hello.git")
	if strings.Contains(printed, "publisher chose") {
		t.Errorf("the tag is signed by a key of the policy, but:\n%s", printed)
	}
	checkRelease(t, one, "dist", 3)

	upstream := debianUpstream(t, one)
	for _, kind := range []struct {
		name  string
		among []string // Debian's source packages
	}{
		{"setuptools", []string{"python-mccabe", "docopt", "jinja2", "six", "pyflakes"}},
		{"another Python back-end", []string{"mdurl", "ptyprocess", "python-colorama", "python-idna"}},
	} {
		t.Run(kind.name, func(t *testing.T) {
			name, version := upstream(t, kind.among...)
			dist := releaseTag(t, one, name, version)
			checkRelease(t, one, dist, 3)
			module := strings.TrimPrefix(name, "python-")
			said := one.Run(t, fmt.Sprintf(`python3 -m pip install --no-index --no-deps --target /srv/%[1]s %[2]s/*.whl
cd /srv/%[1]s && test -e %[1]s -o -e %[1]s.py`, module, dist))
			harness.Expect(t, said, "Successfully installed")
		})
	}

	t.Run("make", func(t *testing.T) {
		name, version := upstream(t, "tree", "figlet", "pigz")
		one.Run(t, strings.ReplaceAll(`cat >NAME/.reprosign.yaml <<'END'
packages: [gcc, libc6-dev, make, zlib1g-dev]
command: make && cp NAME "NAME-$REPROSIGN_VERSION-linux"
outputs: [NAME-*-linux]
tarball: true
END`, "NAME", name))
		dist := releaseTag(t, one, name, version)
		checkRelease(t, one, dist, 2)
		harness.Expect(t, one.Run(t, dist+"/*-linux --version 2>&1 || "+dist+"/*-linux -v"), version)
	})

	t.Run("Go", func(t *testing.T) {
		const name, version = "go-md2man", "2.0.7"
		harness.Succeed(t, t.TempDir(), nil, "bash", "-euo", "pipefail", "-c", `cp -r --no-preserve=mode "$(go mod download -json "$0" | sed -n 's/.*"Dir": "\(.*\)".*/\1/p')" "$1"`,
			"github.com/cpuguy83/go-md2man/v2@v"+version, filepath.Join(one.Guide.Dir, "home", name))
		dist := releaseTag(t, one, name, version)
		checkRelease(t, one, dist, 2)
		harness.Expect(t, one.Run(t, "echo '# Title' | "+dist+"/*_linux_amd64"), ".TH Title")
	})
}

// releaseTag commits a directory, tags and submits it, and returns the directory with the result.
func releaseTag(t *testing.T, m *harness.Machine, dir, version string) (dist string) {
	t.Helper()
	dist = "dist-" + dir
	said := m.Run(t, fmt.Sprintf(`(cd %[1]s && git init -q && git add -f . && git commit -q -m Import && git tag --sign -m Release v%[2]s)
reprosign submit git+file:///home/%[1]s@v%[2]s --suite releases --wait --out %[3]s`, dir, version, dist))
	harness.Expect(t, said, "publisher chose")
	return dist
}

// checkRelease checks a directory of --out with reprosign, gpg and sqv, and that every agent built
// these files, also the one that the quorum did not wait for.
func checkRelease(t *testing.T, m *harness.Machine, dist string, files int) {
	t.Helper()
	said := m.Run(t, `dist=`+dist+`
reprosign verify --dir $dist --trust reprosign/policy.json
export GNUPGHOME=$(mktemp -d /srv/gpg.XXXXXX)
echo disable-dirmngr >$GNUPGHOME/gpg.conf
gpg --no-autostart --import reprosign/certificates/releases.asc
for signature in $dist/*.asc; do
	gpg --no-autostart --verify $signature ${signature%.asc}
	sqv --keyring reprosign/certificates/releases.asc $signature ${signature%.asc}
done`)
	if got := strings.Count(said, "gpg: Good signature"); got != files {
		t.Errorf("%d files are signed, want %d:\n%s", got, files, said)
	}
	status := awaitAllVotes(t, m, dist)
	if got := len(regexp.MustCompile(`"view": ?"agrees"`).FindAllString(status, -1)); got != 3 {
		t.Errorf("%d of 3 agents agree:\n%s", got, status)
	}
}

// debianUpstream returns a function that unpacks the upstream source of one of some packages on
// the machine, into a directory with its name. A mirror may lack the files of some.
func debianUpstream(t *testing.T, m *harness.Machine) func(t *testing.T, among ...string) (name, version string) {
	t.Helper()
	codename, err := setup.DebianRelease()
	testkit.Check(t, err)
	archives, err := setup.DebianArchives(codename)
	testkit.Check(t, err)
	apt, err := apt.Open(t.Context(), sources.Config{Archives: archives, Architecture: "amd64", Cache: t.TempDir()})
	testkit.Check(t, err)
	t.Cleanup(apt.Close)
	original := regexp.MustCompile(`_([0-9.]+)\.orig\.tar\.(gz|xz|bz2)$`)
	return func(t *testing.T, among ...string) (name, version string) {
		t.Helper()
		for _, name := range among {
			plans, err := apt.Plan(t.Context(), sources.Target{Name: name})
			if err != nil {
				t.Log(err)
				continue
			}
			for _, s := range plans[0].Recipe.Sources {
				found := original.FindStringSubmatch(s.Name)
				if found == nil {
					continue
				}
				unpack := fmt.Sprintf("curl -fsSL -o %[1]s %[2]s && echo '%[3]s %[1]s' | sha256sum -c && mkdir %[4]s && tar -xf %[1]s -C %[4]s --strip-components=1 --no-same-owner",
					s.Name, s.URLs[0], s.SHA256, name)
				said, err := m.Command(unpack).CombinedOutput()
				if err == nil {
					return name, found[1]
				}
				t.Logf("%s: %v: %s", name, err, said)
			}
		}
		t.Fatalf("the mirror has the source of none of %q", among)
		return "", ""
	}
}
