//go:build e2e

package backend_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EAVoteHasQualifiedNamesAndTheListHasShortOnes(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{
		"grubx64.efi": string(efitest.Program("grub")), "NEWS": "", "hello-1.2.txt": "",
		project.FileName: "command: ':'\noutputs: ['*']\nchecksums: $REPROSIGN_NAME.sums",
	})
	job := g.job()
	job.Recipe = job.Recipe.WithDerivations(attest.DeriveAuthenticode)
	s := newFixture(t)
	s.votes = true
	report := s.run(g.backend(), job)
	testkit.Check(t, errors.Join(report.Err, attest.CheckStates(report.Artifacts, report.States)))
	var got []string
	for _, a := range report.Artifacts {
		got = append(got, a.Name)
	}
	of := "hello@1.2@" + job.Architecture + "@"
	if want := []string{"hello-1.2.txt", of + "NEWS", of + "grubx64.efi", of + "grubx64.efi/authenticode", of + "hello.sums"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	empty := attest.SHA256(nil).String()
	if list, err := os.ReadFile(filepath.Join(s.keep, of+"hello.sums")); string(list) != empty+"  NEWS\n"+empty+"  hello-1.2.txt\n" {
		t.Errorf("the list is %q, %v", list, err)
	}
}

func TestE2EEachFileCanHaveAListOfItsOwn(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{project.FileName: "command: printf a >a; printf b >b\noutputs: [a, b]\nchecksums: '*.sha256'"})
	s := newFixture(t)
	report := s.run(g.backend(), g.job())
	testkit.Check(t, errors.Join(report.Err, attest.CheckStates(report.Artifacts, report.States)))
	for _, name := range []string{"a", "b"} {
		list, err := os.ReadFile(filepath.Join(s.keep, name+".sha256"))
		if want := attest.SHA256([]byte(name)).String() + "  " + name + "\n"; string(list) != want {
			t.Errorf("got %q, %v, want %q", list, err, want)
		}
	}
}

func TestE2EWrongListsAndNamesGetNoVote(t *testing.T) {
	t.Parallel()
	for cause, file := range map[string]string{
		`SUMS:2: this list of checksums names "b"`: "command: touch a b; sha256sum a b >SUMS\noutputs: [a, SUMS]",
		"has the reserved form":                    "command: touch other@1.0@amd64@SUMS\noutputs: [other*]",
		"checksums that the rebuilder writes":      "command: touch SUMS\noutputs: [SUMS]\nchecksums: SUMS",
		`"a.sum" has the same name as the list`:    "command: touch a a.sum\noutputs: [a, a.sum]\nchecksums: '*.sum'",
		"would be empty":                           "command: ':'\noutputs: [a.efi]\nchecksums: SUMS",
		"no deb package":                           "checksums: a.deb",
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			g := hello(t, map[string]string{project.FileName: file, "a.efi": string(efitest.Program("a"))})
			wantRefusal(t, newFixture(t).run(g.backend(), g.job()), cause)
		})
	}
}

func TestE2ENoChoiceOfBackEndGetsAWrongListAVote(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]struct{ git, command attest.Outcome }{
		"sha256sum a >hashes":                  {attest.Built, attest.Built},
		"sha256sum a ../b >hashes":             {attest.BuildFailed, attest.BuildFailed},
		"(echo; sha256sum ../b) >SHA256SUMS":   {attest.BuildFailed, attest.BuildFailed},
		"(echo Notes; sha256sum ../b) >README": {attest.BuildFailed, attest.Built},
	} {
		g := hello(t, map[string]string{project.FileName: "command: mkdir out; cd out; touch a ../b; " + script + "\noutputs: [out/*]"})
		s := newFixture(t)
		s.votes = true
		shell := newShell(t, "mkdir out; cd out; touch a ../b; "+script+`; cp * "$REPROSIGN_OUT"`)
		shell.votes = true
		if report := s.run(g.backend(), g.job()); report.Outcome != want.git {
			t.Errorf("%s with the back-end git: %s, %v", script, report.Outcome, report.Err)
		}
		if report := shell.run(shell.backend, shell.job); report.Outcome != want.command {
			t.Errorf("%s with the back-end command: %s, %v", script, report.Outcome, report.Err)
		}
	}
}
