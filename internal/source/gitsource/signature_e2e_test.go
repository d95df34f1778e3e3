//go:build e2e

package gitsource_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
)

// wantVerdict verifies a tag with the present state of a key. An empty refusal expects success.
func wantVerdict(t *testing.T, tag string, k *gitsourcetest.Key, refusal string) {
	t.Helper()
	got, err := verify(t, tag, readKeys(t, k.Public))
	if refusal != "" {
		wantError(t, err, gitsource.ErrUntrusted, refusal)
	} else if err != nil || got.Fingerprint() != k.Fingerprint {
		t.Errorf("got %v, %v, want %s", got, err, k.Fingerprint)
	}
}

// at sets the clock of gpg to the start of a year.
func at(k *gitsourcetest.Key, year string) { k.Configure("faked-system-time " + year + "0101T000000!") }

// edit types answers into gpg --edit-key.
func edit(k *gitsourcetest.Key, answers ...string) {
	k.GPG(strings.Join(answers, "\n")+"\nsave\n", "--command-fd=0", "--edit-key", k.Fingerprint)
	k.Export()
}

func TestE2ETagsVerifyWithEachStrongAlgorithm(t *testing.T) {
	t.Parallel()
	r := emptyRepository(t)
	for _, args := range [][]string{{"-t", "rsa", "-b", "2048"}, {"-t", "ecdsa", "-b", "256"}, {"-t", "ecdsa", "-b", "521"}} {
		k := gitsourcetest.NewSSHKey(t, args...)
		wantVerdict(t, signedTag(r, k), k, "")
	}
	_, err := gitsource.ReadKeys(gitsourcetest.NewSSHKey(t, "-t", "rsa", "-b", "1024").Public)
	wantError(t, err, gitsource.ErrMalformed, "1024 bits")

	for algorithm, refusal := range map[string]string{"rsa2048": "", "nistp256": "", "nistp384": "", "rsa1024": "1024 bits", "dsa1024": "too weak"} {
		k := gitsourcetest.NewOpenPGPKey(t, algorithm, "sign", "never")
		wantVerdict(t, signedTag(r, k), k, refusal)
		if _, err := gitsource.CheckKey(readKeys(t, k.Public)[0]); (err == nil) != (refusal == "") {
			t.Errorf("%s: got %v", algorithm, err)
		}
		if algorithm != "rsa2048" {
			continue
		}
		for setting, refusal := range map[string]string{
			"textmode": "", "emit-version\ncomment Hello": "", "digest-algo SHA1": "SHA-1, which is too weak",
			"digest-algo RIPEMD160": "invalid signature", "sig-notation !a@example.org=b": "critical notation",
		} {
			k.Configure(setting)
			wantVerdict(t, signedTag(r, k), k, refusal)
		}
	}
}

func TestE2EAKeyMustBeValidWhenItSigns(t *testing.T) {
	t.Parallel()
	r, k := emptyRepository(t), gitsourcetest.NewOpenPGPKey(t, "ed25519", "sign", "20220101T000000")
	at(k, "2021")
	early := signedTag(r, k)
	wantVerdict(t, early, k, "")
	if end, err := gitsource.CheckKey(readKeys(t, k.Public)[0]); err != nil || !end.Equal(time.Date(2022, 1, 1, 0, 0, 0, 0, time.UTC)) {
		t.Errorf("got the end %v, %v", end, err)
	}

	at(k, "2023")
	k.GPG("", "--quick-set-expire", k.Fingerprint, "never")
	late := signedTag(r, k)
	wantVerdict(t, late, k, "if the key was renewed")
	k.Export()
	wantVerdict(t, early, k, "")
	wantVerdict(t, late, k, "")

	at(k, "2025")
	last := signedTag(r, k)
	at(k, "2024")
	const superseded, compromised = "2", "1" // in the menu of gpg
	edit(k, "revkey", "y", superseded, "", "y")
	wantVerdict(t, late, k, "")
	wantVerdict(t, last, k, "revoked at 2024-01-01")

	stolen := gitsourcetest.NewOpenPGPKey(t)
	at(stolen, "2021")
	tag := signedTag(r, stolen)
	before := readKeys(t, stolen.Public)
	at(stolen, "2024")
	edit(stolen, "revkey", "y", compromised, "", "y")
	_, err := verify(t, tag, append(before, readKeys(t, stolen.Public)...))
	wantError(t, err, gitsource.ErrUntrusted, "is revoked")
}

func TestE2ESubkeysSignForTheirCertificate(t *testing.T) {
	t.Parallel()
	r, k := emptyRepository(t), gitsourcetest.NewOpenPGPKey(t, "ed25519", "cert", "never")
	_, err := gitsource.CheckKey(readKeys(t, k.Public)[0])
	wantError(t, err, gitsource.ErrMalformed, "no key for signatures")

	var tags []string
	for _, year := range []string{"2021", "2022"} {
		at(k, year)
		k.GPG("", "--quick-add-key", k.Fingerprint, "ed25519", "sign", "never")
		tags = append(tags, signedTag(r, k))
	}
	wantVerdict(t, tags[0], k, "which the policy does not name")
	k.Export()
	wantVerdict(t, tags[0], k, "")

	at(k, "2023")
	edit(k, "key 1", "revkey", "y", "0", "", "y")
	wantVerdict(t, tags[0], k, "is revoked")
	wantVerdict(t, tags[1], k, "")
	edit(k, "revkey", "y", "1", "", "y")
	wantVerdict(t, tags[1], k, "is revoked")
}

func TestE2EStoredKeysHaveOnlyWhatVerifies(t *testing.T) {
	t.Parallel()
	k, friend := gitsourcetest.NewOpenPGPKey(t), gitsourcetest.NewOpenPGPKey(t)
	want := slices.Concat(readKeys(t, k.Public), readKeys(t, friend.Public))
	at(k, "2021")
	k.GPG("", "--quick-add-key", k.Fingerprint, "cv25519", "encr", "never")
	k.Export()
	friend.GPG(string(k.Public), "--import")
	friend.GPG("", "--quick-sign-key", k.Fingerprint)
	certified := friend.GPG("", "--export", "--armor", k.Fingerprint)
	for _, file := range []string{certified + string(friend.Public), friend.GPG("", "--export", k.Fingerprint) + friend.GPG("", "--export", friend.Fingerprint)} {
		got := readKeys(t, []byte(file))
		if len(got) != 2 || !got[0].Equal(want[0]) || !got[1].Equal(want[1]) {
			t.Errorf("got %v, want the bytes of %v", got, want)
		}
	}
	if again := readKeys(t, want[0].OpenPGP); !bytes.Equal(again[0].OpenPGP, want[0].OpenPGP) {
		t.Error("a stored key changes when it is read again")
	}
	_, err := gitsource.ReadKeys([]byte(k.GPG("", "--export-secret-keys")))
	wantError(t, err, gitsource.ErrMalformed, "secret key")
}
