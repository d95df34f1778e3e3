package gpgagent

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rsa"
	"errors"
	"io"
	"math/big"
	"strings"
	"testing"
	"unicode"
)

func answering(text string, out io.Writer) *session {
	return newSession(struct {
		io.Reader
		io.Writer
	}{strings.NewReader(text), out})
}

func TestAnswersBeyondTheProtocolAreRefused(t *testing.T) {
	for name, text := range map[string]string{
		"long line":  "D " + strings.Repeat("x", maxLine) + "\nOK\n",
		"much data":  strings.Repeat("D "+strings.Repeat("x", 900)+"\n", maxData/900+1) + "OK\n",
		"many lines": strings.Repeat("# \n", maxLines) + "OK\n",
		"escape":     "D %4\nOK\n",
		"word":       "OKAY\n",
		"number":     "ERR x\n",
		"question":   "INQUIRE PASSPHRASE\nOK\n",
	} {
		if _, err := answering(text, io.Discard).read(nil); !errors.Is(err, errProtocol) {
			t.Errorf("%s: got error %v, expected %v", name, err, errProtocol)
		}
	}
}

func TestTheLongestPINFitsInALine(t *testing.T) {
	var out bytes.Buffer
	err := answering("", &out).respond(bytes.Repeat([]byte("\n"), MaxPIN), true)
	if line, rest, _ := strings.Cut(out.String(), "\n"); err != nil || len(line) >= maxLine || rest != "END\n" {
		t.Errorf("got %q and error %v, expected one line and END", out.String(), err)
	}
}

func TestNumbersInSignaturesGetTheirFullLength(t *testing.T) {
	public := &rsa.PublicKey{N: big.NewInt(0xffffff)}
	for answer, expected := range map[string]string{"2:ab": "\x00ab", "4:\x00abc": "abc"} {
		if got, err := parseSignature(public, []byte("(7:sig-val(3:rsa(1:s"+answer+")))")); string(got) != expected {
			t.Errorf("%q: got %q and error %v, expected %q", answer, got, err, expected)
		}
	}
}

func FuzzAnswer(f *testing.F) {
	f.Add("S INQUIRE_MAXLEN 255\nINQUIRE PASSPHRASE\n# comment\nD (7:sig-val(5:eddsa(1:r1:%25)(1:s1:%0A)))\nOK\n")
	f.Add("D (10:public-key(3:ecc(5:curve7:Ed25519)(1:q33:@" + strings.Repeat("q", 32) + ")))\nOK\n")
	f.Add("D (10:public-key(3:rsa(1:n256:" + strings.Repeat("\xff", 256) + ")(1:e1:\x03)))\nOK\n")
	f.Add("S KEYINFO 00 T D276 OPENPGP.1 - - - - -\nOK\nS SERIALNO D276\nOK\nS CHV-STATUS +1+127+127+127+3+0+3\nOK\n")
	f.Add("ERR 67108875 Bad \x1b[2Jpassphrase <GPG Agent>\n")
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = answering(text, io.Discard).locate("00")
		r, err := answering(text, io.Discard).read(func(string) ([]byte, error) { return []byte("PIN"), nil })
		if err != nil && strings.ContainsFunc(err.Error(), unicode.IsControl) || len(r.data) > maxData {
			t.Fatalf("got %d bytes and error %q", len(r.data), err)
		}
		if public, err := parsePublicKey(r.data); err == nil && len(Keygrip(public)) != keygripLength {
			t.Fatalf("key %v has no keygrip", public)
		}
		if signature, err := parseSignature(ed25519.PublicKey{}, r.data); err == nil && len(signature) < ed25519.SignatureSize {
			t.Fatalf("signature of %d bytes", len(signature))
		}
	})
}
