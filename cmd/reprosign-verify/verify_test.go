package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// enterDownloads changes to a directory with a file that three operators built, an index, an
// approved file, their evidence and the trust file.
func enterDownloads(t *testing.T, witnesses int) {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{Files: []string{"status"}, Index: policy.IndexApt, Approvals: true, Witnesses: witnesses})
	release := w.Release(t, 1)
	index := w.NewIndex().Sign(t)
	image := w.NewApprovedFile().Sign(t)
	t.Chdir(t.TempDir())
	for name, data := range map[string][]byte{
		"trust.json":                       testkit.Must(w.Envelope.Encode()),
		"renamed":                          release.Files[0],
		"built/status":                     release.Files[0],
		"built/status.asc":                 openpgp.Armor(release.Signatures[0]),
		"built/status.evidence.json":       testkit.Must(release.Bundle(t).Encode()),
		"Release":                          index.Content,
		"Release.evidence.json":            testkit.Must(index.Bundle(t).Encode()),
		"approved/image.iso":               image.Content,
		"approved/image.iso.asc":           openpgp.Armor(image.Signature),
		"approved/image.iso.evidence.json": testkit.Must(image.Bundle(t).Encode()),
	} {
		testkit.Check(t, os.MkdirAll(filepath.Dir(name), 0o700))
		testkit.Check(t, os.WriteFile(name, data, 0o600))
	}
}

func wantExit(t *testing.T, args string, status int, text string) {
	t.Helper()
	var out strings.Builder
	if got := run(t.Context(), strings.Fields(args), strings.NewReader(""), &out, &out); got != status || !strings.Contains(out.String(), text) {
		t.Errorf("%s: status %d, want %d and %q in\n%s", args, got, status, text, &out)
	}
}

func TestRequirementsHoldForEachKindOfEvidence(t *testing.T) {
	built := []string{"built/status", "--dir built"}
	withoutVotes := []string{"Release", "approved/image.iso", "--dir approved"}
	all := slices.Concat(built, withoutVotes)
	each := func(targets []string, flags string, status int, text string) {
		t.Helper()
		for _, target := range targets {
			wantExit(t, target+" --trust trust.json --accept-approved "+flags, status, text)
		}
	}
	enterDownloads(t, 0)
	each(all, "--suite stable", failure.OK, ", unwitnessed: ")
	each(all, "--suite testing", failure.Unverified, `suite "stable", expected "testing"`)
	each(all, "--witnessed", failure.Unverified, "it is unwitnessed")
	each(all, "--source other", failure.Unverified, "source")
	each(all, "--version 1", failure.Unverified, "version")
	each(built, "--source hello --version 2.10-3 --operators 3", failure.OK, "verified")
	each(built, "--operators 4", failure.Unverified, "built by 3 operators")
	each(built, "--operators 4 -o json", failure.Unverified, `"verified": false`)
	each(built, "--operators 0", failure.Usage, "at least 1")
	each(built, "--suite=", failure.Usage, "--suite is empty")
	each(withoutVotes, "--operators 1", failure.Unverified, "--operators")
	enterDownloads(t, 2)
	each(all, "--witnessed", failure.OK, "verified")
}

func TestAFileNamedLikeACommandNeverPassesUnverified(t *testing.T) {
	enterDownloads(t, 0)
	t.Chdir("built")
	names := []string{"help", "completion", "__complete", "__completeNoDesc", "__manual", "--help", "-h", "--version"}
	for _, cmd := range new(app).installCommands() {
		names = append(names, cmd.Name())
	}
	for _, name := range names {
		for _, args := range []string{"%s --trust ../trust.json", "--trust=../trust.json %s", "%s bash --trust ../trust.json --suite stable"} {
			if status := run(t.Context(), strings.Fields(fmt.Sprintf(args, name)), strings.NewReader(""), io.Discard, io.Discard); status == failure.OK {
				t.Errorf(args+": status 0", name)
			}
		}
	}
	wantExit(t, "status --trust ../trust.json", failure.Usage, "write ./ before it")
	wantExit(t, "./status --trust ../trust.json", failure.OK, "verified")
	t.Setenv("REPROSIGN_TRUST", "../trust.json")
	wantExit(t, "./status", failure.Usage, "no trust file")
}

func TestHintsSuitSomebodyWithoutReprosign(t *testing.T) {
	enterDownloads(t, 0)
	wantExit(t, "renamed built/status.evidence.json --trust trust.json", failure.Unverified, "use reprosign-verify --name status\n")
	testkit.Check(t, os.Remove("built/status.asc"))
	wantExit(t, "--dir built --trust trust.json", failure.Unverified, "ask the publisher")
}

func TestTheProgramDescribesItself(t *testing.T) {
	t.Parallel()
	wantExit(t, "--version", failure.OK, "reprosign-verify version ")
	wantExit(t, "--help", failure.OK, "\n  reprosign-verify --dir")
	wantExit(t, "__manual", failure.OK, `\-\-operators`)
	wantExit(t, "completion bash", failure.OK, "reprosign-verify")
}
