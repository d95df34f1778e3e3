package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	domain "github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// exportOf writes packages as the dashboard does. Each is "kind name version architecture
// result state"; all are the newest.
func exportOf(t *testing.T, packages ...string) string {
	t.Helper()
	var out strings.Builder
	for _, text := range packages {
		f := strings.Fields(text)
		line, err := json.Marshal(dashboard.Package{
			Kind: f[0], Name: f[1], Version: f[2], Architecture: f[3], Result: domain.Result(f[4]), State: bus.State(f[5]),
			Suite: "stable", Release: attest.SHA256([]byte(text)), Newest: true,
		})
		testkit.Check(t, err)
		out.Write(append(line, '\n'))
	}
	return out.String()
}

// serveExport serves a dashboard that has an export, and no approvals.
func serveExport(t *testing.T, export string) (url string, asked *[]string) {
	t.Helper()
	asked = &[]string{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/v1/approvals" {
			fmt.Fprint(w, `{"approvals":[]}`)
			return
		}
		*asked = append(*asked, r.URL.String())
		fmt.Fprint(w, export)
	}))
	t.Cleanup(server.Close)
	return server.URL, asked
}

func runInstalled(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	status = run(t.Context(), append([]string{"installed"}, args...), nil, &out, &errs, nil)
	return status, out.String(), errs.String()
}

func TestInstalledReadsWhatDpkgAndPacmanInstalled(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	for _, dir := range []string{"var/lib/dpkg/info", "var/lib/dpkg/updates", "var/lib/pacman", "gpg", "hooks", "cache"} {
		testkit.Check(t, os.MkdirAll(filepath.Join(root, dir), 0o755))
	}
	config := fmt.Sprintf("[options]\nArchitecture = x86_64\nSigLevel = Never\nGPGDir = %[1]s/gpg\nHookDir = %[1]s/hooks\nLogFile = %[1]s/log\nCacheDir = %[1]s/cache\n", root)
	for file, content := range map[string]string{"var/lib/dpkg/status": "", "pacman.conf": config} {
		testkit.Check(t, os.WriteFile(filepath.Join(root, file), []byte(content), 0o644))
	}
	const files = "../../attest/packaging/testdata/"
	dpkg := []string{"dpkg", "--root=" + root, "--force-not-root", "--force-bad-path", "--force-architecture", "--force-depends", "--log=/dev/null"}
	for _, c := range [][]string{
		append(dpkg, "-i", files+"plain.deb", files+"other-name.deb", files+"rebuild.deb"),
		append(dpkg, "-r", "sesame-doc"),
		{"fakeroot", "pacman", "--config", root + "/pacman.conf", "--root", root, "--dbpath", root + "/var/lib/pacman", "-U", "--noconfirm", "-dd", "--noscriptlet", files + "plain.pkg.tar.zst"},
	} {
		if out, err := exec.CommandContext(t.Context(), c[0], c[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s (.ci/setup test installs it): %v:\n%s", c[0], err, out)
		}
	}
	url, asked := serveExport(t, exportOf(t,
		"deb sesame 1:2.3-1 amd64 equal signed", "deb libsesame5 0.7-1+b1 amd64 differs conflict", "pkg.tar.zst sesame 2.3-1 x86_64 equal signed"))
	status, out, errs := runInstalled(t, "--root", root, "--dashboard", url, "--suite", "stable")
	want := fmt.Sprintf(`not rebuilt  sesame 1:2.3-1 x86_64  (version 2.3-1: signed)
differs      libsesame5 5:0.7-1+b1 amd64  %s/releases/%v
3 packages installed: 1 signed, 1 not rebuilt, 1 differs
`, url, attest.SHA256([]byte("deb libsesame5 0.7-1+b1 amd64 differs conflict")))
	if diff := cmp.Diff(want, out); diff != "" || status != failure.OK {
		t.Errorf("exit status %d, %s (-want +got):\n%s", status, errs, diff)
	}
	if want := "/api/v1/export?suite=stable"; len(*asked) != 1 || (*asked)[0] != want {
		t.Errorf("asked for %q, want %s once", *asked, want)
	}

	_, out, errs = runInstalled(t, "--root", root, "--dashboard", url, "/usr/share/sesame")
	if !strings.HasSuffix(out, "1 package installed: 0 signed, 1 not rebuilt, 0 differ\n") {
		t.Errorf("for a file that pacman installed:\n%s%s", out, errs)
	}
	_, out, errs = runInstalled(t, "--root", root, "--dashboard", url, "sesame:amd64=1:2.3-1")
	if !strings.HasPrefix(out, "signed       sesame 1:2.3-1 amd64  "+url) {
		t.Errorf("for a signed package:\n%s%s", out, errs)
	}
	_, out, errs = runInstalled(t, "--root", root, "--dashboard", url, "libsesame5")
	if last := (*asked)[len(*asked)-1]; !strings.Contains(last, "name=libsesame5") || !strings.Contains(out, "1 package installed") {
		t.Errorf("for one package, asked for %s:\n%s%s", last, out, errs)
	}
}

const statusFile = `Package: bash
Status: install ok installed
Architecture: amd64
Version: 5.2-1
Description: shell of M` + "\xfc" + `ller
 Long.

Package: gone
Status: deinstall ok config-files
Architecture: amd64
Version: 1.0

Package: bad
Status: hold ok installed
Architecture: amd64
Version: 1.0

Package: soon
Status: install ok triggers-pending
Architecture: all
Version: 1:3.0

Package: hello
Status: install ok installed
Architecture: amd64
Version: 2.12-1
`

func TestInstalledWorksWithOrdinaryFilesAndNoNetwork(t *testing.T) {
	t.Parallel()
	export := exportOf(t, "deb bash 5.2-1 amd64 equal signed", "deb bash 5.2-1 arm64 differs conflict", "deb bad 1.0 amd64 equal withdrawn",
		"deb soon 3.0 all equal logged", "deb hello 2.10-3 amd64 equal signed", "deb other 1 amd64 equal signed", "deb hello 2.12-1 amd64 unknown expired")
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write([]byte(export)); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	want := `signed       bash 5.2-1 amd64  release b3f5cf830383
decided      soon 1:3.0 all  release 163b74412e6f
not rebuilt  hello 2.12-1 amd64  (version 2.10-3: signed)  release 65f9b79dfa2f
withdrawn    bad 1.0 amd64  release 666773e7a870
4 packages installed: 1 signed, 1 decided, 1 not rebuilt, 0 differ, 1 withdrawn
`
	for name, files := range map[string][2]string{
		"as written":      {statusFile, export},
		"Windows":         {"\ufeff" + strings.ReplaceAll(statusFile, "\n", "\r\n"), "\ufeff" + strings.ReplaceAll(export, "\n", "\r\n")},
		"no last newline": {strings.TrimSpace(statusFile), strings.TrimSpace(export)},
		"compressed":      {statusFile, packed.String()},
	} {
		dir := t.TempDir()
		for i, file := range []string{"status", "export"} {
			testkit.Check(t, os.WriteFile(filepath.Join(dir, file), []byte(files[i]), 0o644))
		}
		status, out, errs := runInstalled(t, "--all", "--dpkg-status", filepath.Join(dir, "status"), "--export", filepath.Join(dir, "export"))
		if diff := cmp.Diff(want, out); diff != "" || status != failure.OK || errs != "" {
			t.Errorf("%s: exit status %d, %s (-want +got):\n%s", name, status, errs, diff)
		}
	}
}

func TestInstalledMarksInsecureResultsAndFiltersByStatus(t *testing.T) {
	t.Parallel()
	const export = `{"name":"bash","version":"5.2-1","architecture":"amd64","kind":"deb","result":"equal","state":"signed","insecure":true}
{"name":"bad","version":"1.0","architecture":"amd64","kind":"deb","result":"differs","state":"conflict","insecure":true}
{"name":"hello","version":"2.10-3","architecture":"amd64","kind":"deb","result":"equal","state":"signed","newest":true,"insecure":true}`
	url, _ := serveExport(t, export)
	file := filepath.Join(t.TempDir(), "status")
	testkit.Check(t, os.WriteFile(file, []byte(statusFile), 0o644))
	for statuses, want := range map[string]string{
		"differs,signed": "signed       bash 5.2-1 amd64  (insecure)\ndiffers      bad 1.0 amd64  (insecure)\n",
		"not-rebuilt":    "not rebuilt  hello 2.12-1 amd64  (version 2.10-3: signed, insecure)\nnot rebuilt  soon 1:3.0 all\n",
		"withdrawn":      "",
	} {
		_, out, errs := runInstalled(t, "--dpkg-status", file, "--dashboard", url, "--status", statuses)
		if diff := cmp.Diff(want+"4 packages installed: 1 signed (1 insecure), 2 not rebuilt, 1 differs (1 insecure)\n", out); diff != "" {
			t.Errorf("--status %s: %s (-want +got):\n%s", statuses, errs, diff)
		}
	}
}

func TestInstalledSaysWhatIsWrong(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := func(name, content string) string {
		path := filepath.Join(dir, name)
		testkit.Check(t, os.WriteFile(path, []byte(content), 0o644))
		return path
	}
	status, export := file("status", statusFile), file("export", exportOf(t, "deb other 1 amd64 equal signed"))
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	busy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer busy.Close()
	empty := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/api/v1/export", "/api/v1/suites/stable":
		case "/api/v1/approvals":
			fmt.Fprint(w, `{"approvals":[]}`)
		default:
			http.NotFound(w, r)
		}
	}))
	defer empty.Close()
	for name, c := range map[string]struct {
		args []string
		code int
		want string
	}{
		"no dashboard":        {[]string{"--dpkg-status", status}, failure.Usage, "pass --dashboard URL, or --export FILE"},
		"nothing installed":   {[]string{"--root", dir, "--export", export}, failure.Usage, "no installed packages in " + dir},
		"unknown status":      {[]string{"--status", "bad"}, failure.Usage, "not-rebuilt, approved, differs, stolen or withdrawn"},
		"unknown package":     {[]string{"--dpkg-status", status, "gone"}, failure.Usage, "gone is not installed"},
		"path without lists":  {[]string{"--dpkg-status", status, "/bin/bash"}, failure.Usage, "name the package, or use --root"},
		"no status file":      {[]string{"--dpkg-status", export, "--export", export}, failure.Usage, "is it the status file of dpkg?"},
		"another file":        {[]string{"--dpkg-status", status, "--export", status}, failure.Failed, "is not a dashboard's export: package 1"},
		"other JSON":          {[]string{"--dpkg-status", status, "--export", file("json", `{"releases":[]}`)}, failure.Failed, "it has no name or no result"},
		"cut off":             {[]string{"--dpkg-status", status, "--export", file("cut", exportOf(t, "deb other 1 amd64 equal signed")[:99])}, failure.Failed, "export: package 1"},
		"other distribution":  {[]string{"--dpkg-status", status, "--export", export}, failure.OK, "is this the dashboard of your distribution?"},
		"unknown suite":       {[]string{"--dpkg-status", status, "--dashboard", empty.URL, "--suite", "nope", "bash"}, failure.Usage, `has no suite "nope"`},
		"empty suite":         {[]string{"--dpkg-status", status, "--dashboard", empty.URL, "--suite", "stable", "bash"}, failure.OK, ""},
		"suite not exported":  {[]string{"--dpkg-status", status, "--export", export, "--suite", "nope"}, failure.Usage, `no package of suite "nope", only of stable`},
		"no scheme":           {[]string{"--dpkg-status", status, "--dashboard", other.Listener.Addr().String()}, failure.Usage, "begin it with https:// or http://"},
		"another server":      {[]string{"--dpkg-status", status, "--dashboard", other.URL}, failure.Failed, "the URL of a dashboard?"},
		"dashboard with rest": {[]string{"--dpkg-status", status, "--dashboard", busy.URL}, failure.Unavailable, "pass the file with --export"},
	} {
		if code, _, errs := runInstalled(t, c.args...); code != c.code || !strings.Contains(errs, c.want) {
			t.Errorf("%s: exit status %d, want %d, with %q:\n%s", name, code, c.code, c.want, errs)
		}
	}
}

func TestInstalledPrintsAnApprovedPackageAsNotRebuilt(t *testing.T) {
	t.Parallel()
	id := attest.SHA256([]byte("approval"))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path != "/api/v1/approvals":
		case r.URL.Query().Get("before") == "":
			fmt.Fprint(w, `{"approvals":[{"name":"image.iso","state":"signed"}],"next":"?before=7"}`)
		default:
			fmt.Fprintf(w, `{"approvals":[{"id":"%v","name":"bash_5.2-1_amd64.deb","state":"signed","sentence":"approved by 2 of 3,\u001bnot rebuilt"}]}`, id)
		}
	}))
	defer server.Close()
	status := filepath.Join(t.TempDir(), "status")
	testkit.Check(t, os.WriteFile(status, []byte(statusFile), 0o600))
	_, out, errs := runInstalled(t, "--dpkg-status", status, "--dashboard", server.URL, "bash")
	expected := fmt.Sprintf(`approved     bash 5.2-1 amd64  (approved by 2 of 3, not rebuilt)  %s/approvals/%v
1 package installed: 0 signed, 0 not rebuilt, 1 approved, 0 differ
`, server.URL, id)
	if out != expected {
		t.Errorf("got\n%s%sexpected\n%s", out, errs, expected)
	}
}

func TestInstalledMarksASignedPackageOnWhichNoTwoBuildsAgree(t *testing.T) {
	t.Parallel()
	const totals = "1 package installed: 1 signed, 0 not rebuilt, 0 differ"
	status := filepath.Join(t.TempDir(), "status")
	testkit.Check(t, os.WriteFile(status, []byte("Package: bash\nStatus: install ok installed\nVersion: 1\nArchitecture: all\n"), 0o600))
	for _, c := range []struct{ comparisons, flag, want string }{
		{"built-once", "--all", "signed       bash 1 all  (built once, not compared)\n" + totals + "; 1 built once, not compared\n"},
		{"built-once", "--all=false", totals + "; 1 built once, not compared\n"},
		{"built-once reproduced built-once", "--all", "signed       bash 1 all\n" + totals + "\n"},
		{"reproduced not-reproduced", "--all=false", "signed       bash 1 all  (not reproduced)\n" + totals + "; 1 not reproduced\n"},
	} {
		var export strings.Builder
		for comparison := range strings.FieldsSeq(c.comparisons) {
			fmt.Fprintf(&export, `{"name":"bash","version":"1","architecture":"all","kind":"deb","result":"equal","state":"signed","comparison":%q}`+"\n", comparison)
		}
		url, _ := serveExport(t, export.String())
		if _, out, errs := runInstalled(t, "--dpkg-status", status, "--dashboard", url, c.flag); out != c.want {
			t.Errorf("%s with %s: got\n%s%sexpected\n%s", c.comparisons, c.flag, out, errs, c.want)
		}
	}
}
