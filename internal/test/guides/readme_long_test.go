//go:build long

package guides_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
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
func firstInstallation(t *testing.T, codename string) *harness.Machine {
	t.Helper()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "tests do not contact this service", http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	one := harness.NewConnectedGuide(t, "one").Machines["one"]
	one.Run(t, `printf 'ID=debian\nVERSION_CODENAME=`+codename+`\n' >/srv/os-release`)
	one.Mounts = "mount --bind /srv/os-release /etc/os-release"
	one.Env = []string{"HTTPS_PROXY=" + proxy.URL, "NO_PROXY=", "no_proxy=", "XDG_CACHE_HOME=/home/.cache"}

	const page = "docs/start/one-machine.md"
	defer harness.LockPorts(t)()
	one.Run(t, commandIn(t, page, "reprosign init ")+" --snapshots debian") // the default, which run would turn off
	one.Start(t, commandIn(t, page, "reprosign run "))
	one.Ready(t)
	one.Env = append(one.Env, "REPROSIGN_CONFIG=/home/reprosign/config.toml")
	return one
}

func TestLongExampleOfTheREADMEIsSignedOnDebian12And13(t *testing.T) {
	example := commandIn(t, "README.md", "reprosign submit pkg:")
	t.Run("Debian 13", func(t *testing.T) {
		harness.Expect(t, firstInstallation(t, "trixie").Run(t, example), "signed, verified")
	})
	t.Run("Debian 12", func(t *testing.T) {
		one := firstInstallation(t, "bookworm")
		printed := one.Run(t, example)
		t.Log(printed)
		harness.Expect(t, printed, "signed, verified")

		// This version has the year of its build in the program, so nobody can reproduce it.
		printed = one.Run(t, "! reprosign submit pkg:deb/debian/hello --suite stable --wait")
		t.Log(printed)
		harness.Expect(t, printed, "likely cause: A date differs, in usr/bin/hello", "/releases/")
	})
}
