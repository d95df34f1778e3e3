//go:build long

package e2e_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// commandIn returns the first line of a file of the project that begins with a pattern.
func commandIn(t *testing.T, file, pattern string) string {
	t.Helper()
	text, err := os.ReadFile(testkit.Path(file))
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^` + pattern + `.*$`).Find(text)
	if line == nil {
		t.Fatalf("%s has no line that begins with %s", file, pattern)
	}
	return string(line)
}

// firstInstallation starts the installation of the manual's first page on a machine that says it
// runs a release of Debian. Debian's mirror is reached over HTTP. Its services for snapshots and
// .buildinfo files are unavailable: HTTPS ends at a proxy on loopback.
func firstInstallation(t *testing.T, codename string) *machine {
	t.Helper()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "tests do not contact this service", http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	one := newConnectedGuide(t, "one").machines["one"]
	one.run(t, `printf 'ID=debian\nVERSION_CODENAME=`+codename+`\n' >/srv/os-release`)
	one.mounts = "mount --bind /srv/os-release /etc/os-release"
	one.env = []string{"HTTPS_PROXY=" + proxy.URL, "NO_PROXY=", "no_proxy=", "XDG_CACHE_HOME=/home/.cache"}

	const page = "docs/start/one-machine.md"
	defer lockPorts(t)()
	one.run(t, commandIn(t, page, "reprosign init ")+" --snapshots debian") // the default, which run would turn off
	one.start(t, commandIn(t, page, "reprosign run "))
	one.ready(t)
	one.env = append(one.env, "REPROSIGN_CONFIG=/home/reprosign/config.toml")
	return one
}

func TestLongExampleOfTheREADMEIsSignedOnDebian12And13(t *testing.T) {
	example := commandIn(t, "README.md", "reprosign submit pkg:")
	t.Run("Debian 13", func(t *testing.T) {
		expect(t, firstInstallation(t, "trixie").run(t, example), "signed, verified")
	})
	t.Run("Debian 12", func(t *testing.T) {
		one := firstInstallation(t, "bookworm")
		printed := one.run(t, example)
		t.Log(printed)
		expect(t, printed, "signed, verified")

		// This version has the year of its build in the program, so nobody can reproduce it.
		printed = one.run(t, "! reprosign submit pkg:deb/debian/hello --suite stable --wait")
		t.Log(printed)
		expect(t, printed, "likely cause: A date differs, in usr/bin/hello", "/releases/")
	})
}
