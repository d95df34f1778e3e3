package backend_test

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
)

const rpmName = "thing-1.0-1.noarch.rpm"

// leaves returns the line of a script that builds a file.
func leaves(name string, content []byte) string {
	return fmt.Sprintf("echo %s | base64 -d >\"$REPROSIGN_OUT/%s\"\n", base64.StdEncoding.EncodeToString(content), name)
}

func TestAnAgentDerivesOnlyWhatTheRecipeAsksFor(t *testing.T) {
	t.Parallel()
	rpm, _ := rpmtest.Build(t, "thing", "1.0")
	forWindows := efitest.Changed("", func(i *efitest.Image) { i.Optional.Subsystem = 3 })
	s := newShell(t, leaves("boot.efi", efitest.Program(""))+leaves("boot.efi.exe", forWindows)+leaves(rpmName, rpm)+`mkdir -p p/DEBIAN
printf 'Package: thing\nVersion: 1.0-1\nArchitecture: all\nMaintainer: x\nDescription: x\n' >p/DEBIAN/control
dpkg-deb --build p "$REPROSIGN_OUT/thing_1.0-1_all.deb"`)
	all := []string{"boot.efi/authenticode", rpmName + "/rpm-header", "thing_1.0-1_all.deb/relations"}
	for asked, want := range map[int][]string{0: nil, 1: all[:1], 3: all} {
		s.job.Recipe = s.job.Recipe.WithDerivations(attest.Derivations()[:asked]...)
		report := s.run(s.backend, s.job)
		var got []string
		for _, a := range report.Artifacts {
			if attest.IsDerived(a.Name) {
				got = append(got, a.Name)
			}
		}
		if err := attest.CheckStates(report.Artifacts, report.States); err != nil || report.Err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, want %q; %v, %v", got, want, report.Err, err)
		}
	}
}

func TestABuildCannotSupplyADerivedValue(t *testing.T) {
	t.Parallel()
	s := newShell(t, `mkdir "$REPROSIGN_OUT/boot.efi"`+"\n"+leaves("boot.efi/authenticode", make([]byte, 32)))
	s.job.Recipe = s.job.Recipe.WithDerivations(attest.DeriveAuthenticode)
	wantOutcome(t, s.run(s.backend, s.job), attest.BuildFailed, "not a regular file")
}

func TestAnUnknownDerivationIsRefusedBeforeTheBuild(t *testing.T) {
	t.Parallel()
	s := newShell(t, leaves("a", []byte("a")))
	s.job.Recipe.Parameters[attest.DeriveParameter] = "sbom"
	if report := s.run(s.backend, s.job); report.Err == nil || !strings.Contains(report.Err.Error(), `"sbom"`) || !report.Log.IsZero() {
		t.Errorf("got %v, with log %v", report.Err, report.Log)
	}
}

func TestAFileThatCannotTakeASignatureGetsNoVote(t *testing.T) {
	t.Parallel()
	overlapping := efitest.Changed("", func(i *efitest.Image) { i.Sections[1].PointerToRawData = i.Sections[0].PointerToRawData })
	for want, content := range map[string][]byte{"truncated": efitest.Program("")[:efitest.Size-1], "overlap": overlapping} {
		s := newShell(t, leaves("boot.efi", content))
		s.job.Recipe = s.job.Recipe.WithDerivations(attest.DeriveAuthenticode)
		report := s.run(s.backend, s.job)
		wantOutcome(t, report, attest.BuildFailed, want)
		if found := report.Environment[attest.EnvironmentFound]; !strings.Contains(found, "boot.efi") || !strings.Contains(found, want) {
			t.Errorf("the statement would say %q", found)
		}
	}
}

func TestAProgramWithALateHeaderGetsAValueOnlyUnderItsParameter(t *testing.T) {
	t.Parallel()
	s := newShell(t, leaves("shell.efi", efitest.LateHeader())+leaves("notes", []byte("MZ")))
	for all, members := range map[bool]int{false: 2, true: 3} {
		s.job.Recipe = derive.Rules{Derivations: []attest.Derivation{attest.DeriveAuthenticode}, AllEFI: all}.Apply(s.job.Recipe)
		report := s.run(s.backend, s.job)
		if _, has := report.Artifacts.Find("shell.efi/authenticode"); report.Err != nil || has != all || len(report.Artifacts) != members {
			t.Errorf("with the parameter: %v; got %v, %v", all, report.Artifacts, report.Err)
		}
	}
	s.job.Recipe = derive.Rules{AllEFI: true}.Apply(s.job.Recipe)
	if report := s.run(s.backend, s.job); report.Err == nil || !report.Log.IsZero() {
		t.Errorf("without authenticode: got %v, with log %v", report.Err, report.Log)
	}
	// Earlier agents pass the parameter on to the back-end.
	if err := s.backend.Check(s.job); err == nil {
		t.Error("the back-end accepts the parameter")
	}
}
