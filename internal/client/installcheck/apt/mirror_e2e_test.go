//go:build e2e

package apt

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// errUnavailable stands for all errors that callers do not tell apart.
var errUnavailable = errors.New("unavailable")

func (m *machine) mirror(location string) installcheck.Mirror {
	return testkit.Must(testkit.Must(Manager{}.Open(m.t.Context())).Mirror(location))
}

func withCredentials(url, credentials string) string {
	return strings.Replace(url, "//", "//"+credentials+"@", 1)
}

// wantFiles fetches files. Those without an error must contain their name, and else only blanks.
func wantFiles(t *testing.T, from installcheck.Mirror, limit int64, want map[string]error) {
	t.Helper()
	calls := 0
	from.Fetch(t.Context(), slices.Sorted(maps.Keys(want)), limit, func(path string, data []byte, err error) {
		calls++
		if err != nil && !errors.Is(err, installcheck.ErrMissing) && !errors.Is(err, installcheck.ErrTooLarge) {
			err = errors.Join(errUnavailable, err)
		}
		if !errors.Is(err, want[path]) || err == nil && strings.TrimSpace(string(data)) != path || strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%s: got %.20q, %v; want the error %v", path, data, err, want[path])
		}
	})
	if calls != len(want) {
		t.Errorf("got %d calls for %d files", calls, len(want))
	}
}

func writeForEver(w http.ResponseWriter) {
	for block := make([]byte, 64<<10); ; {
		if _, err := w.Write(block); err != nil {
			return
		}
	}
}

func TestE2EBadAnswersDoNotHideGoodOnes(t *testing.T) {
	const limit = 2 * smallFileSize
	m := newMachine(t)
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Cache-Control") != "no-cache" {
			t.Errorf("a proxy may answer %s from its cache", r.URL)
		}
		switch name := path.Base(r.URL.Path); name {
		case "big":
			fmt.Fprint(w, name, strings.Repeat(" ", limit-len(name)))
		case "cut":
			w.Header().Set("Content-Length", "100")
			fmt.Fprint(w, name)
		case "endless", "endless-too":
			writeForEver(w)
		case "failing":
			w.WriteHeader(http.StatusInternalServerError)
		case "forbidden":
			w.WriteHeader(http.StatusForbidden)
		case "missing":
			http.NotFound(w, r)
		case "moved":
			http.Redirect(w, r, "/elsewhere/missing", http.StatusFound)
		default:
			fmt.Fprint(w, name)
		}
	})
	m.use(url)
	wantFiles(t, m.mirror(url), limit, map[string]error{
		"a": nil, "big": nil, "z": nil, "cut": errUnavailable, "failing": errUnavailable,
		"endless": installcheck.ErrTooLarge, "endless-too": errSkipped,
		"missing": installcheck.ErrMissing, "forbidden": installcheck.ErrMissing, "moved": installcheck.ErrMissing,
	})
}

func TestE2EHugeLocalFileIsNotRead(t *testing.T) {
	m := newMachine(t)
	m.write("huge", "")
	testkit.Check(t, os.Truncate("huge", 1<<40))
	m.use("file:" + m.dir)
	wantFiles(t, m.mirror("file:"+m.dir), 100, map[string]error{"huge": installcheck.ErrTooLarge})
}

func TestE2ECredentialsOfAptAreUsed(t *testing.T) {
	m := newMachine(t)
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "user" || password != "secret@:" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, "file")
	})
	m.use(withCredentials(url, "user:secret%40%3a"))
	wantFiles(t, m.mirror(url), 100, map[string]error{"file": nil})
	m.use(withCredentials(url, "user:wrong-secret"))
	wantFiles(t, m.mirror(url), 100, map[string]error{"file": errUnavailable})
	m.use(url)
	m.write("etc/apt/auth.conf.d/a.conf", "machine "+url+" login user password secret@:\n")
	wantFiles(t, m.mirror(url), 100, map[string]error{"file": nil})
}

func TestE2ESettingsOfTheRunningAptCount(t *testing.T) {
	m := newMachine(t)
	location := m.offer([]string{m.entry("ours", "ours")}, nil)
	m.run("apt-get", "install", "--download-only", "ours")
	proxy := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte(`user:secret";#`)) {
			w.WriteHeader(http.StatusProxyAuthRequired)
		}
		fmt.Fprint(w, "proxied")
	})
	testkit.Check(t, os.Rename("var/lib/apt/lists", "var/lib/apt/Ann's lists"), os.Rename("etc/apt/sources.list", "etc/apt/moved.list"))
	m.write("etc/apt/sources.list.d/unused.list", "damaged\n")
	m.write("more.conf", `Dir::State::lists "Ann's lists"; Dir::Etc::sourcelist "moved.list"; Dir::Etc::sourceparts "-";`)
	m.write("etc/apt/apt.conf.d/proxy", `Acquire::http::Proxy::127.0.0.1 "DIRECT";`)
	begun := m.begin("install", "ours", "-c", "more.conf", "-o", "APT::Status-Fd=1", "-qq",
		"-o", "Acquire::http::Proxy::127.0.0.1=", "-o", "Acquire::http::Proxy="+withCredentials(proxy, `user:secret";#`))
	sources := sourcesOf(begun, location)
	packages := testkit.Must(begun.Packages(t.Context(), sources))
	testkit.Check(t, packages[0].Err)
	wantFiles(t, sources.Verified[0].Mirror, 100, map[string]error{"proxied": nil})
}

func TestE2EDownloadsDoNotRunAsRoot(t *testing.T) {
	testkit.Require(t, testkit.Root)
	m := newMachine(t)
	m.write("etc/apt/apt.conf.d/user", `APT::Sandbox::User "_apt";`)
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		owner, _ := exec.CommandContext(r.Context(), "ss", "-Hnte", "src", r.RemoteAddr).Output()
		if !strings.Contains(string(owner), "uid:") { // ss leaves out 0
			t.Errorf("root has connected: %s", owner)
		}
		fmt.Fprint(w, "file")
	})
	m.use(url)
	wantFiles(t, m.mirror(url), 100, map[string]error{"file": nil})
}
