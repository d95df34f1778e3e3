package sealed_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The files in testdata were written once and are never made again: they stand for files that users
// have stored. The holders have keys of age, ssh-ed25519, ssh-rsa and post-quantum age.
const (
	golden        = "testdata/v1.sealed"
	goldenContent = "This file must open in twenty years.\n"
)

func privateKey(t *testing.T, path string) *sealed.PrivateKey {
	t.Helper()
	key, err := sealed.ReadPrivateKey(write(t, read(t, path)), nil) // Git does not keep the mode
	testkit.Check(t, err)
	return key
}

func parse(t *testing.T, text string) *sealed.File {
	t.Helper()
	f, err := sealed.Parse([]byte(text))
	testkit.Check(t, err)
	return f
}

// between returns the part of a text from one mark up to the next.
func between(text, from, to string) string {
	text = text[strings.Index(text, from):]
	return text[:strings.Index(text, to)]
}

func TestAFileOfVersion1StillOpens(t *testing.T) {
	f := parse(t, read(t, golden))
	if expected := "25d8e61364f91d4cfddfb2c172b71213"; f.Fingerprint() != expected {
		t.Errorf("the fingerprint is %s, expected %s", f.Fingerprint(), expected)
	}
	var files []string
	for _, name := range f.Names() {
		holder, line, err := f.DecryptShare(privateKey(t, "testdata/"+name+".key"))
		testkit.Check(t, err)
		if expected := read(t, "testdata/"+name+".share"); holder != name || string(line) != expected {
			t.Errorf("%s has the share %q, expected %s with %q", holder, line, name, expected)
		}
		files = append(files, write(t, string(line)))
	}
	expectContent(t, golden, sealed.Shares{Files: files[:3]}, goldenContent)
	expectContent(t, golden, sealed.Shares{Files: files[1:]}, goldenContent)
}

func TestAFileThatIsNotIntactIsRefusedWithTheReason(t *testing.T) {
	text := read(t, golden)
	replace := func(old, with string) string { return strings.Replace(text, old, with, 1) }
	for expected, data := range map[string]string{
		"it is not a sealed file":          "",
		"it is a share":                    read(t, "testdata/first.share"),
		"changed to CRLF":                  strings.ReplaceAll(text, "\n", "\r\n"),
		"upgrade reprosign":                replace("/v1\n", "/v2\n"),
		"an encrypted part is missing":     text[:len(text)-10],
		"does not match its checksum":      text[:len(text)-60] + "A" + text[len(text)-60:],
		"text was added or changed":        text + "\n",
		"the threshold is missing":         replace("threshold 3", "threshold 0"),
		"the threshold is 5":               replace("threshold 3", "threshold 5"),
		`a line "digest" is missing`:       replace(between(text, "digest ", "key "), ""),
		"a SHA-256 digest is missing":      replace("digest ", "digest 00"),
		"the holder first is named twice":  replace("holder second", "holder first"),
		"is not one line of 1 to 255 byte": replace("label ", "label \x1b[2J"),
	} {
		_, err := sealed.Parse([]byte(data))
		expectError(t, err, expected)
	}
}

func TestEachHolderNoticesAChangedHeader(t *testing.T) {
	h := three(t)
	path := seal(t, secret, h.Group)
	text, shares := read(t, path), h.Shares(t, path, "first", "second")
	for _, changed := range []string{
		strings.Replace(text, h.Group.Holders[2].Keys[0], three(t).Group.Holders[2].Keys[0], 1),
		strings.Replace(text, "label a test", "label something harmless", 1),
		strings.Replace(text, between(text, "holder third", "key "), "holder third\ndigest "+strings.Repeat("0", 64)+"\n", 1),
	} {
		_, _, err := parse(t, changed).DecryptShare(privateKey(t, h.Dir+"/first.key"))
		expectError(t, err, "was made for another header")
		_, err = open(t, write(t, changed), shares)
		expectError(t, err, "was made for another header")

		// Shares that claim to be for this header give the key, but not the passphrase.
		var adapted sealed.Shares
		for _, file := range shares.Files {
			adapted.Files = append(adapted.Files, write(t, forge(read(t, file), fingerprintPart, parse(t, changed).Fingerprint())))
		}
		_, err = open(t, write(t, changed), adapted)
		expectError(t, err, "was changed by someone without them")
	}
}

func TestAHolderDoesNotDecryptTheShareOfOneFileForAnother(t *testing.T) {
	h := three(t)
	valuable, harmless := read(t, seal(t, secret, h.Group)), read(t, seal(t, "", h.Group))
	mixed := strings.Replace(harmless, between(harmless, "share first", "share second"), between(valuable, "share first", "share second"), 1)
	_, line, err := parse(t, mixed).DecryptShare(privateKey(t, h.Dir+"/first.key"))
	expectError(t, err, "belongs to another sealed file")
	if line != nil {
		t.Errorf("got %q, expected no share", line)
	}
}

func TestAHolderDoesNotDecryptAnotherMessageAsAShare(t *testing.T) {
	h := three(t)
	age := exec.Command("age", "-a", "-R", h.Dir+"/first.pub")
	age.Stdin = strings.NewReader("a private letter\n")
	letter, err := age.Output()
	testkit.Check(t, err)
	text := read(t, seal(t, secret, h.Group))
	mixed := strings.Replace(text, between(text, "share first", "share second"), "share first\n"+string(letter), 1)
	_, line, err := parse(t, mixed).DecryptShare(privateKey(t, h.Dir+"/first.key"))
	expectError(t, err, "not a share")
	if line != nil || strings.Contains(err.Error(), "letter") {
		t.Errorf("got %q and %v, expected nothing of the message", line, err)
	}
}

func TestContentCannotBeExchangedWithoutTheKey(t *testing.T) {
	h := three(t)
	path := seal(t, secret, h.Group)
	front, _, _ := strings.Cut(read(t, path), "\ncontent ")
	_, other, _ := strings.Cut(read(t, seal(t, "other", h.Group)), "\ncontent ")
	_, other, _ = strings.Cut(other, "\n")
	changed := fmt.Sprintf("%s\ncontent %x\n%s", front, sha256.Sum256([]byte(other)), other)
	_, err := open(t, write(t, changed), h.Shares(t, path, "first", "second"))
	expectError(t, err, "was changed by someone without them")
}

func TestADamagedShareAffectsOnlyItsHolder(t *testing.T) {
	h := three(t)
	text := read(t, seal(t, secret, h.Group))
	at := strings.Index(text, "share second") - 100
	path := write(t, text[:at]+"?"+text[at+1:])
	_, _, err := parse(t, read(t, path)).DecryptShare(privateKey(t, h.Dir+"/first.key"))
	expectError(t, err, "no usable share for first")
	expectContent(t, path, h.Shares(t, path, "second", "third"), secret)
}

func FuzzParse(f *testing.F) {
	data, err := os.ReadFile(golden)
	testkit.Check(f, err)
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		if file, err := sealed.Parse(data); err == nil && !bytes.Equal(file.Bytes(), data) {
			t.Errorf("%q is encoded as %q", data, file.Bytes())
		}
	})
}
