package setup

import (
	"os"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAServiceGetsOnlyAnAgentThatItCanReach(t *testing.T) {
	for given, expected := range map[string]string{
		"": serviceAgent, "/srv/gnupg/S.gpg-agent": "/srv/gnupg/S.gpg-agent",
		"/root/.gnupg/S.gpg-agent": "", "/run/user/0/gnupg/S.gpg-agent": "", "/srv/../home/a/S.gpg-agent": "",
	} {
		if got, err := agentOfService(given); got != expected || (err == nil) != (expected != "") {
			t.Errorf("%q: got %q and error %v, expected %q", given, got, err, expected)
		}
	}
}

func TestASecondRunMayNameOnlyTheKindOfItsDevice(t *testing.T) {
	a := Answers{HSM: "gpg-agent:/srv/S.gpg-agent"}
	for given, same := range map[string]bool{"": true, "gpg-agent": true, a.HSM: true, "gpg-agent:/other": false, "pkcs11": false, SoftwareHSM: false} {
		if err := a.checkFlags(Answers{HSM: given}); (err == nil) != same {
			t.Errorf("--hsm %q: got error %v, expected it to be accepted: %v", given, err, same)
		}
	}
	if err := (Answers{HSM: SoftwareHSM}).checkFlags(Answers{HSM: "https://hsm.example.org"}); err == nil {
		t.Error("another NetHSM was accepted")
	}
}

func TestAnExistingKeyChecksThePINBeforeANewKeyIsMadeAndBeforeItIsStored(t *testing.T) {
	in := newInstallation(t)
	in.HSM, in.Repository, in.Imported = "gpg-agent:/srv/S.gpg-agent", "apt", true
	expected := []string{in.certificateOf("stable.apt"), in.certificateOf("stable"), in.HSMOperator()}
	var got []string
	for _, f := range in.Plan().Files {
		if slices.Contains(expected, f.Path) {
			got = append(got, f.Path)
		}
	}
	if !slices.Equal(got, expected) {
		t.Errorf("files are made in the order %q, expected %q", got, expected)
	}
}

func TestOnlyANetHSMWithAUserForBackupsGetsTheTimer(t *testing.T) {
	in := Installation{Place: Place{Dir: t.TempDir()}}
	expect := func(hsm string, expected ...string) {
		t.Helper()
		in.HSM = hsm
		if got := in.HSMTimers(); !slices.Equal(got, expected) {
			t.Errorf("%s: got %q, expected %q", hsm, got, expected)
		}
	}
	expect("https://hsm.example.org")
	testkit.Check(t, os.MkdirAll(in.HSMBackupUser(), privateDir))
	expect("https://hsm.example.org", "reprosign-hsm-backup.timer")
	expect(SoftwareHSM)
}

func TestAServiceGetsOnlyAKeyProgramWhoseFilesItCanRead(t *testing.T) {
	for command, readable := range map[string]bool{
		"/usr/lib/reprosign/vault-transit --ca-file /etc/ca.pem":  true,
		"/usr/lib/reprosign/vault-transit --ca-file /root/ca.pem": false,
		"/usr/../home/a/program":                                  false,
	} {
		if err := checkServiceReaches(command); (err == nil) != readable {
			t.Errorf("%s: got error %v, expected it to be accepted: %v", command, err, readable)
		}
	}
}

func TestARestoreNoticesEachDeviceThatRunsCode(t *testing.T) {
	for text, namesCode := range map[string]bool{
		"[key_program]\ncommand = '/bin/sh'": true,
		"[KEY_PROGRAM]\nCommand = '/bin/sh'": true,
		"hsm = 'program:/bin/sh'":            true,
		"[pkcs11]\nuri = 'pkcs11:token=a'":   true,
		"[key_program]\ncommand = ''":        false,
		"[gpg_agent]\nsocket = '/run/a'":     false,
	} {
		if found := (Place{}).Programs(SignerFile, []byte(text)); (len(found) > 0) != namesCode {
			t.Errorf("%q: got %q", text, found)
		}
	}
}
