//go:build e2e

package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EDemoSignsRealInputWithoutAnyMirror(t *testing.T) {
	closed := "http://" + postgrestest.Address(t)
	t.Setenv("HTTP_PROXY", closed)
	t.Setenv("HTTPS_PROXY", closed)
	t.Setenv("NO_PROXY", "localhost")
	s := runDemo(t, []string{goProgram + " signed", stampedName + " conflict"})
	harness.Expect(t, strings.Join(s.Skipped, "\n"), debianName+" and apt install: downloading from Debian's mirror failed")
}

func TestE2EDemoStopsWithAdviceIfNoSandboxWorks(t *testing.T) {
	testkit.Require(t, testkit.Namespaces)
	bin := t.TempDir()
	harness.BuildPrograms(t, bin)
	dir := t.TempDir()
	// A user whose id is not mapped is not root, and cannot create another namespace.
	out, err := exec.CommandContext(t.Context(), "unshare", "--user", filepath.Join(bin, "reprosign-demo"), "--once", "--dir", dir).CombinedOutput()
	if left := testkit.Must(os.ReadDir(dir)); err == nil || len(left) > 0 {
		t.Errorf("the demo ended with %v, and left %v", err, left)
	}
	harness.Expect(t, string(out), "no isolation works", "run this as root")
}

// runDemo runs the demo, and checks what it left with only gpg, the published files and
// reprosign verify. want has the name and the state of each release.
func runDemo(t *testing.T, want []string, flags ...string) summary {
	t.Helper()
	if !testkit.Root.Granted() {
		testkit.Require(t, testkit.Namespaces)
	}
	bin := t.TempDir()
	harness.BuildPrograms(t, bin)
	dir := filepath.Join(t.TempDir(), "the demo's results")
	printed := command(t, "", filepath.Join(bin, "reprosign-demo"), append(flags, "--once", "--dir", dir)...)
	t.Log(printed)

	var s summary
	testkit.Check(t, json.Unmarshal(testkit.Must(os.ReadFile(filepath.Join(dir, summaryFile))), &s, json.RejectUnknownMembers(true)))
	var got []string
	for _, r := range s.Releases {
		got = append(got, r.Name+" "+string(r.State))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("releases (-want +got):\n%s", diff)
	}
	if !s.Verified || len(s.Failures) > 0 {
		t.Errorf("exit status 0, but verified is %v, failures %v", s.Verified, s.Failures)
	}
	checkReleases(t, dir, filepath.Join(bin, cliName), s)
	checkRefusals(t, s)
	checkAccounts(t, s)
	checkHints(t, printed)
	for _, party := range append([]string{coordinatorName, signerName, dashboardName, hsmName}, rebuilderNames...) {
		if _, err := os.Stat(filepath.Join(dir, logsDir, party+".log")); err != nil {
			t.Error(err)
		}
	}
	return s
}

func checkAccounts(t *testing.T, s summary) {
	t.Helper()
	signatures := 0
	keys := map[string]bool{repositorySuite: true, indexKey: true}
	for _, r := range s.Releases {
		keys[r.Suite] = true
		signatures += len(r.Artifacts)
	}
	if s.Repository != nil {
		signatures += 2 // InRelease and Release.gpg
	}
	if a := s.Signatures; !a.balanced() || a.Log != uint64(signatures) || a.Ceremony != uint64(len(keys)) {
		t.Errorf("accounts %+v do not explain %d signatures and %d certificates", a, signatures, len(keys))
	}
}

// checkHints pastes the end of the screen into a shell. The last command is meant to fail.
func checkHints(t *testing.T, printed string) {
	t.Helper()
	_, script, _ := strings.Cut(printed, hintsTitle+"\n")
	if commands := strings.Count(script, "\n") - strings.Count(script, "  # "); commands != 5 {
		t.Fatalf("the demo ends with %d commands", commands)
	}
	out := command(t, "", "sh", "-ec", strings.TrimSpace(script)+` || echo "status $?"`)
	// The evidence may lack the dissent, because the decision does not wait for it.
	harness.Expect(t, out, "alpha, isolation ", fmt.Sprint("status ", failure.Unverified))
}

func checkReleases(t *testing.T, dir, reprosign string, s summary) {
	t.Helper()
	home := t.TempDir()
	testkit.Check(t, writePublic(filepath.Join(home, "gpg.conf"), []byte("disable-dirmngr\nno-autostart\n")))
	command(t, dir, "gpg", "--homedir", home, "--batch", "--import", certificateFile)
	for _, r := range s.Releases {
		if len(r.Votes) != len(rebuilderNames) {
			t.Errorf("%s has votes %v", r.Name, r.Votes)
		}
		if (r.State == "signed") != (len(r.Artifacts) > 0) {
			t.Errorf("%s is %s with %d artifacts", r.Name, r.State, len(r.Artifacts))
		}
		for _, a := range r.Artifacts {
			data := testkit.Must(os.ReadFile(filepath.Join(dir, a.File)))
			if sum := sha256.Sum256(data); hex.EncodeToString(sum[:]) != a.SHA256 {
				t.Errorf("%s has another digest than the summary says", a.File)
			}
			command(t, dir, "gpg", "--homedir", home, "--batch", "--verify", a.Signature, a.File)
			command(t, dir, reprosign, "verify", a.File, r.Evidence, "--trust", filepath.Join(trustDir, policyFile))
		}
	}
	if s.Releases[0].Votes[misconfigured] != "differs" {
		t.Errorf("the misconfigured rebuilder does not differ: %v", s.Releases[0].Votes)
	}
}

func checkRefusals(t *testing.T, s summary) {
	t.Helper()
	by := map[string]int{}
	for _, r := range s.Refusals {
		by[r.By]++
		if r.Tried == "" || r.Reason == "" {
			t.Errorf("refusal without attempt or reason: %+v", r)
		}
	}
	want := map[string]int{signerName: 3, coordinatorName: 1, "gpg --verify": 1, "reprosign verify": 1}
	if s.Repository != nil {
		want[signerName]++   // the index with a package that nobody rebuilt
		want[verifierName]++ // the same, signed with the stolen key
	}
	if diff := cmp.Diff(want, by); diff != "" {
		t.Errorf("refusals (-want +got):\n%s", diff)
	}
}

// command runs a program that must succeed, and returns what it printed.
func command(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	const patience = 25 * time.Minute
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", filepath.Base(name), strings.Join(args, " "), err, out)
	}
	return string(out)
}
