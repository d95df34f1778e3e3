package attest_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

// A withdrawal that covers files is written as it always was, so that every signer
// reads it; what it does not cover is said by one member more.
func TestOnlyTheWithdrawalOfTheReleaseAloneSaysSo(t *testing.T) {
	w := attest.Withdrawal{Role: attest.RoleAdmin, By: "admin", Release: attest.Digest{6}, Reason: "wrong suite", At: opened}
	whole, err := w.Encode()
	if err != nil || bytes.Contains(whole, []byte("onlyRelease")) {
		t.Fatalf("%s, %v", whole, err)
	}
	w.OnlyRelease = true
	limited, err := w.Encode()
	if err != nil || !bytes.Equal(bytes.Replace(limited, []byte(`,"onlyRelease":true`), nil, 1), whole) {
		t.Fatalf("%s, %v", limited, err)
	}
	if got, err := attest.ParseWithdrawal(limited); err != nil || got != w {
		t.Errorf("it reads back as %+v, %v", got, err)
	}
	for what, payload := range misspellings(t, limited) {
		if _, err := attest.ParseWithdrawal(payload); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
	said := bytes.Replace(limited, []byte(`"onlyRelease":true`), []byte(`"onlyRelease":false`), 1)
	if _, err := attest.ParseWithdrawal(said); !errors.Is(err, attest.ErrMalformed) {
		t.Errorf("said to be false: %v", err)
	}
}

func TestOnlyAnAdminsWithdrawalNamesAFile(t *testing.T) {
	w := attest.Withdrawal{Role: attest.RoleAdmin, By: "admin", File: attest.Digest{6}, Reason: "malware", At: opened}
	payload, err := w.Encode()
	if err != nil || !bytes.HasSuffix(payload, []byte(`"name":"file"}]}`)) {
		t.Fatalf("%s, %v", payload, err)
	}
	if got, err := attest.ParseWithdrawal(payload); err != nil || got != w {
		t.Errorf("it reads back as %+v, %v", got, err)
	}
	wrong := misspellings(t, payload)
	wrong["by a publisher"] = bytes.Replace(payload, []byte(`"role":"admin"`), []byte(`"role":"publisher"`), 1)
	wrong["of the release alone"] = bytes.Replace(payload, []byte(`,"reason"`), []byte(`,"onlyRelease":true,"reason"`), 1)
	for what, payload := range wrong {
		if _, err := attest.ParseWithdrawal(payload); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
	w.Release = attest.Digest{7}
	if _, err := w.Encode(); !errors.Is(err, attest.ErrMalformed) {
		t.Errorf("with a release too: %v", err)
	}
}
