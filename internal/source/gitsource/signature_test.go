package gitsource_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func readKeys(t testing.TB, file []byte) []policy.TagKey {
	t.Helper()
	keys, err := gitsource.ReadKeys(file)
	testkit.Check(t, err)
	return keys
}

// emptyRepository has the commit of an empty forge, for which [verify] makes packs.
func emptyRepository(t *testing.T) *gitsourcetest.Repository {
	t.Helper()
	r := gitsourcetest.New(t, nil)
	const person = "D <d@example.org> 1700000000 +0000\n"
	text := "tree " + r.Git("write-tree") + "\nauthor " + person + "committer " + person + "\nText\n"
	r.Git("update-ref", "HEAD", r.GitInput(text, "hash-object", "-w", "-t", "commit", "--stdin"))
	return r
}

// signedTag returns the object that git tag -s makes for v1.
func signedTag(r *gitsourcetest.Repository, k *gitsourcetest.Key) string {
	r.SignTag("v1", k)
	return r.Git("cat-file", "tag", "v1") + "\n"
}

// verify verifies the object of the tag v1 on an empty commit. An empty text is a lightweight tag.
func verify(t *testing.T, tag string, keys []policy.TagKey) (policy.TagKey, error) {
	t.Helper()
	var f packBuilder
	commit := f.commit()
	if tag != "" {
		f.object("tag", tag)
	}
	tree, err := open(t, commit, f.write(t, commit))
	if err != nil {
		return policy.TagKey{}, err
	}
	return tree.VerifyTag(keys)
}

func TestOnlyAnUnchangedTagByAKeyOfThePolicyVerifies(t *testing.T) {
	t.Parallel()
	r := emptyRepository(t)
	signers := []*gitsourcetest.Key{gitsourcetest.NewOpenPGPKey(t), gitsourcetest.NewSSHKey(t)}
	keys := slices.Concat(readKeys(t, signers[0].Public), readKeys(t, signers[1].Public))
	strangers := append(readKeys(t, []byte(securityKeyLine())), policy.TagKey{OpenPGP: []byte("damaged")})
	for i, signer := range signers {
		tag := signedTag(r, signer)
		if got, err := verify(t, tag, slices.Concat(strangers, keys)); err != nil || got.Fingerprint() != signer.Fingerprint {
			t.Errorf("got %v, %v, want %s", got, err, signer.Fingerprint)
		}
		for _, others := range [][]policy.TagKey{nil, append(strangers, keys[1-i])} {
			_, err := verify(t, tag, others)
			wantError(t, err, gitsource.ErrUntrusted, signer.Fingerprint+", which the policy does not name")
		}
		start := strings.Index(tag, "-----BEGIN")
		signed, signature := tag[:start], tag[start:]
		for changed, want := range map[string]string{
			"":                                "lightweight",
			signed:                            "is not signed",
			signed + "more\n" + signature:     "invalid signature by",
			tag + "more\n":                    "text after its signature",
			tag + signature:                   "more than one signature",
			tag[:len(tag)-10]:                 "truncated signature",
			strings.Replace(tag, "D", "d", 1): "invalid signature by",
			signed + "-----BEGIN SIGNED MESSAGE-----\nMIAG\n-----END SIGNED MESSAGE-----\n": "X.509",
		} {
			_, err := verify(t, changed, keys)
			wantError(t, err, gitsource.ErrUntrusted, want)
		}
		if binary, err := openpgp.ReadSignature([]byte(signature)); err == nil {
			_, err := verify(t, signed+string(openpgp.Armor(slices.Concat(binary, binary))), keys)
			wantError(t, err, gitsource.ErrUntrusted, "not exactly one signature")
		}
	}
}

// A FIDO security key is simulated, as PROTOCOL.u2f of OpenSSH describes it.
var securityKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

func securityKeyPublic() ssh.PublicKey {
	key, err := ssh.ParsePublicKey(ssh.Marshal(struct{ Type, Key, Application string }{ssh.KeyAlgoSKED25519, string(securityKey[ed25519.SeedSize:]), "ssh:"}))
	if err != nil {
		panic(err)
	}
	return key
}

func securityKeyLine() string { return string(ssh.MarshalAuthorizedKey(securityKeyPublic())) }

func securityKeyTag(namespace string) string {
	text := tagText(new(packBuilder).commit(), "commit", "v1")
	digest := sha512.Sum512([]byte(text))
	message := sha256.Sum256(append([]byte("SSHSIG"), ssh.Marshal(struct{ Namespace, Reserved, Hash, Digest string }{namespace, "", "sha512", string(digest[:])})...))
	application, touchedAndCounter := sha256.Sum256([]byte("ssh:")), []byte{1, 0, 0, 0, 7}
	return text + string(sshsig.Armor(&sshsig.Signature{
		Version: 1, PublicKey: securityKeyPublic(), Namespace: namespace, HashAlgorithm: sshsig.HashSHA512,
		Signature: &ssh.Signature{
			Format: ssh.KeyAlgoSKED25519, Rest: touchedAndCounter,
			Blob: ed25519.Sign(securityKey, slices.Concat(application[:], touchedAndCounter, message[:])),
		},
	}))
}

func TestASecurityKeySignsInTheNamespaceOfGit(t *testing.T) {
	t.Parallel()
	allowed := `ann@example.org namespaces="git" ` + securityKeyLine()
	keys, tag := readKeys(t, []byte("# maintainers\n"+allowed+allowed)), securityKeyTag("git")
	if _, err := verify(t, tag, keys); err != nil || len(keys) != 1 {
		t.Errorf("got %v with %d keys", err, len(keys))
	}
	r, file := emptyRepository(t), filepath.Join(t.TempDir(), "allowed")
	writeFile(t, file, allowed)
	r.Git("-c", "gpg.ssh.allowedSignersFile="+file, "verify-tag", r.GitInput(tag, "mktag"))

	_, err := verify(t, securityKeyTag("file"), keys)
	wantError(t, err, gitsource.ErrUntrusted, `namespace "file"`)
	_, err = verify(t, strings.Replace(tag, "SIGNATURE-----\n", "SIGNATURE-----\nNote: unsigned\n\n", 1), keys)
	wantError(t, err, gitsource.ErrUntrusted, "text within its signature")
}

func TestFilesWithoutUsableKeysAreRefused(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"# nothing\n": "there is no key",
		"secret\n":    "line 1 is neither",
		"-----BEGIN OPENSSH PRIVATE KEY-----\nsecret\n":   "this is a secret key",
		"-----BEGIN PGP PRIVATE KEY BLOCK-----\nsecret\n": "this is a secret key",
		"\x94\x06secret":                                      "this is a secret key",
		"ssh-ed25519 AAAAsecret\n":                            "damaged",
		"cert-authority " + securityKeyLine():                 "has options",
		`ann valid-before="20200101" ` + securityKeyLine():    "has options",
		"ssh-ed25519 " + strings.Fields(securityKeyLine())[1]: "damaged",
	} {
		_, err := gitsource.ReadKeys([]byte(file))
		wantError(t, err, gitsource.ErrMalformed, want)
		if err != nil && strings.Contains(strings.ReplaceAll(err.Error(), "secret key", ""), "secret") {
			t.Errorf("the error quotes the file: %v", err)
		}
	}
}

func TestAPastedKeyIsRefusedWithItsRealFault(t *testing.T) {
	t.Parallel()
	const (
		encoded = "AAAAC3NzaC1lZDI1NTE5AAAAIG0mtnungURzdb7FBFBrfuXZ/WSsukVp4FpRJa2sQJFZ"
		key     = "ssh-ed25519 " + encoded
	)
	for file, want := range map[string]string{
		key + " ann@laptop" + securityKeyLine(): "line 1 has more than one key",
		key + securityKeyLine():                 "line 1 has more than one key",
		key + "\u00a0" + securityKeyLine():      "line 1 has more than one key",
		key + "\n" + sampleCertificate:          "both an OpenPGP key and an SSH key",
		encoded:                                 "lacks the key's type",
		"ssh-ed25519\n" + encoded:               "must be on one line",
		key[:60] + "\n" + key[60:]:              "broken into several lines",
		key + ".":                               "a stray character",
		`"` + key + ` ann"`:                     "must be exactly ssh-ed25519",
		"“" + key + " ann”":                     "must be exactly ssh-ed25519",
		"Ssh–ed25519 " + encoded:                "must be exactly ssh-ed25519",
		"my key: " + key:                        "other text before the key",
		"PuTTY-User-Key-File-3: ssh-ed25519\n":  "this is a secret key",
		"---- BEGIN SSH2 PUBLIC KEY ----\n" + encoded + "\n---- END SSH2 PUBLIC KEY ----\n": "ssh-keygen -i",
		certificateLine(t): "must not be a certificate",
	} {
		_, err := gitsource.ReadKeys([]byte(file))
		wantError(t, err, gitsource.ErrMalformed, want)
	}
	for _, file := range []string{"\u00a0" + key, "éva@example.org " + key, key + " AAAA laptop", key + " my ssh-key"} {
		if keys := readKeys(t, []byte(file)); keys[0].SSH != key {
			t.Errorf("%q has the key %q", file, keys[0].SSH)
		}
	}
}

// certificateLine returns a self-signed SSH certificate, as in a .pub file.
func certificateLine(t *testing.T) string {
	t.Helper()
	signer := testkit.Must(ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))))
	certificate := &ssh.Certificate{Key: signer.PublicKey(), CertType: ssh.UserCert}
	testkit.Check(t, certificate.SignCert(rand.Reader, signer))
	return string(ssh.MarshalAuthorizedKey(certificate))
}

func TestAKeyWithMisplacedSignaturesVerifies(t *testing.T) {
	t.Parallel()
	certificates, err := openpgp.SplitKeyring([]byte(sampleCertificate))
	testkit.Check(t, err)
	misplaced, err := openpgp.ReadSignature([]byte(sampleSignature))
	testkit.Check(t, err)
	const unknownSubkey = "\xb8\x06\x04\x00\x00\x00\x00\x63"
	keys := readKeys(t, slices.Concat(certificates[0], misplaced, []byte(unknownSubkey), misplaced))
	_, err = verify(t, tagText(new(packBuilder).commit(), "commit", "v1")+sampleSignature, keys)
	testkit.Check(t, err)

	const unreadableRevocation = "\x88\x03\x04\x20\x63"
	_, err = gitsource.ReadKeys(append(certificates[0], unreadableRevocation...))
	wantError(t, err, gitsource.ErrMalformed, "a revocation is misplaced or cannot be read")
}

// FuzzVerifyTag changes a tag and a file of keys. Whatever verifies has the text that was signed.
func FuzzVerifyTag(f *testing.F) {
	text := tagText(new(packBuilder).commit(), "commit", "v1")
	f.Add(securityKeyTag("git"), []byte(securityKeyLine()))
	certificate, err := openpgp.SplitKeyring([]byte(sampleCertificate))
	testkit.Check(f, err)
	f.Add(text+sampleSignature, certificate[0])
	f.Fuzz(func(t *testing.T, tag string, file []byte) {
		keys, _ := gitsource.ReadKeys(file)
		_, err := verify(t, tag, append(keys, policy.TagKey{OpenPGP: file}))
		switch {
		case err == nil && !strings.HasPrefix(tag, text+"-----BEGIN"):
			t.Fatalf("verified %q", tag)
		case err != nil && !errors.Is(err, gitsource.ErrUntrusted) && !errors.Is(err, gitsource.ErrMalformed) && !errors.Is(err, gitsource.ErrContradiction):
			t.Fatalf("error of no class: %v", err)
		}
	})
}

// A key that gpg made, and its signature on the tag v1 of an empty commit.
const (
	sampleCertificate = `-----BEGIN PGP PUBLIC KEY BLOCK-----

mDMEXgvhABYJKwYBBAHaRw8BAQdAOrXDSPy8e52AZSrSJ4+2P/ZKZMpjL9KXzbey
dFxQ9mu0EUQgPGRAZXhhbXBsZS5vcmc+iJAEExYIADgWIQTkUvrMfmKjuTqpBNkF
rElRoyWEcQUCXgvhAAIbAQULCQgHAgYVCgkICwIEFgIDAQIeAQIXgAAKCRAFrElR
oyWEcX2xAQDxhOzY1EnnW5qqK/hZHp6jsFTqEwihNFtPeM39XMevhQEA5T+hhBtH
QAfyo0c3XnC8QT8EFG7mv+Tcz5MI12r3pAq4MwReC+EAFgkrBgEEAdpHDwEBB0A0
kH9ehmRVVz2PAoFYIQQBEHMWkyrrO7jk9HxZvoZxI4jvBBgWCAAgFiEE5FL6zH5i
o7k6qQTZBaxJUaMlhHEFAl4L4QACGwIAgQkQBaxJUaMlhHF2IAQZFggAHRYhBBrI
AvHTiUxAVSsoAbMdu/vjc3deBQJeC+EAAAoJELMdu/vjc3deRC0A/jR6nJaxK6hH
WPDsRYy3tY+NISZaf7RWcbG2+omc87jFAQCofJpeKM2LfhbKLOiF8h3WYnhWMlws
NQOi90bTCiqEA7SjAQCDeVUOsJ018ZygDz8Z663/yWv85pEco0SYQe5AdIN6dgEA
0bHYXG5/xUrgNJ7jQN0YulmNjlSeAqh2eUGsWk4s2g0=
=XWl9
-----END PGP PUBLIC KEY BLOCK-----
`
	sampleSignature = `-----BEGIN PGP SIGNATURE-----

iHUEABYIAB0WIQQayALx04lMQFUrKAGzHbv743N3XgUCazAaswAKCRCzHbv743N3
Xg0UAP4w9JxYsaSnx3839Gv+EWrjcdU+fgdtLS6GWWn+cn9iegEAhF2W4NuJ4M2o
h+/NuySFG1gWf+nY1mK4DBls9gAORQM=
=GoH/
-----END PGP SIGNATURE-----
`
)
