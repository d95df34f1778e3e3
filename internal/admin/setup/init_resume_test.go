package setup

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// present is a NetHSM that has every pin.
type present struct{ Driver }

func (present) Trust(_ context.Context, _, given string) (string, error) { return given, nil }

type presentToken struct{ Device }

func (presentToken) Locate(_ context.Context, location string) (string, error) {
	return location + "&completed", nil
}

func TestFlagsCorrectTheDeviceUntilThereIsAKey(t *testing.T) {
	i := Installer{Driver: present{}, Devices: map[Kind]Device{settings.PKCS11Kind: presentToken{}}}
	netHSM, token := Answers{HSM: "https://a.invalid", HSMTrust: "a"}, Answers{HSM: "pkcs11:token=a"}
	for name, test := range map[string]struct {
		earlier, given Answers
		hasKey, dryRun bool
		stored         string // HSM and trust; empty if the flags are refused
	}{
		"pin":             {earlier: netHSM, given: Answers{HSMTrust: "b"}, stored: "https://a.invalid b"},
		"URL":             {earlier: netHSM, given: Answers{HSM: "https://b.invalid"}, stored: "https://b.invalid a"},
		"URI":             {earlier: token, given: Answers{HSM: "pkcs11:token=b"}, stored: "pkcs11:token=b&completed "},
		"nothing":         {earlier: token, stored: "pkcs11:token=a "},
		"certificate":     {earlier: token, given: Answers{Imported: true, UserID: "Other"}, stored: "pkcs11:token=a "},
		"dry run":         {earlier: netHSM, given: Answers{HSMTrust: "b"}, dryRun: true, stored: "https://a.invalid a"},
		"pin after a key": {earlier: netHSM, given: Answers{HSMTrust: "b"}, hasKey: true},
		"URI after a key": {earlier: token, given: Answers{HSM: "pkcs11:token=b"}, hasKey: true},
		"invalid URL":     {earlier: netHSM, given: Answers{HSM: "b.invalid"}},
		"another kind":    {earlier: netHSM, given: token},
		"software":        {earlier: netHSM, given: Answers{HSM: SoftwareHSM}},
		"another name":    {earlier: netHSM, given: Answers{Name: "other"}},
	} {
		in := Installation{Place: Place{Dir: t.TempDir()}, Answers: test.earlier}
		in.Name, in.UserID, in.Suite, in.Address = "test", "Test", "stable", loopback
		data, err := in.Encode()
		if err == nil {
			err = os.WriteFile(in.Public(AnswersFile), data, private)
		}
		if file := in.certificateOf(in.Keys()[0].ID); test.hasKey && err == nil {
			err = os.Mkdir(filepath.Dir(file), privateDir)
			if err == nil {
				err = os.WriteFile(file, nil, private)
			}
		}
		testkit.Check(t, err)
		_, refusal := i.resume(t.Context(), in.Place, in.Answers, test.given, test.dryRun)
		expected := test.stored
		if expected == "" {
			expected = in.HSM + " " + in.HSMTrust
		}
		a, err := readAnswers(in.Place)
		if got := a.HSM + " " + a.HSMTrust; err != nil || got != expected || (refusal != nil) != (test.stored == "") {
			t.Errorf("%s: stored %q (%v) with error %v, expected %q", name, got, err, refusal, expected)
		}
	}
}
