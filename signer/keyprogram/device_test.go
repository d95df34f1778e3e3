package keyprogram

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha512"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/key/keytest"
)

const token = "hvs.the-signers-token"

var digest = func() []byte {
	sum := sha512.Sum512([]byte("a release"))
	return sum[:]
}()

// service is the example program of the specification, with the keys ed and rsa. A test can put
// commands before the example, to make it fail.
type service struct {
	dir    string
	secret string
	device *Device
}

func newService(t *testing.T) *service {
	t.Helper()
	s := &service{dir: t.TempDir(), secret: token}
	page := testkit.Must(os.ReadFile(testkit.Path("docs/spec/key-program.md")))
	example := regexp.MustCompile("(?s)```sh\n(.*?)```").FindSubmatch(page)[1]
	s.write(t, "example", string(example))
	s.write(t, "rsa.pem", string(keytest.RSA4096PEM))
	s.replaceKey(t, "ed")
	s.runFirst(t, "")
	// The shell reads the script, because Linux refuses to execute a file that a parallel test has just inherited for writing.
	s.device = openDevice(t, "/bin/sh "+s.dir+"/program "+s.dir, func() string { return s.secret })
	return s
}

func openDevice(t *testing.T, command string, secret func() string) *Device {
	t.Helper()
	device, err := Open(command, func() ([]byte, error) { return []byte(secret()), nil })
	testkit.Check(t, err)
	t.Cleanup(func() { testkit.Check(t, device.Close()) })
	return device
}

func (s *service) write(t *testing.T, name, text string) {
	t.Helper()
	testkit.Check(t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
}

func (s *service) read(name string) string {
	return string(testkit.Must(os.ReadFile(filepath.Join(s.dir, name))))
}

// runFirst makes the program run commands before the example. $1 is the directory, and $2 the operation.
func (s *service) runFirst(t *testing.T, commands string) {
	t.Helper()
	s.write(t, "program", commands+"\n. \"$1/example\"\n")
}

func (s *service) replaceKey(t *testing.T, id string) ed25519.PrivateKey {
	t.Helper()
	_, private, err := ed25519.GenerateKey(rand.Reader)
	testkit.Check(t, err)
	block := &pem.Block{Type: "PRIVATE KEY", Bytes: testkit.Must(x509.MarshalPKCS8PrivateKey(private))}
	s.write(t, id+".pem", string(pem.EncodeToMemory(block)))
	return private
}

func openKey(t *testing.T, d *Device, id string) key.Key {
	t.Helper()
	k, err := d.Open(t.Context(), id)
	testkit.Check(t, err)
	return k
}

// signError returns the error of a signature. It ends the test if a signature comes with an error.
func signError(t *testing.T, k key.Key) error {
	t.Helper()
	signature, err := k.Sign(t.Context(), digest)
	if err != nil && signature != nil {
		t.Fatalf("got a signature together with the error %v", err)
	}
	return err
}

// health returns the result of a health check that asks the program.
func health(t *testing.T, d *Device, id string) error {
	t.Helper()
	d.dropPublicKey(id)
	_, err := d.Signatures(t.Context(), id)
	return err
}

func expect(t *testing.T, err, kind error, texts ...string) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Fatalf("got %v, expected %v", err, kind)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("%q lacks %q", err, text)
		}
	}
}

func TestTheExampleOfTheSpecificationIsADevice(t *testing.T) {
	t.Parallel()
	keytest.Run(t, func(t *testing.T) keytest.Subject {
		t.Helper()
		return keytest.Subject{Device: newService(t).device, Ed25519: "ed", RSA: "rsa", Missing: "nobody", NoCount: true}
	})
}

func TestExitStatusesSayWhatIsWrong(t *testing.T) {
	t.Parallel()
	s := newService(t)
	for ending, kind := range map[string]error{
		"exit 1": key.ErrUnavailable, "exit 2": key.ErrMisconfigured, "exit 10": key.ErrLocked, "exit 11": key.ErrUnauthorized,
		"exit 12": ErrNoKey, "exit 127": key.ErrUnavailable, "kill -KILL $$": key.ErrUnavailable,
	} {
		s.runFirst(t, "printf 'the \\033[1mreason\\n' >&2; "+ending)
		err := health(t, s.device, "ed")
		expect(t, err, kind, "public-key ed", "reason")
		if strings.ContainsAny(err.Error(), "\033\n") {
			t.Errorf("%q has control characters", err)
		}
	}
}

func TestASignatureOfAProgramThatFailsIsNotUsed(t *testing.T) {
	t.Parallel()
	s := newService(t)
	k := openKey(t, s.device, "rsa")
	s.runFirst(t, `sh "$1/example" "$@"; exit 1`)
	expect(t, signError(t, k), key.ErrUnavailable, "exit status 1")
}

func TestAWrongSignatureIsNeverHandedOut(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]string{
		"nothing":        "true",
		"PSS":            `openssl pkeyutl -sign -inkey "$1/rsa.pem" -pkeyopt digest:sha512 -pkeyopt rsa_padding_mode:pss`,
		"a second hash":  `openssl dgst -sha512 -sign "$1/rsa.pem"`,
		"another digest": `openssl dgst -sha512 -binary | sh "$1/example" "$@"`,
		"base64":         `sh "$1/example" "$@" | base64`,
		"a line break":   `sh "$1/example" "$@"; echo`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t)
			s.runFirst(t, `if [ $2 = sign ]; then `+answer+`; exit 0; fi`)
			expect(t, signError(t, openKey(t, s.device, "rsa")), key.ErrWrongSignature, "docs/spec/key-program.md")
			expect(t, health(t, s.device, "rsa"), key.ErrWrongSignature)
		})
	}
}

func TestAWrongSignatureForSecureBootIsNeverHandedOut(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.runFirst(t, `if [ $2 = sign ]; then openssl dgst -sha256 -sign "$1/rsa.pem"; exit; fi`)
	k := testkit.Must(s.device.OpenSHA256(t.Context(), "rsa"))
	_, err := k.SignSHA256(t.Context(), digest[:32])
	expect(t, err, key.ErrWrongSignature)
	expect(t, health(t, s.device, "rsa"), key.ErrWrongSignature)
}

func TestAnECDSAKeyIsRefused(t *testing.T) {
	t.Parallel()
	s := newService(t)
	testkit.Check(t, process.Run(t.Context(), process.Streams{}, "openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", s.dir+"/ec.pem"))
	_, err := s.device.Open(t.Context(), "ec")
	expect(t, err, key.ErrMisconfigured, "deterministic")
}

func TestAnEd25519KeyWithARandomNonceIsRefused(t *testing.T) {
	t.Parallel()
	s := newService(t)
	private := s.replaceKey(t, "ed")
	s.write(t, "first", string(ed25519.Sign(private, digest)))
	s.write(t, "second", string(signWithOtherNonce(private, digest)))
	s.runFirst(t, `if [ $2 = sign ]; then cd "$1"; cat first; mv first used; mv second first; mv used second; exit; fi`)
	k := openKey(t, s.device, "ed")
	expect(t, signError(t, k), key.ErrMisconfigured, "deterministic")
	expect(t, signError(t, k), key.ErrMisconfigured, "deterministic")
}

func TestOnlyTheFirstEd25519SignatureIsRequestedTwice(t *testing.T) {
	t.Parallel()
	s := newService(t)
	ed := openKey(t, s.device, "ed")
	rsa := openKey(t, s.device, "rsa")
	s.runFirst(t, `echo $3 >>"$1/requests"`)
	testkit.Check(t, signError(t, ed), signError(t, ed), signError(t, rsa))
	if got := strings.Fields(s.read("requests")); !slices.Equal(got, []string{"ed", "ed", "ed", "rsa"}) {
		t.Errorf("the program was run for %q", got)
	}
}

func TestAReplacedKeyDoesNotSignUntilTheOldKeyIsBack(t *testing.T) {
	t.Parallel()
	s := newService(t)
	k := openKey(t, s.device, "ed")
	testkit.Check(t, signError(t, k))
	old := s.read("ed.pem")
	s.replaceKey(t, "ed")
	expect(t, signError(t, k), key.ErrMisconfigured, "another key")
	expect(t, health(t, s.device, "ed"), key.ErrMisconfigured, "another key")
	s.write(t, "ed.pem", old)
	expect(t, health(t, s.device, "ed"), key.ErrNoCount)
	testkit.Check(t, signError(t, k))
}

func TestImportNeverReachesAKeyThatExists(t *testing.T) {
	t.Parallel()
	s := newService(t)
	private := s.replaceKey(t, "spare")
	s.runFirst(t, `if [ $2 = import ]; then cat >"$1/$3.pem"; exit; fi`)
	expect(t, s.device.Import(t.Context(), "ed", private), key.ErrMisconfigured, "already")
	testkit.Check(t, s.device.Import(t.Context(), "new", private))
	if !key.SamePublic(openKey(t, s.device, "new").Public(), private.Public()) {
		t.Error("the service has got another key")
	}
}

func TestANewKeyIsAwaitedUntilTheServiceShowsIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newService(t)
		private := s.replaceKey(t, "spare")
		s.runFirst(t, `cd "$1"
if [ $2 != public-key ]; then cp spare.pem $3.late; exit; fi
if [ -e $3.late ]; then mv $3.late $3.pem; exit 12; fi`)
		testkit.Check(t, s.device.Create(t.Context(), "created", "ed25519"))
		openKey(t, s.device, "created")
		testkit.Check(t, s.device.Import(t.Context(), "imported", private))
		openKey(t, s.device, "imported")
	})
}

func TestTheWaitForANewKeyEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newService(t)
		s.runFirst(t, `if [ $2 = create ]; then exit; fi`)
		expect(t, s.device.Create(t.Context(), "new", "ed25519"), key.ErrUnavailable, "does not show it yet")
	})
}

func FuzzParsePublicKey(f *testing.F) {
	der := testkit.Must(x509.MarshalPKIXPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize)))
	valid := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
	f.Add(valid)
	f.Add(slices.Concat(valid, valid))
	f.Add(keytest.RSA4096PEM)
	f.Fuzz(func(t *testing.T, output []byte) {
		public, err := parsePublicKey(output)
		if err != nil {
			expect(t, err, key.ErrMisconfigured)
			return
		}
		testkit.Check(t, key.CheckPublic(public))
	})
}
