package doctor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/internal/keys/pin"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/health"
)

// pinTimeout bounds the wait for a PIN attempt in progress. The signer creates a mark file
// before it tries a PIN, and does not remove it if the device refuses the PIN. So the file
// proves a refusal only after the attempt.
const pinTimeout = 2 * time.Second

// examineDevice returns findings about the signing device, based on the files of this
// machine's signer. It does not contact the device; the signer does that.
func (in installation) examineDevice(ctx context.Context, now time.Time) []health.Finding {
	p, here := in.find(signer)
	if !here {
		return nil
	}
	s, err := setup.ReadSigner(p.file)
	if err != nil { // the keys are in files, or the device is missing, which the signer reports
		return nil
	}
	findings := in.examineModes(s)
	if s.Kind() != setup.NetHSM {
		return slices.Concat(findings, []health.Finding{uncountedFinding(s.Kind())}, health.Attribute(examinePIN(ctx, s.State), health.RoleSigner, p.party))
	}
	// Administration of this NetHSM, including its backups, is left to another signer.
	if !s.Administers() {
		return findings
	}
	// The three findings have the same topic and name, so Merge keeps only the worst.
	backup := health.Merge(examineHSMBackupContent(s), examineHSMBackupSize(s), []health.Finding{ExamineHSMBackup(s, now)})[0]
	// The installation's own backup includes the keys of a software HSM.
	if isSoftware(s.NetHSM.URL) && backup.Level != health.OK {
		backup.Level = health.Note
	}
	return slices.Concat(findings, []health.Finding{backup}, in.examineSealing(s), examineRotation(s.Place()), examineRestore(s.KeyState()))
}

// uncountedFinding returns the note that a device other than a NetHSM does not count its
// signatures. The text for gpg-agent is more cautious, because the settings do not show
// which of its keys are on a card.
func uncountedFinding(kind setup.Kind) health.Finding {
	f := health.Uncounted
	if kind == setup.GPGAgent {
		f.Text = "gpg-agent counts signatures only for the signing key of an OpenPGP card; with any other key, no monitor can detect a signature that is made outside the signer"
	}
	return f
}

// isSoftware reports whether url belongs to the software HSM that init installs, which is
// recognized by its use of plain HTTP.
func isSoftware(url string) bool { return strings.HasPrefix(url, "http://") }

// ExamineHSMBackup reports the age of the last backup of a signer's NetHSM. A missing
// backup is a warning too, because the device then has the only copy of the keys.
func ExamineHSMBackup(s *setup.Signer, now time.Time) health.Finding {
	f := health.Finding{Level: health.Warning, Topic: health.Backup, Name: "hsm", Advice: "run `reprosign hsm backup` every day (docs/operate/hsm-backup.md)"}
	if s.Place().Dir == setup.SystemSettings {
		f.Advice = "enable reprosign-hsm-backup.timer (docs/operate/hsm-backup.md); if it is enabled, `journalctl -u reprosign-hsm-backup` says why it fails"
	}
	last, err := s.HSMBackups().Newest()
	f.Text = "the last backup of the HSM was made on " + last.Time.UTC().Format(backupTime)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.Text = "the HSM has no backup on this machine"
		f.Advice = "run `reprosign hsm backup` (docs/operate/hsm-backup.md)"
	case err != nil:
		f.Text = "the time of the HSM's last backup is not known"
		f.Detail = err.Error()
	case osfile.NameExists(s.Place().HSMBackupDue()) && !osfile.NameExists(s.Place().HSMRotating()): // a rotation has its own finding
		f.Text = "a change of the HSM has not been backed up"
		f.Advice = "run `reprosign hsm setup`, which makes a backup (docs/operate/hsm-backup.md)"
	case now.Sub(last.Time) <= oldBackup:
		f.Level = health.OK
		f.Advice = ""
	}
	return f
}

// examineRotation reports an unfinished rotation of the HSM's passphrases. The passphrases
// are sealed in a file whose key is split into shares, and a rotation ends by issuing new
// shares.
func examineRotation(p setup.Place) []health.Finding {
	if !osfile.NameExists(p.HSMRotating()) {
		return nil
	}
	return []health.Finding{{
		Level: health.Problem, Topic: health.Security,
		Text:   "a rotation of the HSM's passphrases is unfinished, so the old shares can still decrypt the passphrases",
		Advice: "run `reprosign hsm rotate` again, with the same shares (docs/operate/hsm.md)",
	}}
}

// examineHSMBackupContent warns if a restore would refuse the last backup. It reports
// nothing if this user may not read the backup.
func examineHSMBackupContent(s *setup.Signer) []health.Finding {
	last, err := s.HSMBackups().Newest()
	if err != nil { // see ExamineHSMBackup
		return nil
	}
	err = last.Check()
	if err == nil || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return []health.Finding{{
		Level: health.Warning, Topic: health.Backup, Name: "hsm", Text: "the last backup of the HSM cannot be used", Detail: err.Error(),
		Advice: "run `reprosign hsm backup`, and check the disk",
	}}
}

// examineHSMBackupSize warns if the last backup has shrunk. The backup command prints the
// same warning, but nobody sees it if a timer ran the command.
func examineHSMBackupSize(s *setup.Signer) []health.Finding {
	shrunk := s.HSMBackups().Shrunk()
	if shrunk == "" {
		return nil
	}
	return []health.Finding{{
		Level: health.Warning, Topic: health.Backup, Name: "hsm", Text: "the last backup of the HSM may lack keys", Detail: shrunk,
		Advice: hsmbackup.ShrunkAdvice + "; then run `reprosign hsm backup`",
	}}
}

// examineSealing reports administrator passphrases that are stored in unsealed files, where
// one person can use them alone. That is accepted for a software HSM without a sealed file.
func (in installation) examineSealing(s *setup.Signer) []health.Finding {
	var files []string
	for _, file := range in.HSMAdminFiles() {
		if osfile.NameExists(file) {
			files = append(files, file)
		}
	}
	f := health.Finding{
		Level: health.Note, Topic: health.Security, Name: "hsm", Text: "administrator passphrases of the HSM are in files", Detail: strings.Join(files, ", "),
		Advice: "seal them with `reprosign hsm setup --threshold K --holder NAME=KEYFILE …` (docs/operate/hsm.md)",
	}
	switch sealed := osfile.NameExists(in.HSMSecrets()); {
	case len(files) == 0, !sealed && isSoftware(s.NetHSM.URL):
		return nil
	case sealed:
		f.Level = health.Warning
		f.Advice = "the passphrases should be only in the sealed file; `reprosign hsm setup` finishes an interrupted change"
	}
	return []health.Finding{f}
}

// examineModes reports passphrase files that other users can access. Commands refuse such
// files, but the signer cannot see the mode of the file behind a systemd credential.
func (in installation) examineModes(s *setup.Signer) []health.Finding {
	const others = 0o077
	var findings []health.Finding
	for _, file := range append(in.HSMAdminFiles(), in.HSMBackupUser(), s.OperatorPassphrase()) {
		if info, err := os.Stat(file); err == nil && info.Mode().Perm()&others != 0 {
			findings = append(findings, health.Finding{
				Level: health.Warning, Topic: health.Security, Name: file, Text: "other users have access to a file with a passphrase or PIN", Detail: file,
				Advice: "give it mode 0600, and change the secret if somebody may have read it",
			})
		}
	}
	return findings
}

// examineRestore warns of an unfinished restore of the HSM.
func examineRestore(state signingkey.State) []health.Finding {
	// Only root and the signer's user can read the record.
	if r, err := state.Restore(); err == nil && !r.Begun.IsZero() {
		return []health.Finding{{
			Level: health.Warning, Topic: health.Device, Name: "restore", Advice: "run `reprosign hsm restore` again",
			Text: "a restore of the HSM began on " + r.Begun.UTC().Format(backupTime) + " and is not finished, so monitors do not compare its count of signatures",
		}}
	}
	return nil
}

// examinePIN reports that the signer withholds its PIN from the device after a failed
// attempt. It reads the mark file in the directory state, so it works even while the signer
// is down.
func examinePIN(ctx context.Context, state string) []health.Finding {
	if !osfile.NameExists(filepath.Join(state, pin.MarkFile)) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pinTimeout)
	defer cancel()
	if err := pin.NewGuard(state).Check(ctx, nil); errors.Is(err, pin.ErrWithheld) {
		return []health.Finding{{
			Level: health.Stopped, Topic: health.Device, Text: "the signer does not send its PIN to the signing device", Detail: err.Error(),
			Advice: "see docs/operate/troubleshooting.md, \"The HSM does not sign\"",
		}}
	}
	return nil
}
