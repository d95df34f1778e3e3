package keyprogram

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

func TestTheSecretIsOnlyInThePipe(t *testing.T) {
	t.Setenv("VAULT_TOKEN", "from-the-shell")
	s := newService(t)
	s.secret = "\ufeff" + token + " \r\n"
	s.runFirst(t, `cat <&3 >"$1/secret"; cat /proc/$$/environ >"$1/environment"; echo "$@" >"$1/arguments"; pwd >"$1/directory"`)
	testkit.Check(t, signError(t, openKey(t, s.device, "ed")))
	for file, expected := range map[string]string{
		"secret":      token,
		"environment": strings.Join(environment, "\x00") + "\x00",
		"arguments":   s.dir + " sign ed ed25519\n",
		"directory":   "/\n",
	} {
		if got := s.read(file); got != expected {
			t.Errorf("%s: got %q, expected %q", file, got, expected)
		}
	}
}

func TestAProgramNeedNotReadALongSecret(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.secret = strings.Repeat("a", 1<<20)
	expect(t, health(t, s.device, "ed"), key.ErrNoCount)
}

func TestANewSecretIsUsedAtOnce(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.runFirst(t, `[ "$(cat <&3)" = fresh ] || exit 11`)
	expect(t, health(t, s.device, "ed"), key.ErrUnauthorized)
	s.secret = "fresh"
	expect(t, health(t, s.device, "ed"), key.ErrNoCount)
}

func TestErrorsDoNotRepeatASecret(t *testing.T) {
	t.Parallel()
	s := newService(t)
	for secret, script := range map[string]string{
		"271828":                     `cat <&3`,
		"[default]\nkey = 271828182": `cut -d= -f2 <&3`,
		`{"token":"271828182"}`:      `cut -d'"' -f4 <&3`,
		"271828" + token:             `cat <&3; yes | head -c 590`, // The message is cut within the secret.
	} {
		s.secret = secret
		s.runFirst(t, "{ "+script+"; } >&2; exit 1")
		err := health(t, s.device, "ed")
		expect(t, err, key.ErrUnavailable, "secret]")
		if strings.Contains(err.Error(), "271828") {
			t.Errorf("%q has the secret", err)
		}
	}
}

func TestErrorsDoNotRepeatAnImportedKey(t *testing.T) {
	t.Parallel()
	s := newService(t)
	private := s.replaceKey(t, "spare")
	s.runFirst(t, `if [ $2 = import ]; then cat >&2; exit 1; fi`)
	err := s.device.Import(t.Context(), "new", private)
	expect(t, err, key.ErrUnavailable, "[secret]")
	if encoded := strings.Split(s.read("spare.pem"), "\n")[1]; strings.Contains(err.Error(), encoded) {
		t.Errorf("%q has the key", err)
	}
}

func TestAProgramThatPrintsWithoutEndIsKilled(t *testing.T) {
	t.Parallel()
	s := newService(t)
	for _, script := range []string{"yes", "yes >&2"} {
		s.runFirst(t, "trap '' PIPE; "+script+"; sleep 3600")
		expect(t, health(t, s.device, "ed"), key.ErrUnavailable, "printed more than")
	}
}

// startChild is a program that hangs in a child. It writes the child's process id to a file.
const startChild = `sleep 3600 & echo $! >"$1/child.new"; mv "$1/child.new" "$1/child"; wait`

func (s *service) awaitChild(t *testing.T) (pid int) {
	t.Helper()
	testkit.Await(t, "the program's child", func() error {
		_, err := os.Stat(filepath.Join(s.dir, "child"))
		return err
	})
	return testkit.Must(strconv.Atoi(strings.TrimSpace(s.read("child"))))
}

func TestAProgramThatHangsIsKilled(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.runFirst(t, startChild)
	_, err := s.device.program.run(t.Context(), request{operation: "public-key", id: "ed", timeout: time.Millisecond})
	expect(t, err, key.ErrUnavailable, "did not answer")
}

func TestCloseKillsAProgramWithItsChildren(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.runFirst(t, startChild)
	ended := make(chan error)
	go func() { ended <- health(t, s.device, "ed") }()
	child := s.awaitChild(t)
	testkit.Check(t, s.device.Close())
	expect(t, <-ended, key.ErrClosed)
	testkit.Eventually(t, "the end of the child", func() bool {
		commandLine, _ := os.ReadFile("/proc/" + strconv.Itoa(child) + "/cmdline") // A zombie has none.
		return len(commandLine) == 0
	})
}

func TestADaemonThatKeepsTheOutputOpenDoesNotBlockTheSigner(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.runFirst(t, `setsid sleep 3600 & echo $! >"$1/child"`)
	expect(t, health(t, s.device, "ed"), key.ErrNoCount)
	testkit.Check(t, syscall.Kill(s.awaitChild(t), syscall.SIGKILL))
}

func TestACommandIsSplitAtSpaces(t *testing.T) {
	t.Parallel()
	words, err := ParseCommand(" /bin/sh  --address $HOME;x ")
	testkit.Check(t, err)
	if !slices.Equal(words, []string{"/bin/sh", "--address", "$HOME;x"}) {
		t.Errorf("got %q", words)
	}
}

func TestAWrongCommandIsRefusedWithoutItsArguments(t *testing.T) {
	t.Parallel()
	for command, text := range map[string]string{
		"":                     "not named",
		"sh " + token:          "absolute path",
		token:                  "absolute path",
		"/missing " + token:    "/missing is missing",
		"/etc/passwd " + token: "not executable",
		"/bin/sh '" + token:    "no shell",
	} {
		_, err := Open(command, func() ([]byte, error) { return nil, errors.ErrUnsupported })
		expect(t, err, key.ErrMisconfigured, text)
		if strings.Contains(err.Error(), token) {
			t.Errorf("%q has the secret", err)
		}
	}
}
