//go:build long

package guides_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/setup"
	sources "github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// recordedSource makes the source of foo, and builds it as its builder did. The package shows the
// version of a build dependency and the build profiles, and has a file that only root can make.
const recordedSource = `mkdir -p foo-1.0/debian/source
cd foo-1.0
echo '3.0 (native)' >debian/source/format
printf 'foo (1.0) unstable; urgency=low\n\n  * First.\n\n -- A <a@example.org>  Fri, 01 Mar 2024 11:00:00 +0000\n' >debian/changelog
printf 'Source: foo\nSection: misc\nPriority: optional\nMaintainer: A <a@example.org>\nBuild-Depends: tool\nRules-Requires-Root: binary-targets\n\nPackage: foo\nArchitecture: all\nDescription: test\n' >debian/control
cat >debian/rules <<'END'
#!/usr/bin/make -f
TOOL = /usr/share/tool
clean build build-indep:
binary binary-indep:
	install -d debian/tmp debian/tmp/DEBIAN
	printf 'Package: foo\nVersion: 1.0\nArchitecture: all\nMaintainer: A <a@example.org>\nDescription: test\n' >debian/tmp/DEBIAN/control
	echo $$(cat $(TOOL)) $(DEB_BUILD_PROFILES) >debian/tmp/built
	chown 0:60 debian/tmp/built
	dpkg-deb -Znone --build debian/tmp ..
	echo foo_1.0_all.deb misc optional >debian/files
END
chmod +x debian/rules
tar -C .. -cJf ../foo_1.0.tar.xz foo-1.0
echo old >../tool
umask 022
SOURCE_DATE_EPOCH=$(dpkg-parsechangelog -S Timestamp) debian/rules binary TOOL=../tool DEB_BUILD_PROFILES=noudeb`

// recordedArchive is an archive beside Debian's, with services for snapshots and .buildinfo files.
// Its package foo was built in unstable, with a tool that is only in a snapshot of an earlier key.
type recordedArchive struct {
	*apttest.Archive

	services string      // their URL
	down     atomic.Bool // they refuse every request
}

func newRecordedArchive(t *testing.T, m *harness.Machine, debian policy.Archive) *recordedArchive {
	t.Helper()
	m.Run(t, recordedSource)
	read := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join(m.Guide.Dir, "home", name))
		testkit.Check(t, err)
		return data
	}
	tool := func(version, text string) apttest.Package {
		return apttest.Package{Name: "tool", Version: version, Files: map[string][]byte{"usr/share/tool": []byte(text)}}
	}
	built := time.Date(2024, 3, 1, 12, 0, 0, 0, time.UTC)
	a, unstable := &recordedArchive{Archive: apttest.New(t, "own")}, apttest.New(t, "unstable")
	unstable.Dir, a.Fields = a.Dir, "Origin: Example\n"
	unstable.Add(t, tool("1", "old"))
	unstable.Publish(t, built.Add(-time.Hour))
	a.Snapshot(t, built.Add(-time.Hour))
	a.Add(t, tool("2", "new"))
	a.AddSource(t, apttest.Source{Name: "foo", Version: "1.0", Fields: "Build-Depends: tool\n", Tar: read("foo_1.0.tar.xz")})
	name, deb := a.Add(t, apttest.Package{Name: "foo", Version: "1.0", Architecture: "all", Built: read("foo_1.0_all.deb")})
	a.Publish(t, built.AddDate(1, 0, 0))
	m.Run(t, fmt.Sprintf("cat %s %s %s >keyring.gpg", debianKeyring, a.Keyring, unstable.Keyring))
	a.Record(t, "f/foo/foo_1.0_all.buildinfo", fmt.Appendf(nil, `Source: foo
Architecture: all
Version: 1.0
Checksums-Sha256:
 %v %d %s
Build-Architecture: amd64
Build-Date: %s
Installed-Build-Depends: %s, tool (= 1)
Environment:
 DEB_BUILD_PROFILES="noudeb"
`, attest.SHA256(deb), len(deb), name, built.Format(time.RFC1123Z), basePackages(t, m, debian)))

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.down.Load() {
			http.Error(w, "no robots", http.StatusForbidden)
			return
		}
		a.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	a.services = server.URL
	a.Policy.SnapshotKeys = unstable.Policy.Keys
	return a
}

// basePackages returns what every .buildinfo of a release lists. fakeroot is not among them.
func basePackages(t *testing.T, m *harness.Machine, debian policy.Archive) string {
	t.Helper()
	c := sources.Config{Archives: []policy.Archive{debian}, Architecture: "amd64", Cache: filepath.Join(m.Guide.Dir, "home/cache")}
	e, err := apt.PackageEnvironment(t.Context(), c, []string{"build-essential"})
	testkit.Check(t, err)
	var installed []string
	for _, p := range e.List.Packages {
		installed = append(installed, fmt.Sprintf("%s (= %s)", p.Name, p.Version))
	}
	return strings.Join(installed, ", ")
}

// joinArchives is an editor that gives the policy the archive in own.yaml, and leaves the suite
// only that one and the release itself.
const joinArchives = `EDITOR="sed -i -e '/^archives:/r own.yaml' -e '/^  - [a-z]*-updates$/d' -e 's/^  - [a-z]*-security$/  - own/'"`

// It is not parallel, because init takes ports of the host that are free at that moment.
func TestLongAnOldPackageIsSignedOnceItsRecordedEnvironmentIsAvailable(t *testing.T) {
	release, err := setup.DebianRelease()
	testkit.Check(t, err)
	debian, err := setup.DebianArchives(release)
	if err != nil || debian == nil {
		t.Fatalf("no archives of %s (package debian-archive-keyring): %v", release, err)
	}
	one := harness.NewConnectedGuide(t, "one").Machines["one"]
	unlock := harness.LockPorts(t)
	defer unlock()
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir ./reprosign")
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	one.Start(t, "reprosign run ./reprosign")
	own := newRecordedArchive(t, one, debian[0])
	one.Ready(t)
	unlock()
	one.Run(t, fmt.Sprintf(`echo '- {name: own, format: apt, release: own, components: [main], urls: ["%[1]s"], keys: ["%[2]s"], with: [%[3]s],
  buildinfo: "%[4]s/buildinfo-pool", snapshots: "%[4]s/snapshots", built_in: [unstable], snapshot_keys: ["%[5]s"]}' >own.yaml
%[6]s reprosign policy edit --key %[7]s
reprosign policy edit --snapshots %[4]s/archive --buildinfo %[4]s/buildinfo-pool --key %[7]s`,
		own.Policy.URLs[0], own.Policy.Keys[0], release, own.services, own.Policy.SnapshotKeys[0], joinArchives, firstAdmin))

	const options = " --suite stable --cache cache --archive-keyring keyring.gpg"
	own.down.Store(true)
	harness.Expect(t, one.Run(t, "reprosign import own"+options), "uses the newest packages, because "+own.services+"/buildinfo-pool is unavailable")
	harness.Expect(t, one.Run(t, `id=$(reprosign submit pkg:deb/example/foo`+options+`)
reprosign wait "$id" || reprosign status "$id"`), "conflict")

	own.down.Store(false)
	harness.Expect(t, one.Run(t, "reprosign import own"+options), "retrying in its recorded environment", "from 1 snapshot")
	one.Run(t, "reprosign submit pkg:deb/example/foo --wait --out dist"+options+"\ncmp dist/foo_1.0_all.deb foo_1.0_all.deb")
}
