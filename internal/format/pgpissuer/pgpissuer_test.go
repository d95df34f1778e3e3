package pgpissuer_test

import (
	"bytes"
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/format/pgpissuer"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	first  = "1111111111111111"
	second = "2222222222222222"
)

// signature returns a packet of version 4 with two areas of subpackets, given in hexadecimal.
func signature(hashed, unhashed string) []byte {
	body := []byte{4, 0, 22, 8}
	for _, area := range []string{hashed, unhashed} {
		body = append(body, 0, byte(len(area)/2))
		body = append(body, testkit.Must(hex.DecodeString(area))...)
	}
	return append([]byte{0xc2, byte(len(body))}, body...)
}

func byID(id string) string { return "0910" + id }

func byFingerprint(id string) string { return "162104" + strings.Repeat("00", 12) + id }

func TestEveryKeyThatAVerifierMayTryIsNamed(t *testing.T) {
	t.Parallel()
	one := signature(byFingerprint(first), "")
	other := signature("", byID(second))
	for name, file := range map[string][]byte{
		"unprotected id":  signature(byFingerprint(first), byID(second)),
		"critical id":     signature(byID(first)+"0990"+second, ""),
		"two packets":     slices.Concat(one, other),
		"two blocks":      slices.Concat(openpgp.Armor(one), openpgp.Armor(other)),
		"version 3":       slices.Concat(one, testkit.Must(hex.DecodeString("880f030500"+"00000000"+second))),
		"version 6":       slices.Concat(one, testkit.Must(hex.DecodeString("c22f06001b08"+"00000023"+"222106"+second+strings.Repeat("00", 24)+"00000000"))),
		"white space":     bytes.ReplaceAll(openpgp.Armor(slices.Concat(one, other)), []byte("\n"), []byte(" \n\n")),
		"Windows endings": bytes.ReplaceAll(openpgp.Armor(slices.Concat(one, other)), []byte("\n"), []byte("\r\n")),
	} {
		got, err := pgpissuer.KeyIDs(file)
		if !slices.Equal(got, []pgpissuer.KeyID{first, second}) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

func TestWhatCouldHideASignatureIsRefused(t *testing.T) {
	t.Parallel()
	known := signature(byID(first), "")
	armored := string(openpgp.Armor(known))
	for name, file := range map[string]string{
		"nothing":              "",
		"no issuer":            string(known) + string(signature("", "")),
		"wildcard":             string(signature(byID(first), byID("0000000000000000"))),
		"long id":              string(signature(byID(first), "0a10"+second+"00")),
		"compressed packet":    string(known) + "\xc8\x01\x00",
		"cut short":            string(known) + string(known[:8]),
		"text after the block": armored + "text\n",
		"data as a header":     strings.Replace(armored, "\n", "\nwhYEABYI\n", 1),
		"data after checksum":  strings.Replace(armored, "-----END", "whYEABYI\n-----END", 1),
		"too large":            strings.Repeat(string(known), pgpissuer.MaxSignatures/len(known)+1),
	} {
		if got, err := pgpissuer.KeyIDs([]byte(file)); err == nil {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// newGPG returns a function that runs gpg with a new keyring and a short text as its input.
func newGPG(t *testing.T) func(args ...string) []byte {
	t.Helper()
	home := t.TempDir()
	testkit.Check(t, os.WriteFile(filepath.Join(home, "gpg.conf"), []byte("disable-dirmngr\n"), 0o600))
	t.Cleanup(func() { _ = exec.Command("gpgconf", "--homedir", home, "--kill", "all").Run() })
	return func(args ...string) []byte {
		cmd := exec.CommandContext(t.Context(), "gpg", append([]string{"--homedir", home, "--batch", "--passphrase="}, args...)...)
		cmd.Stdin = strings.NewReader("Suite: stable\n-----BEGIN PGP SIGNATURE-----\n")
		return testkit.Must(cmd.Output())
	}
}

func TestSignaturesOfGPGNameTheirKey(t *testing.T) {
	t.Parallel()
	gpg := newGPG(t)
	gpg("--quick-generate-key", "Example", "ed25519", "sign", "never")
	_, rest, _ := strings.Cut(string(gpg("--with-colons", "--list-keys")), "fpr:::::::::")
	want := pgpissuer.KeyIDOf(rest[:40])
	for _, form := range [][]string{{"--detach-sign"}, {"--armor", "--detach-sign"}, {"--comment", "a comment", "--clearsign"}} {
		got, err := pgpissuer.KeyIDs(gpg(form...))
		if !slices.Equal(slices.Compact(got), []pgpissuer.KeyID{want}) {
			t.Errorf("%v: got %v, %v; want %s", form, got, err, want)
		}
	}
}

func FuzzAnAppendedSignatureIsNamedOrRefused(f *testing.F) {
	f.Add(signature(byFingerprint(first), byID(first)))
	f.Add(openpgp.Armor(signature(byID(first), "")))
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, err := pgpissuer.KeyIDs(file); err != nil || file[0] != 0xc2 {
			return
		}
		got, err := pgpissuer.KeyIDs(slices.Concat(file, signature(byID(second), "")))
		if err == nil && !slices.Contains(got, second) {
			t.Errorf("got %v", got)
		}
	})
}
