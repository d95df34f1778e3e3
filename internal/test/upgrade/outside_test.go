package upgrade_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestFilesFromBeforeDuringAndAfterARotationOfAReleasedVersionVerify(t *testing.T) {
	t.Parallel()
	eachWith(t, "suites", func(t *testing.T, then released) {
		dir := then.outside(t)
		var keys [][]string
		for _, release := range []string{"text-1.0", "text-1.1", "text-1.2"} {
			bundle, err := evidence.Parse(testkit.Must(os.ReadFile(evidenceOf(t, dir, release))))
			testkit.Check(t, err)
			report, err := evidence.Verify(bundle, trustOf(t, dir, "first-policy.json"))
			testkit.Check(t, err)
			name := release + ".txt"
			file, err := report.CheckFile(name, bytes.NewReader(contentOf(t, dir, filepath.Join("dist", release, name))))
			testkit.Check(t, err)
			var signers []string
			for _, s := range file.Signatures {
				signers = append(signers, s.Certificate)
			}
			keys = append(keys, signers)
		}
		both := slices.Concat(keys[0], keys[2])
		slices.Sort(both)
		slices.Sort(keys[1])
		if !slices.Equal(keys[1], both) {
			t.Errorf("the releases are signed by %q, want the old key, both keys, and the new key", keys)
		}
	})
}

func TestAttachGivesTheBytesOfAReleasedVersion(t *testing.T) {
	t.Parallel()
	eachWith(t, "suites", func(t *testing.T, then released) {
		dir := then.outside(t)
		for release, name := range map[string]string{"rpm-1.0": "rpm-1.0-1.noarch.rpm", "boot-1.0": "boot-1.0.efi"} {
			_, err := export.Attach(t.Context(), export.AttachOptions{
				File:     filepath.Join(dir, "dist", release, name),
				Evidence: evidenceOf(t, dir, release),
				Trust:    trustOf(t, dir, "trust/trust.json"),
				Out:      filepath.Join(dir, name),
			})
			testkit.Check(t, err)
			if !bytes.Equal(contentOf(t, dir, name), contentOf(t, dir, "attached/"+name)) {
				t.Errorf("%s with its signature is not what it was", name)
			}
		}
	})
}

func TestAnApprovedFileOfAReleasedVersionVerifies(t *testing.T) {
	t.Parallel()
	eachWith(t, "suites", func(t *testing.T, then released) {
		dir := then.outside(t)
		bundle, err := evidence.ParseApproved(contentOf(t, dir, "image.iso.evidence.json"))
		testkit.Check(t, err)
		report, err := evidence.VerifyApproved(bundle, trustOf(t, dir, "trust/trust.json"))
		testkit.Check(t, err)
		_, err = report.CheckFile("image.iso", bytes.NewReader(contentOf(t, dir, "image.iso")))
		testkit.Check(t, err, report.CheckDetached(dearmored(t, contentOf(t, dir, "image.iso.asc"))))
	})
}

func TestASealedFileOfAReleasedVersionOpens(t *testing.T) {
	t.Parallel()
	eachWith(t, "suites", func(t *testing.T, then released) {
		dir := then.outside(t)
		file, err := sealed.Read(filepath.Join(dir, "secret.sealed"))
		testkit.Check(t, err)
		// A key of age and one of SSH, each together with a share that was decrypted then.
		for _, holder := range []string{"first", "second"} {
			key, err := sealed.ReadPrivateKey(filepath.Join(dir, holder+".key"), nil)
			testkit.Check(t, err)
			_, line, err := file.DecryptShare(key)
			share := filepath.Join(dir, holder+".share")
			testkit.Check(t, err, os.WriteFile(share, line, 0o600))
			opened, err := file.Open(t.Context(), sealed.Shares{Files: []string{share, filepath.Join(dir, "third.share")}})
			testkit.Check(t, err)
			if string(opened.Content) != "a secret\n" {
				t.Errorf("with the share of %s, the content is %q", holder, opened.Content)
			}
			opened.Close()
		}
	})
}

// outside returns a directory with what people kept outside the installation.
func (r released) outside(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	r.unpack(t, "outside.tar.gz", dir)
	return dir
}

// evidenceOf returns the path of the evidence that was downloaded with a release.
func evidenceOf(t *testing.T, outside, release string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(outside, "dist", release, "*.evidence.json"))
	if err != nil || len(found) != 1 {
		t.Fatalf("the evidence of %s is in %q, want one file: %v", release, found, err)
	}
	return found[0]
}
