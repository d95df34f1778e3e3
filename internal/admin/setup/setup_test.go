package setup

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func newInstallation(t *testing.T) Installation {
	t.Helper()
	return Installation{
		Place:   Place{Dir: filepath.Join(t.TempDir(), "installation")},
		Answers: Answers{Name: "log.example.org", UserID: "Example", Suite: "stable", HSM: SoftwareHSM, HSMTrust: "insecure-plain-http", Address: "127.0.0.1", Ports: DefaultPorts},
		Tools:   Tools{Architecture: "amd64"},
		Certify: func(_ context.Context, k SigningKey) ([]byte, error) {
			return evidencetest.Certify(t, k.ID).Armor(), nil
		},
	}
}

// contents reads all files below a directory.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	root := os.DirFS(dir)
	err := fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(root, path)
		files[path] = string(data)
		return err
	})
	testkit.Check(t, err)
	return files
}

func TestAnInterruptedInstallationContinuesWhereverItStopped(t *testing.T) {
	stopped := errors.New("stopped")
	for i, last := range newInstallation(t).Plan().Files {
		in := newInstallation(t)
		plan := in.Plan()
		plan.Files[i].Make = func(context.Context) ([]byte, error) { return nil, stopped }
		if made, err := plan.Make(t.Context()); !errors.Is(err, stopped) || len(made) != i {
			t.Fatalf("%s: made %d files, want %d: %v", last.What, len(made), i, err)
		}
		before := contents(t, in.Dir)
		if _, err := in.Plan().Make(t.Context()); err != nil {
			t.Fatalf("after %s: %v", last.What, err)
		}
		after := contents(t, in.Dir)
		for path, text := range before {
			if after[path] != text {
				t.Errorf("after %s: %s was changed", last.What, path)
			}
		}
		if len(after) != len(plan.Files) {
			t.Errorf("after %s: %d files, want %d", last.What, len(after), len(plan.Files))
		}
		for _, f := range plan.Files {
			if info, err := os.Stat(f.Path); err != nil || info.Mode().Perm()&0o077 != 0 && f.Secret() {
				t.Errorf("%s: %v, %v", f.Path, info, err)
			}
		}
	}
}

func TestACompleteInstallationStaysAsItIsEvenIfAKeyWasMovedAway(t *testing.T) {
	in := newInstallation(t)
	if _, err := in.Plan().Make(t.Context()); err != nil {
		t.Fatal(err)
	}
	testkit.Check(t, os.Remove(in.AdminKey()))
	before := contents(t, in.Dir)
	if made, err := in.Plan().Make(t.Context()); err != nil || len(made) != 0 {
		t.Errorf("made %v, %v", made, err)
	}
	if !maps.Equal(before, contents(t, in.Dir)) {
		t.Error("something was changed")
	}
}

func TestWithOneOperatorThePolicyIsInsecureAndNamesTheArchives(t *testing.T) {
	in := newInstallation(t)
	in.Archives = []policy.Archive{{
		Name: "trixie", Format: policy.IndexApt, Release: "trixie", Components: []string{"main"},
		URLs: []string{"http://deb.example.org/debian"}, Keys: []string{strings.Repeat("A", 40)},
	}}
	if _, err := in.Plan().Make(t.Context()); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(in.InvitationFile())
	testkit.Check(t, err)
	invitation, p, err := parseInvitation(data)
	testkit.Check(t, err)
	if !p.Suites[0].SettleFromQuorum {
		t.Error("the first suite counts its settle time from the opening")
	}
	if !p.Insecure || p.Suites[0].Threshold != 1 || !slices.Equal(p.Suites[0].Archives, []string{"trixie"}) {
		t.Errorf("policy is %+v", p.Policy)
	}
	if invitation.Bus != "nats://127.0.0.1:4222" || invitation.CA != "" {
		t.Errorf("invitation is %+v", invitation)
	}
	if _, _, err := parseInvitation(data[1:]); err == nil || !strings.Contains(err.Error(), "invitation.json") {
		t.Errorf("a damaged invitation: %v", err)
	}
}

func TestOtherMachinesReachTheBusWithTLSOnly(t *testing.T) {
	in := newInstallation(t)
	in.Address = "192.0.2.1"
	if _, err := in.Plan().Make(t.Context()); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(in.InvitationFile())
	testkit.Check(t, err)
	if i, _, err := parseInvitation(data); err != nil || i.Bus != "tls://192.0.2.1:4222" || !strings.Contains(i.CA, "CERTIFICATE") {
		t.Errorf("invitation is %+v, %v", i, err)
	}
	signer, err := os.ReadFile(in.Public("signer.toml"))
	if err != nil || !strings.Contains(string(signer), "127.0.0.1:9465") {
		t.Errorf("metrics are not for this machine alone: %s, %v", signer, err)
	}
}

func TestArchivesOfADebianReleaseHaveTheKeysOfThisMachine(t *testing.T) {
	dir := t.TempDir()
	for name, holder := range map[string]string{
		"debian-archive-trixie-automatic.gpg": "one", "debian-archive-trixie-stable.gpg": "two", "debian-archive-trixie-stable.asc": "two",
		"debian-archive-trixie-security-automatic.gpg": "three", "debian-archive-bookworm-automatic.gpg": "four",
	} {
		certificate := evidencetest.Certify(t, holder)
		data := certificate.Binary()
		if strings.HasSuffix(name, ".asc") {
			data = certificate.Armor()
		}
		testkit.Check(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	archives, err := debianArchives(dir, "trixie")
	if err != nil || len(archives) != 3 {
		t.Fatalf("%+v, %v", archives, err)
	}
	want := []string{evidencetest.Certify(t, "one").Fingerprint(), evidencetest.Certify(t, "two").Fingerprint()}
	slices.Sort(want)
	if !slices.Equal(archives[0].Keys, want) || !slices.Equal(archives[1].Keys, want) || !slices.Equal(archives[2].With, []string{"trixie"}) || len(archives[2].Keys) != 1 {
		t.Errorf("got %+v, want the keys %v", archives, want)
	}
	if none, err := debianArchives(dir, "forky"); err != nil || none != nil {
		t.Errorf("without keys: %+v, %v", none, err)
	}
}

func TestTheSampleIsASourcePackage(t *testing.T) {
	in := newInstallation(t)
	if _, err := in.Plan().Make(t.Context()); err != nil {
		t.Fatal(err)
	}
	to := filepath.Join(t.TempDir(), "source")
	if out, err := exec.CommandContext(t.Context(), "dpkg-source", "-x", in.SampleFile(), to).CombinedOutput(); err != nil {
		t.Fatalf("%v; dpkg-source is in the package dpkg-dev\n%s", err, out)
	}
	if info, err := os.Stat(filepath.Join(to, "debian", "rules")); err != nil || info.Mode()&0o100 == 0 {
		t.Errorf("debian/rules: %v, %v", info, err)
	}
}

func TestOnlyProgramsOfReprosignAreRun(t *testing.T) {
	dir := t.TempDir()
	if _, err := ReadProcesses(dir); err == nil || !strings.Contains(err.Error(), "reprosign init") {
		t.Errorf("an empty directory: %v", err)
	}
	for _, text := range []string{"", "[[process]]\nname = \"a\"\nprogram = \"sh\"\n", "[[process]]\nname = \"a\"\nprogram = \"reprosign-/../sh\"\n", "[[program]]\n"} {
		testkit.Check(t, os.WriteFile(filepath.Join(dir, ProcessesFile), []byte(text), 0o600))
		if list, err := ReadProcesses(dir); err == nil {
			t.Errorf("%q: %v", text, list)
		}
	}
}

func TestAnswersThatCannotBeUsedAreRefused(t *testing.T) {
	good := newInstallation(t).Answers
	if data, err := good.Encode(); err != nil {
		t.Error(err)
	} else if again, err := parseAnswers(data); err != nil || again != good {
		t.Errorf("got %+v, %v", again, err)
	}
	for _, change := range []func(*Answers){
		func(a *Answers) { a.Name = "My Company" }, func(a *Answers) { a.Name = "log..org" }, func(a *Answers) { a.Name = strings.Repeat("a.", attest.MaxText) + "a" },
		func(a *Answers) { a.Suite = "Stable" }, func(a *Answers) { a.UserID = " " },
		func(a *Answers) { a.Address = "0.0.0.0" }, func(a *Answers) { a.Address = "example.org:4222" },
		func(a *Answers) { a.HSM = "http://192.0.2.1" }, func(a *Answers) { a.HSM = "none" },
	} {
		bad := good
		change(&bad)
		if bad.Check() == nil {
			t.Errorf("accepted: %+v", bad)
		}
	}
}

func TestNoSecretKeyIsReadOnAMachineThatLacksAProgram(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	err := Installer{}.install(t.Context(), newInstallation(t), InitOptions{Import: KeyImport{File: "missing.key"}})
	if err == nil || !strings.Contains(err.Error(), "install all programs of reprosign") {
		t.Errorf("got %v", err)
	}
}
