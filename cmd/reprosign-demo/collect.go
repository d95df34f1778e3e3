package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
)

// collect downloads the signed files, signatures and evidence of r into the demo's results
// directory, and verifies them. It records them in entry, and sets r.evidence and
// r.artifact. A failed verification is recorded as a failed check, not returned as an
// error.
func (d *demo) collect(ctx context.Context, r *release, status *bus.ReleaseStatus, entry *releaseSummary) error {
	d.screen.live("fetching and verifying the signed files")
	dist := d.workspace.resultPath(distDir)
	_, err := d.reprosign(ctx, append(d.publisherArgs("fetch"), r.id.String(), "--trust", d.policyPath(), "--timeout", "5m", "--out", dist)...)
	if err != nil {
		return err
	}
	entry.Evidence = filepath.Join(evidenceDir, r.label()+".evidence.json")
	r.evidence = d.workspace.resultPath(entry.Evidence)
	if err := copyFile(filepath.Join(dist, r.id.String()+".evidence.json"), r.evidence); err != nil {
		return err
	}
	extractedDir := d.workspace.partyPath(publisherName, r.label())
	if _, err := d.reprosign(ctx, "evidence", "extract", r.evidence, "--dir", extractedDir, "--trust", d.policyPath()); err != nil {
		return err
	}
	for _, a := range status.Artifacts {
		kept := artifactSummary{
			File: filepath.Join(artifactsDir, a.Name), SHA256: a.SHA256.String(), Signature: filepath.Join(signaturesDir, a.Name+".sig"),
		}
		// Copy the file and its signature to the results. If the result was compared with
		// Debian's published file (r.claim), copy that file instead of the rebuilt one, to
		// show that the signature fits it too.
		for from, to := range map[string]string{
			cmp.Or(r.claim, filepath.Join(dist, a.Name)): kept.File,
			filepath.Join(extractedDir, a.Name+".sig"):   kept.Signature,
		} {
			if err := copyFile(from, d.workspace.resultPath(to)); err != nil {
				return fmt.Errorf("saving %s: %w", to, err)
			}
		}
		r.artifact = a.Name
		entry.Artifacts = append(entry.Artifacts, kept)
		d.verify(ctx, r, kept)
	}
	_, stderr, err := d.tryReprosign(ctx, "verify", "--dir", dist, "--trust", d.policyPath())
	d.expect(err == nil, "reprosign verify --dir after %s: %s", r.label(), lastLine(stderr))
	return nil
}

// verify checks a signed file with stock gpg and with reprosign verify.
func (d *demo) verify(ctx context.Context, r *release, a artifactSummary) {
	file, signature := d.workspace.resultPath(a.File), d.workspace.resultPath(a.Signature)
	err := d.verifyWithGPG(ctx, signature, file)
	d.expect(err == nil, "gpg --verify of %s: %v", a.File, err)
	_, stderr, reprosignErr := d.tryReprosign(ctx, "verify", file, r.evidence, "--trust", d.policyPath())
	d.expect(reprosignErr == nil, "reprosign verify of %s: %s", a.File, lastLine(stderr))
	if err == nil && reprosignErr == nil {
		whose := ""
		if r.claim != "" {
			whose = ", the same file that Debian published"
		}
		d.screen.good("verifier", "gpg --verify and reprosign verify pass on %s%s", filepath.Base(a.File), whose)
	}
}

// errBadSignature means that gpg reported a bad signature.
var errBadSignature = errors.New("BAD signature")

// verifyWithGPG verifies the detached signature over file, using only the published
// certificates. It reads gpg's status lines, because the exit status alone would accept
// revoked keys.
func (d *demo) verifyWithGPG(ctx context.Context, signature, file string) error {
	home := d.workspace.resultPath(gnupgDir)
	if !osfile.Exists(home) {
		if err := os.Mkdir(home, privateDir); err != nil {
			return err
		}
		// gpg needs no daemon for this, and must not leave one behind.
		if err := writePublic(filepath.Join(home, "gpg.conf"), []byte("disable-dirmngr\nno-autostart\n")); err != nil {
			return err
		}
		if _, err := commandOutput(ctx, "/", "gpg", "--homedir", home, "--batch", "--quiet", "--import", d.workspace.resultPath(certificateFile)); err != nil {
			return err
		}
	}
	status := d.workspace.partyPath("gpg-status")
	_, err := commandOutput(ctx, "/", "gpg", "--homedir", home, "--batch", "--yes", "--status-file", status, "--verify", signature, file)
	statusLines, readErr := os.ReadFile(status)
	switch {
	case readErr != nil:
		return errors.Join(err, readErr)
	case strings.Contains(string(statusLines), "[GNUPG:] BADSIG "):
		return errBadSignature
	case err != nil:
		return err
	case !strings.Contains(string(statusLines), "[GNUPG:] GOODSIG ") || !strings.Contains(string(statusLines), "[GNUPG:] VALIDSIG "):
		return fmt.Errorf("gpg reports no good signature: %s", lastLine(string(statusLines)))
	}
	return nil
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}

func lastLine(s string) string {
	s = strings.TrimSpace(s)
	return s[strings.LastIndexByte(s, '\n')+1:]
}
