package openpgp_test

import (
	"bytes"
	"crypto"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// releaseText looks like a Release file, with lines that framing must escape.
const releaseText = "Origin: Test\nSuite: stable\n\n- dash\n-----BEGIN PGP SIGNATURE-----\nSHA256:\n 00 1 main/binary-amd64/Packages\n"

// looseText has ends of lines that no signature covers.
const looseText = "Origin: Test \nDescription: \t\r\n \n- \nSuite: stable \r\n"

func inRelease(tb testing.TB, c *openpgp.Certificate, key crypto.Signer, text string) []byte {
	tb.Helper()
	signature, err := openpgp.SignText(c, key, []byte(text), fixedOptions)
	if err != nil {
		tb.Fatal(err)
	}
	message, err := openpgp.EncodeCleartext([]byte(text), signature)
	if err != nil {
		tb.Fatal(err)
	}
	return message
}

func TestCleartextGivesBackTextAndSignature(t *testing.T) {
	for _, kind := range keyKinds {
		key := kind.key(t)
		c := certify(t, key)
		for _, want := range []string{"\n", "\n\n", "a\n", "-\n", "- \u2014\n", releaseText, looseText} {
			message := inRelease(t, c, key, want)
			text, signature, err := openpgp.DecodeCleartext(message)
			if err != nil || string(text) != want {
				t.Errorf("%s: got %q, %v, want %q", kind.name, text, err, want)
				continue
			}
			said, err := openpgp.VerifyText(c, signature, text)
			if err != nil || said.Kind != openpgp.Cleartext || !said.Created.Equal(signed) {
				t.Errorf("%s: got %+v, %v for %q", kind.name, said, err, want)
			}
			if _, err := openpgp.VerifyText(c, signature, []byte("b"+want)); !errors.Is(err, openpgp.ErrBadSignature) {
				t.Errorf("%s: changed text: got %v, want ErrBadSignature", kind.name, err)
			}
		}
	}
}

// A signature over a text must not pass for one over a file, and the other way
// round: the signer decides which kind it makes.
func TestKindsOfSignaturesDoNotStandInForOneAnother(t *testing.T) {
	key := ed25519Key(t)
	c := certify(t, key)
	text, err := openpgp.SignText(c, key, []byte("a\n"), fixedOptions)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := openpgp.Verify(c, text, strings.NewReader("a")); !errors.Is(err, openpgp.ErrMalformed) {
		t.Errorf("text signature over a file: got %v, want ErrMalformed", err)
	}
	binary := sign(t, c, key, []byte("a"))
	if _, err := openpgp.VerifyText(c, binary, []byte("a\n")); !errors.Is(err, openpgp.ErrMalformed) {
		t.Errorf("file signature over a text: got %v, want ErrMalformed", err)
	}
	if _, err := openpgp.EncodeCleartext([]byte("a\n"), binary); !errors.Is(err, openpgp.ErrMalformed) {
		t.Errorf("file signature in a frame: got %v, want ErrMalformed", err)
	}
}

func TestTextsThatReadersTrimOrCutDifferentlyAreNotSigned(t *testing.T) {
	key := ed25519Key(t)
	c := certify(t, key)
	for name, text := range map[string]string{
		"empty":              "",
		"no final newline":   "Origin: Test",
		"two returns":        "Origin: Test\r\r\n",
		"blank after return": "Origin: Test\r \n",
		"carriage return":    "Origin: Test\rSuite: x\n",
		"NUL":                "Origin: Test\x00\n",
		"form feed":          "Origin: Test\n\fSuite: x\n",
		"line cut by gpg":    strings.Repeat("a", openpgp.MaxTextLine+1) + "\n",
		"more than a limit":  strings.Repeat("a\n", openpgp.MaxText/2+1),
	} {
		watched, asked := recordSigning(key)
		if _, err := openpgp.SignText(c, watched, []byte(text), fixedOptions); !errors.Is(err, openpgp.ErrMalformed) || *asked {
			t.Errorf("%s: got %v, key asked: %t, want ErrMalformed", name, err, *asked)
		}
	}
}

func TestAKeyringReturnsOnlyWhatTheSignatureCovers(t *testing.T) {
	key := ed25519Key(t)
	c := certify(t, key)
	keys, err := openpgp.ReadKeyring(c.Binary(), []string{c.PrimaryFingerprint()})
	if err != nil {
		t.Fatal(err)
	}
	message := bytes.Replace(inRelease(t, c, key, looseText), []byte("\n \n"), []byte("\n\t\t\n"), 1)
	if text, err := keys.VerifyMessage(message); err != nil || string(text) != "Origin: Test\nDescription:\n\n-\nSuite: stable\n" {
		t.Errorf("got %q, %v", text, err)
	}
}

func TestCleartextHasOneSpelling(t *testing.T) {
	key := ed25519Key(t)
	good := inRelease(t, certify(t, key), key, releaseText)
	replaced := func(old, by string) []byte {
		if bytes.Count(good, []byte(old)) == 0 {
			t.Fatalf("message has no %q", old)
		}
		return bytes.Replace(good, []byte(old), []byte(by), 1)
	}
	for name, message := range map[string][]byte{
		"empty":                nil,
		"text alone":           []byte(releaseText),
		"text before":          append([]byte("Origin: Evil\n"), good...),
		"text behind":          append(slices.Clone(good), "Origin: Evil\n"...),
		"line feed behind":     append(slices.Clone(good), '\n'),
		"twice":                slices.Concat(good, good),
		"cut short":            good[:len(good)-1],
		"CRLF":                 bytes.ReplaceAll(good, []byte("\n"), []byte("\r\n")),
		"other hash":           replaced("SHA512", "SHA256"),
		"no hash":              replaced("Hash: SHA512\n", ""),
		"second header":        replaced("Hash: SHA512\n", "Hash: SHA512\nComment: x\n"),
		"field as header":      replaced("SHA512\n\nOrigin", "SHA512\nOrigin"),
		"blank in header":      replaced("SHA512\n\n", "SHA512\n \n"),
		"escape not needed":    replaced("Suite", "- Suite"),
		"escape missing":       replaced("- - dash", "- dash"),
		"frame not escaped":    replaced("- -----BEGIN PGP SIGNATURE", "-----BEGIN PGP SIGNATURE"),
		"signature not framed": replaced("-----END", "----END"),
	} {
		if text, _, err := openpgp.DecodeCleartext(message); !errors.Is(err, openpgp.ErrMalformed) {
			t.Errorf("%s: got %q, %v, want ErrMalformed", name, text, err)
		}
	}
}

func FuzzDecodeCleartextIsIdentityOrRefused(f *testing.F) {
	key := ed25519Key(f)
	c := certify(f, key)
	f.Add(inRelease(f, c, key, releaseText))
	f.Add(inRelease(f, c, key, "\n"))
	f.Fuzz(func(t *testing.T, message []byte) {
		text, signature, err := openpgp.DecodeCleartext(message)
		if err != nil {
			return
		}
		again, err := openpgp.EncodeCleartext(text, signature)
		if err != nil || !bytes.Equal(again, message) {
			t.Fatalf("encoded again: %q, %v", again, err)
		}
	})
}
