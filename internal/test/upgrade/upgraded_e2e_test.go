//go:build e2e

package upgrade_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// upgraded is an installation that a released version created, with the current programs
// running on it.
type upgraded struct {
	dir        string
	settings   string // of the publisher
	url        string // of the dashboard
	signer     *harness.Unit
	mapAddress func(then string) string // maps a recorded address to the address in use now
	promised   []byte                   // the signer's promises before the upgrade
}

const promisesFile = "state/signer/promises.jsonl"

// upgrade unpacks the state that the released version then stored, and starts the programs
// in the directory today on it.
func upgrade(t *testing.T, then released, today string) *upgraded {
	t.Helper()
	u := layOut(t, then)
	u.prepare(t, then, today)

	start := func(name, program string) *harness.Unit {
		return harness.StartUnit(t, u.dir, name, program, "--config", u.path(name+"/config.toml"))
	}
	harness.StartUnit(t, u.dir, "softhsm", "reprosign-softhsm", "--state", u.path("hsm/state"), "--listen", u.mapAddress(thenHSM))
	start("coordinator", "reprosign-coordinator")
	u.signer = start("signer", "reprosign-signer")
	for _, name := range []string{"alpha", "beta", "gamma"} {
		start(name, "reprosign-rebuilder")
	}
	board := postgrestest.Address(t)
	harness.StartUnit(t, u.dir, "dashboard", "reprosign-dashboard", "--listen", board, "--database-dsn-file", u.path("state/coordinator/dashboard.dsn"))
	u.url = "http://" + board
	return u
}

// prepare installs the programs in the directory today, and restores the recorded database
// where a coordinator keeps its own PostgreSQL.
func (u *upgraded) prepare(t *testing.T, then released, today string) {
	t.Helper()
	testkit.Check(t, os.Symlink(today, u.path("bin")))
	postgres, err := postgres.StartPostgres(t.Context(), postgres.Options{Dir: u.path("state/coordinator/postgresql")})
	testkit.Check(t, err)
	harness.RestoreDatabase(t, then.dir, postgres)
	testkit.Check(t, postgres.Stop())
}

// Addresses in the recorded settings of released versions.
const (
	thenHSM     = "127.0.0.1:28443"
	thenBus     = "127.0.0.1:28422"
	thenSigner  = "127.0.0.1:28465"
	thenArchive = "127.0.0.1:28481"
)

// layOut unpacks the recorded installation with three rebuilders.
func layOut(t *testing.T, then released) *upgraded {
	t.Helper()
	u := layOutState(t, then, "publisher/config.toml")
	u.promised = u.read(t, promisesFile)
	// Keep a copy of the earlier builds as the published files, because the rebuilders
	// clear their spools.
	testkit.Check(t, os.CopyFS(u.path("published"), os.DirFS(u.path("alpha/spool"))))
	return u
}

// layOutState unpacks the files that the released version then stored, and adapts their
// paths and ports.
func layOutState(t *testing.T, then released, settings string) *upgraded {
	t.Helper()
	dir := installationDir(t)
	then.unpack(t, "state.tar.gz", dir)
	u := &upgraded{dir: dir, settings: settings}
	u.mapAddress = u.relocate(t)
	return u
}

// installationDir returns an empty directory that other users can traverse, because builds
// and PostgreSQL run as other users.
func installationDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "reprosign-released-") //nolint:usetesting // the parent of t.TempDir is private
	testkit.Check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	testkit.Check(t, os.Chmod(dir, 0o711))
	return dir
}

// relocate rewrites the settings for the installation's current directory, and replaces
// each recorded address with a free one. It returns the mapping of addresses.
func (u *upgraded) relocate(t *testing.T) (now func(then string) string) {
	t.Helper()
	goCommand, err := exec.LookPath("go")
	testkit.Check(t, err)
	addresses := map[string]string{}
	now = func(then string) string {
		if addresses[then] == "" {
			addresses[then] = postgrestest.Address(t)
		}
		return addresses[then]
	}
	for _, name := range u.find(t, "*.toml", "*/*.toml") {
		// With the recorded drain time, a restart would cut builds off.
		text := strings.NewReplacer("@DIR@", u.dir, "@GO@", goCommand, `drain = "2s"`, `drain = "60s"`).Replace(string(u.read(t, name)))
		u.write(t, name, []byte(regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllStringFunc(text, now)))
	}
	return now
}

func (u *upgraded) path(name string) string { return filepath.Join(u.dir, name) }

// find returns the names of the files that match patterns. It fails the test if there are
// none.
func (u *upgraded) find(t *testing.T, patterns ...string) (names []string) {
	t.Helper()
	for _, pattern := range patterns {
		found, err := fs.Glob(os.DirFS(u.dir), pattern)
		testkit.Check(t, err)
		names = append(names, found...)
	}
	if len(names) == 0 {
		t.Fatalf("no file matches %q", patterns)
	}
	return names
}

func (u *upgraded) read(t *testing.T, name string) []byte {
	t.Helper()
	return contentOf(t, u.dir, name)
}

func (u *upgraded) write(t *testing.T, name string, data []byte) {
	t.Helper()
	testkit.Check(t, os.WriteFile(u.path(name), data, 0o644))
}

// From reprosign help exit-codes.
const (
	statusRefused     = 3
	statusUnreachable = 5
	statusAlarm       = 7
)

// runProgram runs a program in the installation's directory and returns its standard
// output.
func (u *upgraded) runProgram(t *testing.T, program string, args ...string) string {
	t.Helper()
	return u.runProgramWithStatus(t, 0, program, args...)
}

// runProgramWithStatus is like [upgraded.runProgram] for a program that must exit with
// status. It retries while the program reports that a server is unreachable, because the
// processes may still be starting.
func (u *upgraded) runProgramWithStatus(t *testing.T, status int, program string, args ...string) string {
	t.Helper()
	var out, stderr bytes.Buffer
	testkit.Await(t, "the exit status", func() error {
		out.Reset()
		stderr.Reset()
		cmd := exec.CommandContext(t.Context(), u.path("bin/"+program), args...)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = u.dir, []string{"HOME=" + u.dir}, &out, &stderr
		err := cmd.Run()
		if cmd.ProcessState.ExitCode() == status {
			return nil
		}
		err = errors.Join(fmt.Errorf("%s %s, want status %d:\n%s%s", program, strings.Join(args, " "), status, &out, &stderr), err)
		if cmd.ProcessState.ExitCode() != statusUnreachable {
			t.Fatal(err)
		}
		return err
	})
	return strings.TrimSpace(out.String())
}

// reprosign runs reprosign with the publisher's recorded settings.
func (u *upgraded) reprosign(t *testing.T, args ...string) string {
	t.Helper()
	return u.runProgram(t, "reprosign", append(args, "--config", u.settings)...)
}

// get fetches path from the dashboard.
func (u *upgraded) get(t *testing.T, path string) []byte {
	t.Helper()
	return u.fetch(t, u.url+"/"+path)
}

// fetch retries a GET request until the status is 200, and returns the body.
func (u *upgraded) fetch(t *testing.T, url string) (data []byte) {
	t.Helper()
	client := &http.Client{Timeout: harness.RequestTimeout}
	defer client.CloseIdleConnections()
	testkit.Await(t, "an answer over HTTP", func() error {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		data, err = io.ReadAll(response.Body)
		if err == nil && response.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s: %s", url, response.Status, data)
		}
		return err
	})
	return data
}

// device returns the configuration with which user connects to the HSM.
func (u *upgraded) device(t *testing.T, user, passphrase string) nethsm.Config {
	t.Helper()
	var settings struct {
		NetHSM struct{ URL, Trust string }
	}
	testkit.Check(t, toml.Unmarshal(u.read(t, "signer/config.toml"), &settings))
	trust, err := nethsm.ParseTrust(settings.NetHSM.Trust)
	testkit.Check(t, err)
	return nethsm.Config{URL: settings.NetHSM.URL, Trust: trust, User: user, Passphrase: func() (string, error) { return passphrase, nil }}
}

// makeKey generates a key for the signer in the HSM.
func (u *upgraded) makeKey(t *testing.T, id string) {
	t.Helper()
	login := strings.Fields(string(u.read(t, "hsm/ns.netrc"))) // machine, login and password, each before its value
	admin, err := nethsm.OpenAdmin(u.device(t, login[3], login[5]))
	testkit.Check(t, err)
	defer admin.Close()
	testkit.Await(t, "a new key in the HSM", func() error {
		return admin.GenerateKey(t.Context(), nethsm.KeySpec{ID: id, Type: nethsm.Curve25519, Tags: []string{"releases"}})
	})
}

// wantSignatures checks how many signatures the HSM has made with a key, by its own count.
func (u *upgraded) wantSignatures(t *testing.T, id string, want uint64) {
	t.Helper()
	device, err := nethsm.Open(u.device(t, "releases~signer", strings.TrimSpace(string(u.read(t, "signer/passphrase")))))
	testkit.Check(t, err)
	defer device.Close()
	if made, err := device.Signatures(t.Context(), id); err != nil || made != want {
		t.Errorf("the HSM counts %d signatures with the key %s, want %d: %v", made, id, want, err)
	}
}

// shownRelease is the part of the JSON output of reprosign status that the tests read.
type shownRelease struct {
	Newest attest.Digest
	State  string
	Reason string
	Votes  []struct{ Rebuilder, View string }
}

// votes returns the view of each vote, in the order of the output.
func (s shownRelease) votes() (views []string) {
	for _, v := range s.Votes {
		views = append(views, v.View)
	}
	return views
}

func (u *upgraded) status(t *testing.T, release attest.Digest) shownRelease {
	t.Helper()
	var s shownRelease
	testkit.Check(t, json.Unmarshal([]byte(u.reprosign(t, "status", release.String(), "-o", "json")), &s))
	return s
}

// await polls the status of release until ok returns true.
func (u *upgraded) await(t *testing.T, release attest.Digest, what string, ok func(shownRelease) bool) (s shownRelease) {
	t.Helper()
	testkit.Await(t, "the state of a release", func() error {
		s = u.status(t, release)
		if !ok(s) {
			return fmt.Errorf("release %s is not %s: %+v", release.Short(), what, s)
		}
		return nil
	})
	return s
}
