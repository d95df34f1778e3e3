//go:build e2e

package hsmadmin_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/signer/nethsm/hsmadmin"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

// generated matches the passphrases that reprosign generates.
var generated = regexp.MustCompile(`[A-Z2-7]{26}`)

// newJoiningSite has the files that init and join write before they prepare the device.
func newJoiningSite(t *testing.T, sealed bool) *fixture {
	t.Helper()
	s := newFixture(t)
	s.write(passphraseFile, strings.Repeat("S", 26)+"\n")
	if !sealed {
		s.write("private/hsm/namespace-admin", strings.Repeat("N", 26)+"\n")
		s.write("known", knownPassphrase+"\n")
	}
	return s
}

func (s *fixture) prepare(ctx context.Context, sealed bool) error {
	flag := s.withKnown
	if sealed {
		flag = s.withHolders
	}
	return s.command(func(d *hsmadmin.Device) error { return d.Prepare(ctx) }, flag)
}

// moveTo gives the device another address. The map gets each generated passphrase that is sent there.
func (s *fixture) moveTo() map[string]bool {
	seen := map[string]bool{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		_, login, _ := r.BasicAuth()
		s.serving.Lock()
		for _, passphrase := range generated.FindAllString(login+" "+string(body), -1) {
			seen[passphrase] = true
		}
		s.serving.Unlock()
		s.ServeHTTP(w, r)
	}))
	s.Cleanup(server.Close)
	s.edit(s.url, server.URL)
	s.url = server.URL
	return seen
}

// expectUseless fails if the device takes one of the passphrases, for a user or as its unlock or backup passphrase.
func (s *fixture) expectUseless(passphrases map[string]bool, flags ...func(*hsmadmin.Access)) {
	s.Helper()
	s.must(s.command(func(d *hsmadmin.Device) error {
		admin, err := d.Admin(s.Context())
		if err != nil {
			return err
		}
		for passphrase := range passphrases {
			for _, user := range []string{"admin", "releases~admin", "releases~signer", "releasesBackup"} {
				request, answer := httptest.NewRequest(http.MethodGet, "/api/v1/keys", nil), httptest.NewRecorder()
				request.SetBasicAuth(user, passphrase)
				s.ServeHTTP(answer, request)
				if answer.Code != http.StatusUnauthorized {
					s.Errorf("user %s has a passphrase that the earlier address has seen", user)
				}
			}
			if admin.SetUnlockPassphrase(s.Context(), passphrase, passphrase) == nil {
				s.Error("the earlier address has seen the unlock passphrase")
			}
			if admin.SetBackupPassphrase(s.Context(), passphrase, passphrase) == nil {
				s.Error("the earlier address has seen the backup passphrase")
			}
		}
		return nil
	}, flags...))
}

func TestE2EACorrectedAddressGetsNoPassphraseThatTheWrongOneHasSeen(t *testing.T) {
	t.Parallel()
	for name, sealed := range map[string]bool{"sealed": true, "in files": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newJoiningSite(t, sealed)
			wrong := s.moveTo()
			s.must(s.prepare(t.Context(), sealed))
			if len(wrong) < 4 {
				t.Fatalf("the wrong address has seen only %d passphrases", len(wrong))
			}
			s.replaceDevice()
			s.moveTo()
			if !sealed {
				s.expectError(s.prepare(t.Context(), sealed), "write new passphrases into their files")
				s.write("known", "chosen after the correction\n")
			}
			s.must(s.prepare(t.Context(), sealed))
			if sealed {
				s.expectUseless(wrong)
			} else {
				s.expectUseless(wrong, s.withKnown)
			}
		})
	}
}

func TestE2EAPartlyPreparedDeviceGetsNewPassphrasesAtItsNewAddress(t *testing.T) {
	t.Parallel()
	for _, sealed := range []bool{true, false} {
		// Preparing makes fewer changes than these, so the last case interrupts nothing.
		for changes := 1; changes <= 8; changes++ {
			t.Run(fmt.Sprintf("sealed %v, after %d changes", sealed, changes), func(t *testing.T) {
				t.Parallel()
				s := newJoiningSite(t, sealed)
				earlier := s.moveTo()
				ctx, crash := context.WithCancel(t.Context())
				defer crash()
				left := changes
				s.device.SetFault(func(r *http.Request) *nethsmtest.Fault {
					if r.Method != http.MethodGet {
						left--
					}
					if left > 0 {
						return nil
					}
					crash()
					return &nethsmtest.Fault{DropAnswer: true}
				})
				_ = s.prepare(ctx, sealed)
				s.serving.Lock() // The device finishes the last request.
				s.device.SetFault(nil)
				s.serving.Unlock()
				s.moveTo()
				s.must(s.prepare(t.Context(), sealed))
				var flags []func(*hsmadmin.Access)
				if !sealed {
					flags = append(flags, s.withKnown)
				}
				s.expectUseless(earlier, flags...)
				s.must(s.setup(hsmadmin.SetupOptions{}, flags...))
				s.expectSigning(s.read(passphraseFile))
			})
		}
	}
}

func TestE2EAnAddressThatNeverAnsweredCostsNoPassphrase(t *testing.T) {
	t.Parallel()
	s := newJoiningSite(t, false)
	before := s.read(passphraseFile)
	s.device.SetFault(func(*http.Request) *nethsmtest.Fault { return &nethsmtest.Fault{Drop: true} })
	s.expectError(s.prepare(t.Context(), false), "unavailable")
	s.device.SetFault(nil)
	s.moveTo()
	s.must(s.prepare(t.Context(), false), s.prepare(t.Context(), false))
	if s.read(passphraseFile) != before {
		t.Error("the signer's passphrase was replaced")
	}
}
