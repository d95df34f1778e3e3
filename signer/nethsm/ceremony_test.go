package nethsm_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

func is(passphrase string) nethsm.Passphrase {
	return func() (string, error) { return passphrase, nil }
}

// newDevice starts a new NetHSM, which is recognized by what it shows.
func newDevice(t *testing.T) nethsm.Ceremony {
	t.Helper()
	server := httptest.NewTLSServer(nethsmtest.New())
	t.Cleanup(server.Close)
	trust, err := nethsm.Identify(t.Context(), server.URL)
	if err != nil {
		t.Fatal(err)
	}
	return nethsm.Ceremony{
		URL: server.URL, Trust: trust, Namespace: "example",
		Unlock: is("unlock passphrase"), Administrator: is("admin passphrase"), NamespaceAdmin: is("inner passphrase"), Operator: is("operator passphrase"),
	}
}

func certify(ctx context.Context, d nethsm.Ceremony) (fingerprint string, err error) {
	held, err := nethsm.Hold(ctx, d)
	if err != nil {
		return "", err
	}
	defer held.Close()
	certificate, err := held.Certify(ctx, "stable", "Example", 24*time.Hour)
	if err != nil {
		return "", err
	}
	return certificate.Fingerprint(), nil
}

func TestACeremonyContinuesWhereItStoppedAndMakesOneCertificate(t *testing.T) {
	steps := 0
	for stop := 1; ; stop++ {
		// Each time the ceremony is interrupted after one more step, then held to its end twice.
		d := newDevice(t)
		ctx, cancel := context.WithCancel(t.Context())
		done := 0
		d.Step = func(string) {
			done++
			if done == stop {
				cancel()
			}
		}
		_, err := certify(ctx, d)
		cancel()
		if done < stop {
			steps = done
			break
		}
		if err != nil && !errors.Is(err, context.Canceled) {
			t.Fatalf("interrupted after step %d: %v", stop, err)
		}
		d.Step = nil
		first, err := certify(t.Context(), d)
		if err != nil {
			t.Fatalf("after step %d: %v", stop, err)
		}
		if second, err := certify(t.Context(), d); err != nil || second != first {
			t.Errorf("after step %d: certificates %s and %s, %v", stop, first, second, err)
		}
	}
	if steps < 4 {
		t.Errorf("only %d steps were told", steps)
	}
}

func TestNamespaceOfAnotherInstallationIsLeftAlone(t *testing.T) {
	d := newDevice(t)
	if _, err := certify(t.Context(), d); err != nil {
		t.Fatal(err)
	}
	d.NamespaceAdmin = is("another passphrase")
	if _, err := certify(t.Context(), d); !errors.Is(err, key.ErrUnauthorized) || !strings.Contains(err.Error(), "choose another namespace") {
		t.Errorf("got %v", err)
	}
}

func TestALockedDeviceIsForAPersonToUnlock(t *testing.T) {
	d := newDevice(t)
	if _, err := certify(t.Context(), d); err != nil {
		t.Fatal(err)
	}
	admin, err := nethsm.OpenAdmin(nethsm.Config{URL: d.URL, Trust: d.Trust, User: "admin", Passphrase: d.Administrator})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	users, err := admin.ListUsers(t.Context())
	if err != nil || !slices.Contains(users, "example~signer") {
		t.Errorf("users are %q, %v", users, err)
	}
	if err := admin.Lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := certify(t.Context(), d); !errors.Is(err, key.ErrLocked) || !strings.Contains(err.Error(), "unlock it") {
		t.Errorf("got %v", err)
	}
}
