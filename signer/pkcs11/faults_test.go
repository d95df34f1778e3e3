package pkcs11_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/pin"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/pkcs11"
	"github.com/reprosign/reprosign/signer/pkcs11/pkcs11test"
)

// Orders for testdata/faults.c, beside the codes of PKCS #11.
const crash, hang, await = -1, -2, -3

// faultyModule is built once, below a directory that TestMain removes.
var (
	scratch      string
	faultyModule = sync.OnceValues(func() (string, error) {
		path := filepath.Join(scratch, "faults.so")
		const script = `gcc -shared -fPIC -I "$(go list -m -f '{{.Dir}}' github.com/miekg/pkcs11)" -o "$0" "$1" -ldl`
		if out, err := exec.Command("sh", "-c", script, path, testkit.Input("testdata/faults.c")).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%w\n%s", err, out)
		}
		return path, nil
	})
)

func TestMain(m *testing.M) {
	var err error
	if scratch, err = os.MkdirTemp("", "pkcs11"); err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	m.Run()
}

// faulty is a token with the key "release", behind a module that fails when a test says so.
type faulty struct {
	pkcs11test.SoftHSM
	config pkcs11.Config
	orders string
}

func newFaulty(t *testing.T) *faulty {
	t.Helper()
	f := &faulty{SoftHSM: pkcs11test.New(t, "signing"), orders: t.TempDir()}
	f.config = f.selecting(t, "token=signing")
	d := open(t, config(t, f.URI("token=signing")))
	testkit.Check(t, errors.Join(d.Import(t.Context(), "release", oldKey), d.Close()))
	return f
}

// selecting returns the configuration for some tokens behind the module.
func (f *faulty) selecting(t *testing.T, selection string) pkcs11.Config {
	t.Helper()
	c := config(t, f.URI(selection))
	c.URI.Module = testkit.Must(faultyModule())
	c.URI.Env = append(c.URI.Env, "REAL="+f.Module, "FAULTS="+f.orders)
	return c
}

func (f *faulty) order(t *testing.T, name string, value int) {
	t.Helper()
	testkit.Check(t, os.WriteFile(filepath.Join(f.orders, name), fmt.Append(nil, value), 0o600))
}

// expectLogins checks how many PINs the module got since the last call.
func (f *faulty) expectLogins(t *testing.T, expected int) {
	t.Helper()
	file := filepath.Join(f.orders, "logins")
	logins, _ := os.ReadFile(file)
	if len(logins) != expected {
		t.Errorf("%d logins, expected %d", len(logins), expected)
	}
	testkit.Check(t, os.RemoveAll(file))
}

func TestABadlySavedPINCostsTheTokenNoTry(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	saved := pkcs11test.PIN + " \r\n"
	f.config.PIN = func() ([]byte, error) { return []byte(saved), nil }
	d := open(t, f.config)
	expect(t, sign(t, d, "release"), key.ErrLocked, "not sent")
	saved = "\ufeff" + pkcs11test.PIN + "\r\n\r\n"
	testkit.Check(t, sign(t, d, "release"))
	f.expectLogins(t, 1)
}

func TestAWrongPINIsSentOnceUntilAPersonRemovesTheMark(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	secret, mark := "wrong-pin", filepath.Join(f.config.State, pin.MarkFile)
	f.config.PIN = func() ([]byte, error) { return []byte(secret), nil }
	// SoftHSM rewrites a token at each login, and another process then misses it. So that one has its own.
	twin := newFaulty(t).config
	twin.State, twin.PIN = f.config.State, f.config.PIN
	twin.URI.Env = append(twin.URI.Env, "FAULTS="+f.orders)
	signer, other := open(t, f.config), open(t, twin)
	var group sync.WaitGroup
	for _, d := range []*pkcs11.Device{signer, signer, other, other} {
		group.Go(func() { expect(t, sign(t, d, "release"), key.ErrUnauthorized, "refused the PIN") })
	}
	group.Wait()
	secret = pkcs11test.PIN
	expect(t, health(t, open(t, f.config), "release"), key.ErrUnauthorized, "remove "+mark)
	f.expectLogins(t, 1)
	testkit.Check(t, os.Remove(mark))
	testkit.Check(t, sign(t, signer, "release"))
}

func TestTheAnswerToALoginDecidesWhetherThePINIsSentAgain(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	for _, c := range []struct {
		order  string
		value  int
		kind   error
		reason string
		logins int // in two attempts
	}{
		{"flags", 0x40000, key.ErrLocked, "is locked", 0},
		{"flags", 0x20000, key.ErrLocked, "one more wrong PIN", 0},
		{"C_OpenSession", 0xb1, key.ErrUnavailable, "busy", 0},
		{"C_Login", 0xb1, key.ErrUnavailable, "busy", 2},
		{"C_Login", 0xa4, key.ErrLocked, "PIN is locked", 1},
		{"C_Login", 0xa3, key.ErrLocked, "PIN has expired", 1},
		{"C_Login", 0x30, key.ErrUnauthorized, "CKR_DEVICE_ERROR: the device did not say", 1},
		{"C_Login", 0x80000123, key.ErrUnauthorized, "CKR_0x80000123", 1},
		{"C_Login", crash, key.ErrUnauthorized, "did not say", 1},
	} {
		f.config.State = t.TempDir()
		f.order(t, c.order, c.value)
		d := open(t, f.config)
		expect(t, health(t, d, "release"), c.kind, c.reason)
		if sign(t, d, "release") == nil {
			t.Errorf("%s: signed", c.reason)
		}
		f.expectLogins(t, c.logins)
		f.order(t, c.order, 0)
	}
}

func TestAPINThatIsMissingIsAskedForOnlyIfTheTokenRequiresIt(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	f.config.PIN = func() ([]byte, error) { return nil, errors.New("others can read it") }
	expect(t, health(t, open(t, f.config), "release"), key.ErrLocked, "others can read it")
	f.config.PIN = nil
	expect(t, health(t, open(t, f.config), "release"), key.ErrLocked, "requires a PIN")
	f.order(t, "flags", 0x4)
	// SoftHSM 2 still hides its private keys, but the search is reached.
	expect(t, health(t, open(t, f.config), "release"), key.ErrMisconfigured, "no private key")
	f.expectLogins(t, 0)
}

func TestSigningGoesOnAfterTheModuleHasFailed(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	k := testkit.Must(open(t, f.config).Open(t.Context(), "release"))
	testkit.Must(k.Sign(t.Context(), digest))
	f.expectLogins(t, 1)
	for _, c := range []struct {
		order string
		value int
	}{{"C_Sign.once", crash}, {"C_Sign.once", 0xb0}, {"logout.once", 1}} {
		f.order(t, c.order, c.value)
		testkit.Must(k.Sign(t.Context(), digest))
		f.expectLogins(t, 1)
	}
	for _, c := range []struct {
		value  int
		kind   error
		reason string
	}{
		{crash, key.ErrUnavailable, "the module crashed"},
		{0x32, key.ErrUnavailable, "unplugged"},
		{0x31, key.ErrLocked, "the token is full"},
		{0x200, key.ErrMisconfigured, "does not permit"},
	} {
		f.order(t, "C_Sign", c.value)
		_, err := k.Sign(t.Context(), digest)
		expect(t, err, c.kind, c.reason)
	}
	f.order(t, "C_Sign", 0)
	testkit.Must(k.Sign(t.Context(), digest))
	f.order(t, "forbidden.once", 1)
	_, err := k.Sign(t.Context(), digest)
	expect(t, err, key.ErrMisconfigured, "not permitted to sign")
	f.order(t, "garble", 1)
	signature, err := k.Sign(t.Context(), digest)
	expect(t, err, key.ErrWrongSignature, "release")
	if signature != nil {
		t.Error("a wrong signature was returned")
	}
}

func TestAModuleThatHangsIsEnded(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	f.config.Timeout = 50 * time.Millisecond
	f.order(t, "C_Initialize", hang)
	expect(t, health(t, open(t, f.config), "release"), key.ErrUnavailable, "did not answer within 50ms")
}

func TestGivingUpDuringALoginLeavesNoMark(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	gate := filepath.Join(f.orders, "gate")
	testkit.Check(t, syscall.Mkfifo(gate, 0o600))
	f.order(t, "C_Login.once", await)
	d := open(t, f.config)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error)
	go func() {
		_, err := d.Signatures(ctx, "release")
		result <- err
	}()
	held := testkit.Must(os.OpenFile(gate, os.O_WRONLY, 0)) // opens when the module is in C_Login
	cancel()
	expect(t, <-result, context.Canceled, "")
	go func() { result <- d.Close() }()
	testkit.Check(t, errors.Join(held.Close(), <-result))
	testkit.Check(t, sign(t, open(t, f.config), "release"))
}

func TestOutputOfTheModuleIsShownOnlyBeforeThePIN(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	var log bytes.Buffer
	f.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
	d := open(t, f.config)
	f.order(t, "C_Initialize.once", 0x5)
	advice := strings.Join(failure.Advice(health(t, d, "release")), "\n")
	if !strings.Contains(advice, "faulty module") || strings.Contains(advice, "\x1b") || !strings.Contains(log.String(), "faulty module") {
		t.Errorf("got advice %q and log %q, expected the output as plain text", advice, &log)
	}
	f.order(t, "C_Sign", crash)
	err := sign(t, d, "release")
	if shown := fmt.Sprint(err, failure.Advice(err), &log); strings.Contains(shown, pkcs11test.PIN) {
		t.Errorf("the PIN is in %s", shown)
	}
}

func TestAKeyThatRequiresThePINForEachSignatureGetsIt(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	f.Tool(t, "--keypairgen", "--key-type", "EC:edwards25519", "--label", "always", "--always-auth")
	d := open(t, f.config)
	testkit.Check(t, errors.Join(sign(t, d, "always"), sign(t, d, "always")))
	expect(t, health(t, d, "always"), key.ErrNoCount, "")
	f.expectLogins(t, 3)
	f.order(t, "C_Login_context", 0xa0)
	for range 2 {
		expect(t, sign(t, d, "always"), key.ErrUnauthorized, "refused the PIN")
	}
	expect(t, health(t, d, "always"), key.ErrUnauthorized, "refused the PIN")
	f.expectLogins(t, 1)
	testkit.Check(t, os.Remove(filepath.Join(f.config.State, pin.MarkFile)))
	expect(t, health(t, d, "always"), key.ErrUnauthorized, "has not changed")
}

func TestAKnownPINWithoutAnAnswerIsSentAgainUnlessTheTokenHasCountedIt(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	d := open(t, f.config)
	loseAnswer := func() {
		testkit.Check(t, sign(t, d, "release"))
		f.order(t, "logout.once", 1)
		f.order(t, "C_Login.once", 0x30)
		expect(t, health(t, d, "release"), key.ErrUnavailable, "CKR_DEVICE_ERROR")
		f.expectLogins(t, 2)
	}
	loseAnswer()
	loseAnswer()
	f.order(t, "flags", 0x10000) // CKF_USER_PIN_COUNT_LOW
	expect(t, health(t, d, "release"), key.ErrUnauthorized, "refused the PIN")
	f.expectLogins(t, 0)
}

func TestCreatingAKeyAdaptsToTheTokenAndSurvivesFailures(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	d := open(t, f.config)
	generate := func(id string) error {
		_, err := d.Generate(t.Context(), id, pkcs11.Ed25519)
		return err
	}
	f.order(t, "C_GenerateKeyPair.once", 0x31)
	expect(t, generate("new"), key.ErrLocked, "the token is full")
	f.order(t, "C_GenerateKeyPair.once", 0x70)
	expect(t, generate("new"), key.ErrMisconfigured, "create the key with the vendor's tool")
	f.order(t, "C_GenerateKeyPair.once", 0x140) // the curve's name is unknown
	testkit.Check(t, generate("new"))
	f.order(t, "generated.once", crash)
	testkit.Check(t, generate("answer-lost"))

	f.order(t, "C_CreateObject", crash)
	expect(t, d.Import(t.Context(), "interrupted", oldKey), key.ErrUnavailable, "crashed")
	f.order(t, "C_CreateObject", 0)
	testkit.Check(t, d.Import(t.Context(), "interrupted", oldKey))
	expectOnlySigning(t, f.SoftHSM, 4)
	f.order(t, "C_CreateObject.once", 0x12) // an attribute is unknown
	testkit.Check(t, d.Import(t.Context(), "fewer-attributes", oldKey))
	for _, id := range []string{"new", "answer-lost", "interrupted", "fewer-attributes"} {
		testkit.Check(t, sign(t, d, id))
	}
}
