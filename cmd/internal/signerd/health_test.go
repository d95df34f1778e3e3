package signerd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

func TestEverybodyIsToldWhyTheDeviceDoesNotSign(t *testing.T) {
	t.Parallel()
	for kind, expected := range map[error]string{
		key.ErrLocked: "locked, needs its PIN", key.ErrUnauthorized: "refused", key.ErrThrottled: "failed login",
		key.ErrUnavailable: "unavailable", context.DeadlineExceeded: "busy", key.ErrMisconfigured: "not the configured one",
	} {
		device := answering{answer: func() (uint64, error) { return 0, fmt.Errorf("at /run/socket: %w", kind) }}
		f := deviceFindings(probeDevice(t.Context(), device, []settings.Certificate{{Key: "stable"}}), false)[0]
		if !f.ForEverybody() || !strings.Contains(f.Text, expected) || strings.Contains(f.Text, "/run") || !strings.Contains(f.Detail, "/run/socket") {
			t.Errorf("%v: got %+v, expected %q", kind, f, expected)
		}
	}
}

func TestADeviceWithoutACountIsReadyWithANote(t *testing.T) {
	t.Parallel()
	device, list := answering{answer: func() (uint64, error) { return 0, key.ErrNoCount }}, []settings.Certificate{{Key: "stable"}}
	if err := checkDevice(device, list)(t.Context()); err != nil {
		t.Error(err)
	}
	if findings := deviceFindings(probeDevice(t.Context(), device, list), false); health.Worst(findings) != health.Note {
		t.Errorf("got %+v, expected a note", findings)
	}
}

func TestOnlyALockedNetHSMIsToBeUnlockedWithACommand(t *testing.T) {
	t.Parallel()
	for _, isNetHSM := range []bool{true, false} {
		if advice := deviceFindings(key.ErrLocked, isNetHSM)[0].Advice; strings.Contains(advice, "reprosign hsm unlock") != isNetHSM {
			t.Errorf("NetHSM: %v, advice %q", isNetHSM, advice)
		}
	}
}

func TestAReadablePassphraseIsNotTakenForMissingKeys(t *testing.T) {
	t.Parallel()
	in := install(t)
	testkit.Check(t, os.Chmod(in.Path("private/signer/passphrase"), 0o644))
	e := examiner{settings: in.machine.settings, device: in.machine.device}
	list := e.settings.Certificates
	signertest.WantText(t, deviceFindings(probeDevice(t.Context(), e.device, list), true)[0].Text, "file with its passphrase")
	if held, unusable := e.examineCertificates(t.Context(), nil, list, false); len(held) != len(list) || len(unusable) > 0 {
		t.Errorf("got %d certificates and %v, expected all and no finding", len(held), unusable)
	}
}

func TestChangedSettingsOfTheDeviceAreReported(t *testing.T) {
	t.Parallel()
	in := install(t)
	file, first := watchSettings(config.Source{File: in.Settings}), signertest.Content(in.Settings)
	for _, test := range []struct{ before, after, expected string }{
		{"https://127.0.0.1", "https://hsm.invalid", "device configuration that differs"},
		{"sha256:", "sha256:0", "device configuration that differs"},
		{"user =", "usr =", "can no longer read its configuration"},
		{"user =", "boot = 'attended', user =", ""},
		{`"lapsed"`, `"other"`, ""},
	} {
		signertest.Write(t, in.Settings, strings.Replace(first, test.before, test.after, 1))
		got := file.examine(file.read())
		if (len(got) == 0) != (test.expected == "") || !strings.Contains(fmt.Sprint(got), test.expected) {
			t.Errorf("%s: got %v, expected %q", test.after, got, test.expected)
		}
	}
}

func TestACertificateThatIsNotLoadedHasAFaultOnlyIfItsKeyIsWrong(t *testing.T) {
	t.Parallel()
	in := install(t)
	testkit.Check(t, in.machine.connect())
	e := examiner{settings: in.machine.settings, device: in.machine.device}
	first := e.settings.Certificates[0]
	other := e.settings.Certificates[slices.IndexFunc(e.settings.Certificates, func(c settings.Certificate) bool { return c.Key != first.Key })]
	for id, expected := range map[string]error{first.Key: nil, other.Key: key.ErrMisconfigured, "deleted": key.ErrMisconfigured} {
		held, _ := e.examineCertificates(t.Context(), nil, []settings.Certificate{{File: first.File, Key: id}}, true)
		if len(held) != 1 {
			t.Fatalf("key %s: got %d certificates", id, len(held))
		}
		if !errors.Is(held[0].KeyFault, expected) {
			t.Errorf("key %s: got the fault %v, expected %v", id, held[0].KeyFault, expected)
		}
	}
}

func TestADeviceWorksIfItAnswersOrSigns(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answer error
		signs  uint64
		works  bool
	}{
		"idle":            {nil, 0, true},
		"without a count": {key.ErrNoCount, 0, true},
		"slow":            {context.DeadlineExceeded, 1, true},
		"silent":          {context.DeadlineExceeded, 0, false},
		"locked":          {key.ErrLocked, 0, false},
	} {
		made := uint64(7)
		err := checkDeviceWorks(func() error {
			made += c.signs
			return c.answer
		}, func() uint64 { return made })
		if (err == nil) != c.works {
			t.Errorf("%s: got %v, want that it works: %v", name, err, c.works)
		}
	}
}
