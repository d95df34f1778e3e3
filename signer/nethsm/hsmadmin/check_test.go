package hsmadmin

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

// tamper sends requests, each "METHOD path body", as somebody with other tools would. Those that
// begin with ~ are sent by the administrator of the namespace.
func (s *backedUpSigner) tamper(t *testing.T, requests ...string) {
	t.Helper()
	succeed(t, s.command(t, func(d *Device) error {
		for _, text := range requests {
			user, kind := administrator, Admin
			if rest, inside := strings.CutPrefix(text, "~"); inside {
				user, kind, text = d.Wanted.NamespaceAdmin, NamespaceAdmin, rest
			}
			passphrases, err := d.Passphrases(t.Context(), kind)
			succeed(t, err)
			parts := strings.SplitN(text+" ", " ", 3)
			r, answer := httptest.NewRequest(parts[0], "/api/v1/"+parts[1], strings.NewReader(parts[2])), httptest.NewRecorder()
			r.Header.Set("Content-Type", "application/json")
			r.SetBasicAuth(user, passphrases[0])
			s.first.ServeHTTP(answer, r)
			if answer.Code >= 300 {
				t.Fatalf("%s: status %d %s", text, answer.Code, answer.Body)
			}
		}
		return nil
	}, "first", "second"))
}

func (s *backedUpSigner) rewrite(t *testing.T, old, with string) {
	t.Helper()
	succeed(t, os.WriteFile(s.path(setup.SignerFile), []byte(strings.Replace(s.text(t), old, with, 1)), 0o600))
}

func (s *backedUpSigner) check(t *testing.T, holders ...string) (r Report, err error) {
	t.Helper()
	err = s.command(t, func(d *Device) error { r, err = d.Check(t.Context(), d.HasAdmin()); return err }, holders...)
	return r, err
}

// expectFindings compares the warnings and worse, as "level: text", with patterns.
func expectFindings(t *testing.T, r Report, err error, patterns ...string) {
	t.Helper()
	succeed(t, err)
	var lines []string
	for _, f := range r.Findings {
		if f.Level.AtLeast(health.Warning) {
			lines = append(lines, string(f.Level)+": "+f.Text)
			if f.Advice == "" {
				t.Errorf("no advice for %q", f.Text)
			}
		}
	}
	for _, pattern := range patterns {
		if i := slices.IndexFunc(lines, regexp.MustCompile(pattern).MatchString); i >= 0 {
			lines = slices.Delete(lines, i, i+1)
		} else {
			t.Errorf("expected a finding like %q", pattern)
		}
	}
	for _, line := range lines {
		t.Errorf("unexpected finding %q", line)
	}
}

func keyWithTags(id, tags string) string {
	return fmt.Sprintf(`~POST keys/generate {"type":"Curve25519","mechanisms":["EdDSA_Signature"],"id":%q,"restrictions":{"tags":[%s]}}`, id, tags)
}

func userWithRole(user, role, passphrase string) string {
	return fmt.Sprintf(`PUT users/%s {"realName":"x","role":%q,"passphrase":%q}`, user, role, passphrase)
}

func TestACheckOnlyReadsAndSaysWhatItCouldNotSee(t *testing.T) {
	t.Parallel()
	s := newBackedUpSigner(t)
	s.first.SetFault(func(r *http.Request) *nethsmtest.Fault {
		if r.Method != http.MethodGet {
			t.Errorf("the check sent %s %s", r.Method, r.URL.Path)
		}
		return nil
	})
	r, err := s.check(t, "first", "third")
	expectFindings(t, r, err)
	if len(r.Unchecked) > 0 {
		t.Errorf("with shares it did not check %q", r.Unchecked)
	}
	r, err = s.check(t)
	expectFindings(t, r, err)
	if unchecked := strings.Join(r.Unchecked, "\n"); !strings.Contains(unchecked, "firmware") || !strings.Contains(unchecked, "who else") {
		t.Errorf("without shares it did not check %q, expected the firmware and other users", r.Unchecked)
	}
}

func TestACheckReportsAllDifferencesAndRightsAtOnce(t *testing.T) {
	t.Parallel()
	const passphrase = "of somebody else"
	s := newBackedUpSigner(t)
	s.addKey(t, "testing")
	s.tamper(t,
		keyWithTags("untagged", ""), keyWithTags("former", `"releases"`), keyWithTags("foreign", `"other"`), keyWithTags("harmless", `"retired"`),
		"~PUT users/releases~signer/tags/other",
		"~DELETE keys/testing", keyWithTags("testing", `"releases"`),
		"~"+userWithRole("releases~second", "Operator", passphrase), "~PUT users/releases~second/tags/releases",
		"~"+userWithRole("releases~harmless", "Operator", passphrase),
		"~"+userWithRole("releases~former", "Administrator", passphrase),
		userWithRole("former", "Administrator", passphrase), userWithRole("outside", "Operator", passphrase),
		userWithRole("elsewhere~admin", "Administrator", passphrase),
		`PUT config/time {"time":"2001-02-03T04:05:06Z"}`, `PUT config/unattended-boot {"status":"on"}`,
	)
	s.rewrite(t, "[nethsm]", "[nethsm]\nboot = 'attended'")
	visible := []string{
		"problem: .*can use key untagged.*no tag", "problem: .*can use key former", "problem: .*can use key foreign",
		"problem: .*has the tag other", "stopped: key testing .* is not the key of", "problem: .*clock shows 2001",
	}
	r, err := s.check(t)
	expectFindings(t, r, err, visible...)
	r, err = s.check(t, "first", "second")
	expectFindings(t, r, err, append(visible,
		"problem: operator releases~second can sign anything with key stable", "problem: operator releases~second .* key testing",
		"problem: user releases~former is another administrator", "warning: user former is another administrator", "problem: .*boot is unattended",
	)...)
}

func TestAnAdministratorAsTheSignersUserDoesNotHideOtherFindings(t *testing.T) {
	t.Parallel()
	s := newBackedUpSigner(t)
	passphrase, err := os.ReadFile(s.path("private/signer/passphrase"))
	succeed(t, err)
	s.tamper(t, "~DELETE users/releases~signer", "~"+userWithRole("releases~signer", "Administrator", strings.TrimSpace(string(passphrase))),
		"~PUT keys/stable/restrictions/tags/other")
	for _, holders := range [][]string{nil, {"first", "second"}} {
		r, err := s.check(t, holders...)
		expectFindings(t, r, err, `problem: .*releases~signer has the role "Administrator"`, "problem: key stable has the tag other")
	}
}

func TestACheckFindsCopiesOfAKeyAndNeedlessMechanisms(t *testing.T) {
	t.Parallel()
	s := newBackedUpSigner(t)
	imported := fmt.Sprintf(`{"type":"Curve25519","mechanisms":["EdDSA_Signature"],"restrictions":{"tags":[%%q]},"private":{"data":%q}}`,
		base64.StdEncoding.EncodeToString(make([]byte, ed25519.SeedSize)))
	s.tamper(t, "~PUT keys/imported "+fmt.Sprintf(imported, "releases"))
	s.addKey(t, "imported")
	s.tamper(t, "~PUT keys/twice "+fmt.Sprintf(imported, "other"), "PUT keys/imported "+fmt.Sprintf(imported, "other"),
		`~POST keys/generate {"type":"RSA","length":1024,"mechanisms":["RSA_Decryption_RAW"],"id":"rsa","restrictions":{"tags":["releases"]}}`)
	s.rewrite(t, "[[certificate]]", fmt.Sprintf("[[certificate]]\nfile = %q\nkey = 'rsa'\n[[certificate]]", s.path("rsa.asc")))
	r, err := s.check(t, "first", "second")
	expectFindings(t, r, err, "problem: key twice is a copy of key imported", "problem: key imported outside of the namespace is a copy",
		"stopped: key rsa lacks the mechanism RSA_Signature_PKCS1", "warning: key rsa also allows RSA_Decryption_RAW", "rsa.asc is missing")
}

func TestACheckReportsTheKnownFaultsOfAFirmware(t *testing.T) {
	t.Parallel()
	for version, expected := range map[string][]string{
		"2.0": {"warning: .*copies that key", "tags it lacks"}, "2.2": {"copies that key", "TPM", "tags it lacks"}, "3.0": {"RSA", "TPM", "tags it lacks"},
		"4.0": {"tags it lacks", "internal ports"}, "5.0": {"tags it lacks", "internal ports", "cannot complete an update"}, "5.1": nil, "10.0": nil,
	} {
		r, err := newBackedUpSigner(t, nethsmtest.WithVersion(version)).check(t, "first", "second")
		expectFindings(t, r, err, expected...)
		if (len(r.Unchecked) > 0) != (version == "10.0") {
			t.Errorf("firmware %s: it did not check %q", version, r.Unchecked)
		}
	}
}

func TestADeviceWithAnotherTLSKeyGetsNoRequest(t *testing.T) {
	t.Parallel()
	s, other := newBackedUpSigner(t), listen(t, nethsmtest.New())
	other.SetFault(func(r *http.Request) *nethsmtest.Fault {
		t.Errorf("the check sent %s %s", r.Method, r.URL.Path)
		return nil
	})
	s.rewrite(t, s.first.URL, other.URL)
	r, err := s.check(t, "first", "second")
	expectFindings(t, r, err, "stopped: the TLS key .* has changed: it is "+other.Trust)

	other.SetFault(nil)
	s.rewrite(t, s.first.Trust, s.first.Trust+","+other.Trust)
	r, err = s.check(t)
	expectFindings(t, r, err, "stopped: .*not the expected device")
	if !slices.ContainsFunc(r.Findings, func(f health.Finding) bool { return strings.Contains(f.Text, "also accepts "+s.first.Trust) }) {
		t.Errorf("the unused pin is not among %v", r.Findings)
	}
}

func TestTheClockOfALockedDeviceIsStillChecked(t *testing.T) {
	t.Parallel()
	s := newBackedUpSigner(t)
	s.tamper(t, `PUT config/time {"time":"2001-02-03T04:05:06Z"}`, "POST lock")
	r, err := s.check(t)
	expectFindings(t, r, err, `stopped: .*"Locked"`, "problem: .*clock")
}

func TestACheckThatCannotAskIsAnErrorAndNoResult(t *testing.T) {
	t.Parallel()
	s := newBackedUpSigner(t)
	if _, err := s.check(t, "first"); err == nil {
		t.Error("one share of two: got no error")
	}
	s.first.SetFault(func(r *http.Request) *nethsmtest.Fault {
		if strings.HasSuffix(r.URL.Path, "/public.pem") {
			return &nethsmtest.Fault{Status: http.StatusInternalServerError}
		}
		return nil
	})
	if _, err := s.check(t); !errors.Is(err, key.ErrUnavailable) {
		t.Errorf("got %v, expected ErrUnavailable", err)
	}
	s.first.SetFault(nil)
	s.rewrite(t, "[nethsm]", "[nethsm]\nboot = 'sometimes'")
	if _, err := s.check(t); failure.StatusOf(err) != failure.Usage {
		t.Errorf("got %v, expected an error in the settings", err)
	}
}

func TestACheckReportsABackupThatWouldNotHelp(t *testing.T) {
	t.Parallel()
	s := newBackedUpSigner(t)
	s.addKey(t, "testing")
	expect := func(patterns ...string) {
		t.Helper()
		r, err := s.check(t)
		expectFindings(t, r, err, patterns...)
	}
	succeed(t, os.Truncate(s.newest(t), 100))
	expect("warning: .*cannot be used.*truncated")
	succeed(t, os.Remove(s.newest(t)))
	expect("warning: key testing was added .* after the last backup")
	dir := filepath.Dir(s.newest(t))
	succeed(t, os.Rename(s.newest(t), filepath.Join(dir, "000100-20010203T040506Z.bkp")))
	expect("warning: .*made on 2001-02-03")
	succeed(t, os.RemoveAll(dir))
	expect("warning: .*no backup")
	s.tamper(t, "DELETE users/releasesBackup")
	expect("warning: .*no backup", "problem: .*does not have the passphrase of user releasesBackup")
}
