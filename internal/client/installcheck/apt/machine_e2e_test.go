//go:build e2e

package apt

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// machine runs the real apt with the working directory as its root, and serves the
// subdirectory www over HTTP.
type machine struct {
	t        *testing.T
	dir, url string
}

// recorder is the file name of a script that stands in for reprosign-verify. The name needs
// quoting.
const recorder = `it's 100%41 ä;#`

func newMachine(t *testing.T) *machine {
	t.Helper()
	m := &machine{t: t, dir: t.TempDir()}
	t.Chdir(m.dir)
	t.Setenv("APT_CONFIG", m.dir+"/apt.conf")
	m.url = serve(t, http.FileServer(http.Dir(m.dir+"/www")).ServeHTTP)
	for _, dir := range []string{"etc/apt/apt.conf.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "var/log/apt"} {
		testkit.Check(t, os.MkdirAll(dir, 0o755))
	}
	m.write("var/lib/dpkg/status", "")
	m.write("apt.conf", fmt.Sprintf(`Dir "%[1]s/"; Dir::State::status "%[1]s/var/lib/dpkg/status"; Dir::Bin::dpkg "/bin/true";
APT::Architecture "amd64"; APT::Sandbox::User "root"; DPkg::Inhibit-Shutdown "false";
Acquire::Languages "none"; Acquire::http::Proxy "DIRECT";
`, m.dir))
	return m
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func (m *machine) write(name, text string) {
	m.t.Helper()
	testkit.Check(m.t, os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o755))
}

func (m *machine) run(command ...string) {
	m.t.Helper()
	if out, err := exec.CommandContext(m.t.Context(), command[0], command[1:]...).CombinedOutput(); err != nil {
		m.t.Fatalf("%q: %v\n%s", command, err, out)
	}
}

// use replaces apt's sources with the flat repositories at urls.
func (m *machine) use(urls ...string) {
	var sources strings.Builder
	for _, url := range urls {
		fmt.Fprintf(&sources, "deb [trusted=yes] %s ./\n", url)
	}
	m.write("etc/apt/sources.list", sources.String())
}

// entry returns the entry of version 1 of a package, and serves its file in both repositories.
// The content need not be a package, because dpkg never runs.
func (m *machine) entry(name, content string) string {
	digest := attest.SHA256([]byte(content))
	for _, repository := range []string{"checked", "other"} {
		m.write(fmt.Sprintf("www/%s/%v.deb", repository, digest), content)
	}
	return fmt.Sprintf("Package: %s\nVersion: 1\nArchitecture: all\nFilename: %v.deb\nSize: %d\nSHA256: %[2]v\n", name, digest, len(content))
}

// publish writes a Release file and its one list.
func (m *machine) publish(dir, name string, entries ...string) {
	list := strings.Join(entries, "\n")
	m.write(filepath.Join("www", dir, name), list)
	m.write(filepath.Join("www", dir, "Release"), fmt.Sprintf("Date: Wed, 01 Jan 2020 00:00:00 UTC\nSHA256:\n %v %d %s\n", attest.SHA256([]byte(list)), len(list), name))
}

// enable installs the hooks and runs apt-get update. The hooks run the recorder script,
// which succeeds for apt-download, and otherwise saves its input and fails.
func (m *machine) enable() {
	m.t.Helper()
	m.write(recorder, "#!/bin/sh\n[ \"$2\" = apt-download ] && exit\ncat >"+m.dir+"/\"$*\"\nexit 1\n")
	for _, h := range testkit.Must(Manager{}.Hooks(m.t.Context(), []string{filepath.Join(m.dir, recorder)})) {
		m.write(h.Path, string(h.Content))
	}
	m.run("apt-get", "update")
}

// begin runs apt-get until the hook stops it, and returns the transaction that the hook's
// input describes.
func (m *machine) begin(args ...string) installcheck.Transaction {
	m.t.Helper()
	out, stopped := exec.CommandContext(m.t.Context(), "apt-get", append([]string{"--yes"}, args...)...).CombinedOutput()
	input, err := os.Open("hook apt")
	if err != nil || stopped == nil {
		m.t.Fatalf("the hook did not stop apt-get %q:\n%s", args, out)
	}
	defer input.Close()
	testkit.Check(m.t, os.Remove(input.Name()))
	return testkit.Must(Manager{}.Begin(m.t.Context(), input))
}

// sourcesOf groups the stored indexes of s, and treats those at location as verified.
func sourcesOf(s installcheck.Store, location string) (sources installcheck.Sources) {
	for _, x := range s.Indexes() {
		if x.Main == "" {
			continue
		}
		if x.IsAt(location) {
			sources.Verified = append(sources.Verified, x)
		} else {
			sources.Others = append(sources.Others, x)
		}
	}
	return sources
}

// listed is the outcome for a package that needs evidence, because only the checked repository lists it.
const listed = "has an entry"

// want runs apt-get with args, assumes that no package has evidence, and checks that
// exactly the packages in want remain refused. Each value of want is a substring of the
// package's error, or the constant listed.
func (m *machine) want(location string, want map[string]string, args ...string) {
	m.t.Helper()
	t := m.begin(args...)
	sources := sourcesOf(t, location)
	packages, err := t.Packages(m.t.Context(), sources)
	testkit.Check(m.t, err)
	refused := map[*installcheck.Package]error{}
	for _, p := range packages {
		refused[p] = p.Err
		if p.Err == nil {
			refused[p] = errors.New(listed)
		}
	}
	t.Reconsider(m.t.Context(), sources, refused)
	got := map[string]string{}
	for p, reason := range refused {
		got[p.Name] = reason.Error()
	}
	if !maps.EqualFunc(got, want, strings.Contains) {
		m.t.Errorf("apt-get %q:\n got %q\nwant %q", args, got, want)
	}
}
