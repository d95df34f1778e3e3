package hsmadmin_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/keys/sealed/sealedtest"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/hsmadmin"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

const (
	sealedFile     = "private/hsm/secrets.sealed"
	passphraseFile = "private/signer/passphrase"
	// knownPassphrase is the passphrase of every user of the device that newLegacyFixture
	// prepares.
	knownPassphrase = "known to the administrators"
)

// fixture simulates a signer's machine: a directory with its settings, a fake NetHSM, and
// the holders of the shares of its sealed file.
type fixture struct {
	*testing.T

	dir, url string
	holders  *sealedtest.Holders
	output   []string // of the last command

	serving     sync.Mutex // so that a command does not overtake the last request of one that has crashed
	device      *nethsmtest.Server
	clockOffset atomic.Int64 // how far the device's clock is ahead, in nanoseconds
}

// newFixture returns a fixture with an unprovisioned device. Its settings name the key
// "stable", which does not exist yet.
func newFixture(t *testing.T, options ...nethsmtest.Option) *fixture {
	t.Helper()
	s := &fixture{T: t, dir: t.TempDir(), holders: sealedtest.NewHolders(t, 2, "first", "second", "third")}
	s.replaceDevice(options...)
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.url = server.URL
	s.must(os.Mkdir(s.path("state"), 0o700))
	s.write(setup.SignerFile, fmt.Sprintf("state = %q\n[nethsm]\nurl = %q\ntrust = 'insecure-plain-http'\nuser = 'releases~signer'\npassphrase = %q\n%s",
		s.path("state"), s.url, s.path(passphraseFile), s.certificateTable("stable")))
	return s
}

// newSealedFixture returns a fixture on which setup has run and has sealed the secrets for
// the holders.
func newSealedFixture(t *testing.T, options ...nethsmtest.Option) *fixture {
	t.Helper()
	s := newFixture(t, options...)
	s.must(s.setup(hsmadmin.SetupOptions{}, s.withHolders))
	return s
}

// newLegacyFixture returns a fixture in the state that init left in versions without
// "reprosign hsm": the device is provisioned, but there is no sealed file. The file "known"
// holds the passphrase that a person had to remember.
func newLegacyFixture(t *testing.T) *fixture {
	t.Helper()
	return newLegacyFixtureWith(t, knownPassphrase, knownPassphrase+"\n")
}

// newLegacyFixtureWith is like newLegacyFixture, but uses passphrase for everything on the
// device, and writes saved to the passphrase files.
func newLegacyFixtureWith(t *testing.T, passphrase, saved string) *fixture {
	t.Helper()
	s := newFixture(t)
	known := func() (string, error) { return passphrase, nil }
	c := s.config("", "")
	held, err := nethsm.Hold(t.Context(), nethsm.Ceremony{
		URL: c.URL, Trust: c.Trust, Namespace: "releases", Unlock: known, Administrator: known, NamespaceAdmin: known, Operator: known,
	})
	s.must(err)
	defer held.Close()
	certificate, err := held.Certify(t.Context(), "stable", "Example", time.Hour)
	s.must(err)
	s.write("certificates/stable.asc", string(certificate.Armor()))
	for _, name := range []string{"known", passphraseFile, "private/hsm/namespace-admin"} {
		s.write(name, saved)
	}
	return s
}

func (s *fixture) replaceDevice(options ...nethsmtest.Option) {
	s.serving.Lock()
	defer s.serving.Unlock()
	clock := nethsmtest.WithClock(func() time.Time { return time.Now().Add(time.Duration(s.clockOffset.Load())) })
	s.device = nethsmtest.New(append(options, clock)...)
}

// ServeHTTP implements [http.Handler].
func (s *fixture) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.serving.Lock()
	defer s.serving.Unlock()
	s.device.ServeHTTP(skipLoginDelay{w, &s.clockOffset}, r)
}

// skipLoginDelay advances the device's clock by a second after each failed login, so that
// tests need not wait while the device locks the user out.
type skipLoginDelay struct {
	http.ResponseWriter

	clockOffset *atomic.Int64
}

// WriteHeader implements [http.ResponseWriter].
func (w skipLoginDelay) WriteHeader(status int) {
	if status == http.StatusUnauthorized {
		w.clockOffset.Add(int64(time.Second))
	}
	w.ResponseWriter.WriteHeader(status)
}

func (s *fixture) must(errs ...error) {
	s.Helper()
	if err := errors.Join(errs...); err != nil {
		s.Fatalf("%v\n%s", err, strings.Join(s.output, "\n"))
	}
}

// expectError fails the test unless err is not nil and each of parts occurs in its message
// or advice.
func (s *fixture) expectError(err error, parts ...string) {
	s.Helper()
	text := fmt.Sprint(err, failure.Advice(err))
	for _, part := range parts {
		if err == nil || !strings.Contains(text, part) {
			s.Errorf("got %s, expected an error with %q", text, part)
		}
	}
}

func (s *fixture) expectOutput(part string) {
	s.Helper()
	if said := strings.Join(s.output, "\n"); !strings.Contains(said, part) {
		s.Errorf("the command said\n%s\nexpected %q", said, part)
	}
}

func (s *fixture) path(name string) string { return filepath.Join(s.dir, name) }

func (s *fixture) read(name string) string {
	s.Helper()
	data, err := os.ReadFile(s.path(name))
	s.must(err)
	return string(data)
}

func (s *fixture) write(name, text string) {
	s.Helper()
	s.must(os.MkdirAll(filepath.Dir(s.path(name)), 0o700), os.WriteFile(s.path(name), []byte(text), 0o600))
}

// edit replaces the first occurrence of old with text in the signer's settings.
func (s *fixture) edit(old, text string) {
	s.write(setup.SignerFile, strings.Replace(s.read(setup.SignerFile), old, text, 1))
}

func (s *fixture) certificateTable(id string) string {
	return fmt.Sprintf("[[certificate]]\nfile = %q\nkey = %q\nuser_id = 'Example'\n", s.path("certificates/"+id+".asc"), id)
}

// files returns the content of all files, by path.
func (s *fixture) files() map[string]string {
	all := map[string]string{}
	s.must(fs.WalkDir(os.DirFS(s.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && entry.Name() != "lock" {
			all[name] = s.read(name)
		}
		return err
	}))
	return all
}

// expectUnchanged runs work, and fails the test if work changes a file or sends the device
// a request other than GET.
func (s *fixture) expectUnchanged(work func()) {
	s.Helper()
	before := s.files()
	s.device.SetFault(func(r *http.Request) *nethsmtest.Fault {
		if r.Method != http.MethodGet {
			s.Errorf("the device got %s %s, expected no change", r.Method, r.URL.Path)
		}
		return nil
	})
	work()
	s.device.SetFault(nil)
	if !maps.Equal(before, s.files()) {
		s.Error("files were changed")
	}
}

// withHolders is an option of command that selects the fixture's holders for the sealed
// file.
func (s *fixture) withHolders(a *hsmadmin.Access) {
	a.Holders = func(sealed.Group) (sealed.Group, error) { return s.holders.Group, nil }
}

// withKnown is an option of command that reads the administrator's and the unlock
// passphrase from the file "known".
func (s *fixture) withKnown(a *hsmadmin.Access) {
	a.Files = map[hsmadmin.Kind]string{hsmadmin.Admin: s.path("known"), hsmadmin.Unlock: s.path("known")}
}

func withNewPassphrase(a *hsmadmin.Access) { a.NewSignerPassphrase = true }

// command opens the device as a command without a terminal does, and calls work. If there
// is a sealed file, it supplies the shares of two holders. flags modify the access options,
// and the messages are recorded in s.output.
func (s *fixture) command(work func(*hsmadmin.Device) error, flags ...func(*hsmadmin.Access)) error {
	s.output = nil
	say := func(format string, args ...any) { s.output = append(s.output, fmt.Sprintf(format, args...)) }
	access := hsmadmin.Access{
		Step: say, Note: say, Hint: say, Warn: say, Sealed: func(string, *sealed.File) {},
		Read: func(_ context.Context, file, flag, _ string, _ bool) ([]byte, error) {
			if file == "" {
				return nil, fmt.Errorf("%s is required", flag)
			}
			return config.ReadPassphraseFile(file)
		},
	}
	if _, err := os.Stat(s.path(sealedFile)); err == nil {
		access.Shares = s.holders.Shares(s, s.path(sealedFile), "first", "third")
	}
	for _, flag := range flags {
		flag(&access)
	}
	settings, err := setup.ReadSigner(s.path(setup.SignerFile))
	s.must(err)
	d, err := hsmadmin.Open(settings, access)
	s.must(err)
	defer d.Close()
	return work(d)
}

func (s *fixture) setup(o hsmadmin.SetupOptions, flags ...func(*hsmadmin.Access)) error {
	return s.command(func(d *hsmadmin.Device) error { return d.Setup(s.Context(), o) }, flags...)
}

// asAdmin logs in with logIn and calls work, to simulate a manual change by an
// administrator.
func (s *fixture) asAdmin(logIn func(*hsmadmin.Device, context.Context) (*nethsm.Admin, error), work func(*nethsm.Admin) error) {
	s.Helper()
	s.must(s.command(func(d *hsmadmin.Device) error {
		c, err := logIn(d, s.Context())
		if err != nil {
			return err
		}
		return work(c)
	}))
}

func (s *fixture) config(user, passphrase string) nethsm.Config {
	trust, err := nethsm.ParseTrust("insecure-plain-http")
	s.must(err)
	return nethsm.Config{URL: s.url, Trust: trust, User: user, Passphrase: func() (string, error) { return passphrase, nil }}
}

// expectSigning fails unless a signer that starts now can sign. Its first login may be refused.
func (s *fixture) expectSigning(passphrase string) {
	s.Helper()
	device, err := nethsm.Open(s.config("releases~signer", strings.TrimSpace(passphrase)))
	s.must(err)
	defer device.Close()
	k, err := device.Open(s.Context(), "stable")
	if errors.Is(err, key.ErrUnauthorized) {
		k, err = device.Open(s.Context(), "stable")
	}
	s.must(err)
	_, err = k.Sign(s.Context(), make([]byte, key.DigestSize))
	s.must(err)
}

// expectComplete fails unless the signer can sign, and another setup has nothing to do.
func (s *fixture) expectComplete() {
	s.Helper()
	s.expectUnchanged(func() { s.must(s.setup(hsmadmin.SetupOptions{})) })
	s.expectSigning(s.read(passphraseFile))
}
