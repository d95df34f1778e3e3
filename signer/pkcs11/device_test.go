package pkcs11_test

import (
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/key/keytest"
	"github.com/reprosign/reprosign/signer/pkcs11"
	"github.com/reprosign/reprosign/signer/pkcs11/pkcs11test"
)

var (
	digest = make([]byte, key.DigestSize)
	oldKey = ed25519.NewKeyFromSeed([]byte("the seed of an imported test key"))
)

// expect checks the kind of an error, and a part of its text.
func expect(t *testing.T, err, kind error, text string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, expected %q with %q", err, kind, text)
	}
}

func config(t *testing.T, uri string) pkcs11.Config {
	t.Helper()
	return pkcs11.Config{
		URI: testkit.Must(pkcs11.ParseURI(uri)), Program: pkcs11test.Program(t), State: t.TempDir(),
		PIN: func() ([]byte, error) { return []byte(pkcs11test.PIN), nil },
	}
}

func open(t *testing.T, c pkcs11.Config) *pkcs11.Device {
	t.Helper()
	d := testkit.Must(pkcs11.Open(c))
	t.Cleanup(func() { d.Close() })
	return d
}

func health(t *testing.T, d *pkcs11.Device, id string) error {
	_, err := d.Signatures(t.Context(), id)
	return err
}

func sign(t *testing.T, d *pkcs11.Device, id string) error {
	k, err := d.Open(t.Context(), id)
	if err == nil {
		_, err = k.Sign(t.Context(), digest)
	}
	return err
}

func rsaKey(t *testing.T) crypto.Signer {
	t.Helper()
	block, _ := pem.Decode(keytest.RSA4096PEM)
	return testkit.Must(x509.ParsePKCS8PrivateKey(block.Bytes)).(crypto.Signer)
}

func TestSoftHSMPassesTheConformanceSuite(t *testing.T) {
	t.Parallel()
	c := config(t, pkcs11test.New(t, "signing").URI("token=signing"))
	d := open(t, c)
	testkit.Must(d.Generate(t.Context(), "ed", pkcs11.Ed25519))
	testkit.Check(t, d.Import(t.Context(), "rsa", rsaKey(t)))
	keytest.Run(t, func(t *testing.T) keytest.Subject {
		return keytest.Subject{Device: open(t, c), Ed25519: "ed", RSA: "rsa", Missing: "nobody", NoCount: true}
	})
}

func expectOnlySigning(t *testing.T, hsm pkcs11test.SoftHSM, keys int) {
	t.Helper()
	listed := hsm.Tool(t, "--list-objects", "--type", "privkey")
	guarded := regexp.MustCompile(`Usage: +sign\n +Access: +sensitive(, always sensitive, never extractable, local)?\n`)
	if len(guarded.FindAllString(listed, -1)) != keys || strings.Count(listed, "Private Key Object") != keys {
		t.Errorf("expected %d keys that only sign and cannot be extracted, got:\n%s", keys, listed)
	}
}

func TestNewKeysOnlySignAndAreCreatedOnce(t *testing.T) {
	t.Parallel()
	hsm := pkcs11test.New(t, "signing")
	d := open(t, config(t, hsm.URI("")))
	first := testkit.Must(d.Generate(t.Context(), "new", pkcs11.Ed25519)).(ed25519.PublicKey)
	for range 2 {
		if again := testkit.Must(d.Generate(t.Context(), "new", pkcs11.RSA4096)); !first.Equal(again) {
			t.Error("the key was replaced")
		}
		testkit.Check(t, d.Import(t.Context(), "old", oldKey))
		testkit.Check(t, d.Import(t.Context(), "old-rsa", rsaKey(t)))
	}
	testkit.Check(t, sign(t, d, "old"))
	expect(t, d.Import(t.Context(), "new", oldKey), key.ErrMisconfigured, "has another key")
	_, err := d.Generate(t.Context(), "id.0a0b", pkcs11.Ed25519)
	expect(t, err, key.ErrMisconfigured, "no private key")
	expectOnlySigning(t, hsm, 3)
}

func TestKeysOfOtherToolsAreUsedOnlyIfTheyAreSuitableAndUnambiguous(t *testing.T) {
	t.Parallel()
	hsm := pkcs11test.New(t, "signing")
	generate := func(kind string, args ...string) {
		hsm.Tool(t, append([]string{"--keypairgen", "--key-type", kind}, args...)...)
	}
	const ed = "EC:edwards25519"
	generate(ed, "--label", "without-id")
	generate(ed, "--label", "SIGN key", "--id", "02")
	generate(ed, "--label", "twice", "--id", "03")
	generate(ed, "--label", "twice", "--id", "04")
	generate(ed, "--label", "alone", "--id", "05")
	hsm.Tool(t, "--delete-object", "--type", "pubkey", "--id", "05")
	generate("EC:prime256v1", "--label", "ecdsa")
	generate("rsa:1024", "--label", "short")
	d := open(t, config(t, hsm.URI("token=signing")+"&key-label=stable.apt=SIGN%20key&key-label=next=id.03"))
	if held := testkit.Must(d.Generate(t.Context(), "stable.apt", pkcs11.Ed25519)); !held.(ed25519.PublicKey).Equal(testkit.Must(d.Open(t.Context(), "id.02")).Public()) {
		t.Error("a key was generated although the URI names one")
	}
	for _, id := range []string{"without-id", "stable.apt", "next", "id.04"} {
		testkit.Check(t, sign(t, d, id))
	}
	for id, reason := range map[string]string{
		"twice": "several private keys", "alone": "does not return its public key", "ecdsa": "ECDSA is not supported",
		"short": "1024 bits", "absent": `no private key "absent"`,
	} {
		expect(t, sign(t, d, id), key.ErrMisconfigured, reason)
	}
}

func TestAKeyThatWasReplacedDoesNotSign(t *testing.T) {
	t.Parallel()
	hsm := pkcs11test.New(t, "signing")
	d := open(t, config(t, hsm.URI("")))
	testkit.Check(t, d.Import(t.Context(), "release", oldKey))
	k := testkit.Must(d.Open(t.Context(), "release"))
	hsm.Tool(t, "--delete-object", "--type", "privkey", "--label", "release")
	testkit.Must(d.Generate(t.Context(), "release", pkcs11.Ed25519))
	_, err := k.Sign(t.Context(), digest)
	expect(t, err, key.ErrMisconfigured, "another key")
}

func TestOnlyOneTokenMayMatch(t *testing.T) {
	t.Parallel()
	hsm := pkcs11test.New(t, "twin", "twin", "with space")
	expect(t, health(t, open(t, config(t, hsm.URI("token=twin"))), "a"), key.ErrLocked, "2 tokens match")
	expect(t, health(t, open(t, config(t, hsm.URI(""))), "a"), key.ErrLocked, "3 tokens match")
	expect(t, health(t, open(t, config(t, hsm.URI("token=other"))), "a"), key.ErrUnavailable, `has: "twin", "twin", "with space"`)
	serial := regexp.MustCompile(`(?s)token label +: twin.*?serial num +: (\w+)`).FindStringSubmatch(hsm.Slots(t))[1]
	for _, selection := range []string{"token=twin;serial=" + serial, "model=SoftHSM%20v2;manufacturer=SoftHSM%20project;token=with%20space"} {
		if !testkit.Must(pkcs11.RequiresPIN(t.Context(), config(t, hsm.URI(selection)))) {
			t.Errorf("%s: expected that a PIN is required", selection)
		}
	}
}

func TestATokenThatIsPulledOutIsUnavailableUntilItIsBack(t *testing.T) {
	t.Parallel()
	hsm := pkcs11test.New(t, "signing")
	d := open(t, config(t, hsm.URI("token=signing")))
	testkit.Check(t, d.Import(t.Context(), "release", oldKey))
	k := testkit.Must(d.Open(t.Context(), "release"))
	token, away := testkit.Must(filepath.Glob(hsm.Tokens + "/*"))[0], filepath.Join(t.TempDir(), "token")
	testkit.Check(t, os.Rename(token, away))
	expect(t, health(t, d, "release"), key.ErrUnavailable, "no initialized token")
	_, err := k.Sign(t.Context(), digest)
	expect(t, err, key.ErrUnavailable, "connect the token")
	testkit.Check(t, os.Rename(away, token))
	testkit.Must(k.Sign(t.Context(), digest))
}

func TestWhatIsMissingForTheModuleIsNamed(t *testing.T) {
	hsm := pkcs11test.New(t)
	with := func(change func(*pkcs11.Config)) pkcs11.Config {
		c := config(t, hsm.URI(""))
		change(&c)
		return c
	}
	for reason, c := range map[string]pkcs11.Config{
		"file too short|invalid ELF header":    with(func(c *pkcs11.Config) { c.URI.Module = hsm.Config }),
		"does not start .*module-env":          with(func(c *pkcs11.Config) { c.URI.Env = []string{"SOFTHSM2_CONF=" + hsm.Config + ".absent"} }),
		"no such file.*correct module-path":    with(func(c *pkcs11.Config) { c.URI.Module += ".absent" }),
		"exit status 2":                        with(func(c *pkcs11.Config) { c.Program = "/bin/sh" }),
		"reprosign-pkcs11 is not installed; .": with(func(c *pkcs11.Config) { c.Program = "" }),
	} {
		t.Setenv("PATH", "")
		if _, err := pkcs11.RequiresPIN(t.Context(), c); err == nil || !regexp.MustCompile(reason).MatchString(err.Error()) {
			t.Errorf("got %v, expected %q", err, reason)
		}
	}
}
