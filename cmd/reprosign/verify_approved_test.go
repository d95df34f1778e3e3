package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// writeApproved writes what reprosign sign leaves of an image and of the tag of a commit, a release,
// the trust file of them all, and a later one with a higher threshold.
func writeApproved(t *testing.T, dir, commit string) {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{Approvals: true, Artifacts: 1, Witnesses: 2})
	release, image, tag := w.Release(t, 1), w.NewApprovedFile().Sign(t), w.NewApprovedTag()
	tag.SetTag(commit)
	tag.Sign(t)
	forged := image.Bundle(t)
	forged.Signature = tag.Signature
	stricter, err := policy.Parse(w.Envelope.Payload)
	stricter.Serial, stricter.Previous, stricter.Suites[0].Approvals[0].Threshold = 2, w.Version.Digest, 3
	encoded := func(v interface{ Encode() ([]byte, error) }) []byte {
		data, failed := v.Encode()
		err = errors.Join(err, failed)
		return data
	}
	for name, data := range map[string][]byte{
		"trust.json": encoded(w.Envelope), "stricter.json": encoded(w.Seal(t, stricter)), "forged.json": encoded(forged),
		"image.iso": image.Content, "image.iso.asc": openpgp.Armor(image.Signature), "image.iso.evidence.json": encoded(image.Bundle(t)),
		"v1.2.evidence.json": encoded(tag.Bundle(t)), "hello.evidence.json": encoded(release.Bundle(t)), "stable.pgp": w.Certificate.Binary(),
		release.Artifacts[0].Name: release.Files[0], release.Artifacts[0].Name + ".asc": openpgp.Armor(release.Signatures[0]),
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	testkit.Check(t, err)
}

func TestApprovedEvidence(t *testing.T) {
	t.Parallel()
	repository := gitsourcetest.New(t, map[string]string{"README": "hello\n"})
	commit := repository.Head()
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/approvedevidence",
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			writeApproved(t, env.WorkDir, commit)
			env.Setenv("REPOSITORY", repository.Dir)
			env.Setenv("COMMIT", commit)
			env.Setenv("REPROSIGN_TRUST", filepath.Join(env.WorkDir, "trust.json"))
			env.Setenv("GNUPGHOME", filepath.Join(env.WorkDir, "gnupg"))
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"status": wantStatus},
	})
}

func TestAnInterruptEndsTheReadingOfALargeImage(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeApproved(t, dir, strings.Repeat("a1", 20))
	image := filepath.Join(dir, evidencetest.ImageName)
	testkit.Check(t, os.Truncate(image, 1<<30))
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	var told strings.Builder
	status := run(ctx, []string{"verify", image, "--accept-approved", "--trust", filepath.Join(dir, "trust.json")}, nil, io.Discard, &told, nil)
	if status != failure.Interrupted || told.String() != "error: interrupted\n" {
		t.Errorf("exit status %d:\n%s", status, &told)
	}
}
