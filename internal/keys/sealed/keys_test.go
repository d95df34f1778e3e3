package sealed_test

import (
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age/plugin"
	"golang.org/x/crypto/ssh"

	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func sshKeygen(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command("ssh-keygen", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("ssh-keygen %q: %v\n%s", args, err, out)
	}
	return string(out)
}

// sshKey returns the path of a new private key.
func sshKey(t *testing.T, kind string, args ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "id")
	sshKeygen(t, append([]string{"-q", "-t", kind, "-f", path, "-N", "", "-C", "a comment"}, args...)...)
	return path
}

// fidoKey returns a public key as ssh-keygen writes it for a token.
func fidoKey() string {
	return ssh.KeyAlgoSKED25519 + " " + base64.StdEncoding.EncodeToString(ssh.Marshal(struct {
		Type, Key, Application string
	}{ssh.KeyAlgoSKED25519, strings.Repeat("k", 32), "ssh:"})) + "\n"
}

// goldenKeys returns a public key of age, ssh-ed25519, ssh-rsa and post-quantum age.
func goldenKeys(t *testing.T) (classic, ed, rsa, pq string) {
	t.Helper()
	h := parse(t, read(t, golden)).Holders
	return h[0].Keys[0], h[1].Keys[0], h[2].Keys[0], h[3].Keys[0]
}

func TestPublicKeysAreReadAsPeopleHaveThem(t *testing.T) {
	classic, ed, rsa, pq := goldenKeys(t)
	certified := write(t, ed)
	sshKeygen(t, "-q", "-s", sshKey(t, "ed25519"), "-I", "holder", certified)
	token, err := ecdh.P256().GenerateKey(rand.Reader)
	testkit.Check(t, err)
	point := token.PublicKey().Bytes()
	tagged := plugin.EncodeRecipient("tag", append([]byte{2 + point[64]&1}, point[1:33]...))

	for name, c := range map[string]struct {
		text     string
		keys     []string
		warnings int
	}{
		"age-keygen":      {"Public key: " + classic + "\n", []string{classic}, 0},
		"post-quantum":    {pq, []string{pq}, 0},
		"hardware token":  {tagged, []string{tagged}, 0},
		"Windows":         {"\ufeff# laptop\r\n" + ed + " a comment\r\n\r\n  " + classic + " # spare\r\n", []string{ed, classic}, 0},
		"certificate":     {read(t, certified+"-cert.pub"), []string{ed}, 0},
		"the same twice":  {ed + " home\n" + ed + " office\n", []string{ed}, 0},
		"authorized_keys": {`from="192.0.2.1",command="echo a b" ` + rsa + " old\n" + fidoKey() + "cert-authority " + ed, []string{rsa}, 2},
	} {
		warnings := 0
		h, err := sealed.ReadHolder("first", write(t, c.text), func(string, ...any) { warnings++ })
		if err != nil || !slices.Equal(h.Keys, c.keys) || warnings != c.warnings {
			t.Errorf("%s: %q with %d warnings and %v, expected %q with %d", name, h.Keys, warnings, err, c.keys, c.warnings)
		}
	}
}

func TestAKeyThatCannotHoldAShareIsRefusedWithTheReason(t *testing.T) {
	classic, ed, rsa, pq := goldenKeys(t)
	private := strings.TrimSpace(between(read(t, "testdata/first.key"), "AGE-SECRET", "\n"))
	for _, c := range []struct{ file, expected string }{
		{sshKey(t, "ecdsa") + ".pub", "age cannot encrypt to a key of type ecdsa-sha2-nistp256"},
		{sshKey(t, "rsa", "-b", "1024") + ".pub", "less than 2048 bits"},
		{write(t, fidoKey()), "is on a FIDO token"},
		{"testdata/first.key", "it is a private key"},
		{"testdata/second.key", "it is a private key"},
		{private, "a private key was given in place"},
		{classic, "was given in place of a file"},
		{write(t, sshKeygen(t, "-e", "-f", write(t, ed))), "ssh-keygen -i"},
		{write(t, "-----BEGIN PGP PUBLIC KEY BLOCK-----\n"), "an OpenPGP key"},
		{write(t, "# none\n"), "no usable key"},
		{write(t, ed+"\n"+classic[:len(classic)-1]), "line 2: the age key is mistyped"},
		{write(t, ed[:40]+"\n"+ed[40:]), "line 1: not a public key"},
		{write(t, ed+" laptop"+rsa), "several keys"},
		{write(t, pq+"\n"+classic), "post-quantum"},
		{write(t, plugin.EncodeRecipient("absent", []byte("key"))), `"absent" plugin not found`},
	} {
		_, err := sealed.ReadHolder("first", c.file, t.Errorf)
		expectError(t, err, c.expected)
		if strings.Contains(err.Error(), private[20:]) {
			t.Errorf("the error shows the private key: %v", err)
		}
	}
}

func TestAGroupThatWouldNotWorkAsItSaysIsRefused(t *testing.T) {
	classic, ed, rsa, _ := goldenKeys(t)
	holder := func(name string, keys ...string) sealed.Holder { return sealed.Holder{Name: name, Keys: keys} }
	group := func(threshold int, holders ...sealed.Holder) sealed.Group {
		return sealed.Group{Threshold: threshold, Holders: holders}
	}
	first := holder("first", classic, ed)
	for expected, g := range map[string]sealed.Group{
		"1 to 64 holders":                    group(1),
		"the threshold is 0":                 group(0, first),
		"with 2 holders it must be from 1":   group(3, first, holder("second", rsa)),
		"first and second have the same key": group(2, first, holder("second", rsa, ed)),
		"First is named twice":               group(2, first, holder("First", rsa)),
		"not valid as a holder's name":       group(1, holder("a:b", rsa)),
		"second has 0 keys":                  group(1, first, holder("second")),
	} {
		_, err := sealed.Seal("a test", nil, g)
		expectError(t, err, expected)
	}
}

func TestEachKeyOfAHolderDecryptsTheShare(t *testing.T) {
	// Few rounds keep the passphrase cheap.
	locked := sshKey(t, "ed25519", "-N", "the passphrase", "-a", "1")
	oldFormat := write(t, read(t, "testdata/third.key"))
	sshKeygen(t, "-q", "-p", "-m", "PEM", "-N", "the passphrase", "-f", oldFormat)
	classic, ed, rsa, _ := goldenKeys(t)
	h, err := sealed.ReadHolder("only", write(t, fmt.Sprintf("%s\n%s\n%s\n%s", classic, ed, rsa, read(t, locked+".pub"))), t.Errorf)
	testkit.Check(t, err)
	f := parse(t, read(t, seal(t, secret, sealed.Group{Threshold: 1, Holders: []sealed.Holder{h}})))

	crlf := func(path string) string { return write(t, strings.ReplaceAll(read(t, path), "\n", "\r\n")) }
	several := write(t, read(t, "testdata/fourth.key")+read(t, "testdata/first.key"))
	for _, path := range []string{locked, oldFormat, several, crlf("testdata/first.key"), crlf("testdata/second.key")} {
		key, err := sealed.ReadPrivateKey(path, func() ([]byte, error) { return []byte("the passphrase"), nil })
		testkit.Check(t, err)
		_, _, err = f.DecryptShare(key)
		testkit.Check(t, err)
	}
	_, _, err = f.DecryptShare(privateKey(t, "testdata/fourth.key"))
	expectError(t, err, `no holder of "a test" has the key age1pq1`)
}

func TestAPrivateKeyThatCannotBeUsedIsRefusedWithTheReason(t *testing.T) {
	locked := sshKey(t, "ed25519", "-N", "the passphrase", "-a", "1")
	for expected, path := range map[string]string{
		"the passphrase is wrong":       locked,
		"is a public key":               locked + ".pub",
		"with an SSH key of this type":  sshKey(t, "ecdsa"),
		"reprosign share export":        write(t, plugin.EncodeIdentity("yubikey", []byte("slot"))),
		"<(age -d KEY)":                 write(t, "age-encryption.org/v1\n-> scrypt"),
		"is not a private key of age o": write(t, read(t, "testdata/first.share")),
	} {
		_, err := sealed.ReadPrivateKey(path, func() ([]byte, error) { return []byte("another"), nil })
		expectError(t, err, expected)
	}
}
