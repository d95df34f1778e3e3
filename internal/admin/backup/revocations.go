package backup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/keys/revoked"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// Revocation is the revocation of an OpenPGP key that a restore has found and carried over
// to the restored installation. A backup from before the revocation would otherwise let the
// key sign again.
type Revocation struct {
	Certificate string    `json:"certificate"` // the fingerprint by which a policy names it
	Reason      string    `json:"reason"`
	Revoked     time.Time `json:"revoked"`
	Source      string    `json:"source"` // the file or directory that had the revocation
}

// certificatesDir has an installation's certificates, beside its policy.
const certificatesDir = "certificates"

// besideTrust are the directories, relative to a trust file, in which an export or an
// installation stores its certificates.
var besideTrust = []string{"primary-keys", "approved/primary-keys", certificatesDir}

// rescueRevocations copies the revocations from this machine's files into the restore's
// working directory, because unpacking the backup may overwrite those files.
func (o RestoreOptions) rescueRevocations(existing setup.Existing) error {
	var s revoked.Search
	// Only warn, because an interrupted call may have left a partial file.
	if err := o.searchMachine(&s, existing); err != nil {
		o.Warn("%v", err)
	}
	return revoked.Carry(workFile(existing.Place, ""), s.Revocations(s.Keys()))
}

// carryRevocations collects the revocations of the machine's own certificates, and of the
// certificates with the fingerprints in named. It stores them for the machine's
// coordinator, which logs them before it requests a signature, and for its signer, which
// enforces them whatever is logged.
func (o RestoreOptions) carryRevocations(existing setup.Existing, named []string) ([]Revocation, error) {
	var s revoked.Search
	if err := o.searchMachine(&s, existing); err != nil {
		return nil, err
	}
	// Collect the relevant keys before searching other directories, which also have
	// unrelated keys, such as a distribution's keyring.
	relevant := slices.Concat(s.Keys(), named)
	o.searchPublished(&s)
	found := s.Revocations(relevant)
	if existing.RunsCoordinator() {
		if err := revoked.Carry(existing.Public(""), found); err != nil {
			return nil, err
		}
	}
	if osfile.Exists(existing.Data.Signer) {
		if err := revoked.Carry(existing.Data.Signer, found); err != nil {
			return nil, err
		}
	}
	if err := o.revokeCertificateFiles(existing, found); err != nil {
		return nil, err
	}
	var carried []Revocation
	for _, r := range found {
		carried = append(carried, Revocation{Certificate: r.Certificate.Fingerprint(), Reason: r.Reason.String(), Revoked: r.Created, Source: r.Source})
	}
	return carried, nil
}

// revokeCertificateFiles adds the revocations in found to the files in the installation's
// [certificatesDir], because the admins give these files to users.
func (o RestoreOptions) revokeCertificateFiles(existing setup.Existing, found []revoked.Revocation) error {
	for _, file := range armoredIn(existing.Public(certificatesDir)) {
		err := revoked.AddToFile(file, found)
		if errors.Is(err, revoked.ErrNotOneCertificate) {
			o.Warn("%v; it may lack a revocation, so give users the files of reprosign trust export instead", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// searchMachine adds to s the installation's certificates, the certificates and revocations
// that its signer knows, and those that earlier calls have carried over.
func (o RestoreOptions) searchMachine(s *revoked.Search, existing setup.Existing) error {
	o.searchFiles(s, armoredIn(existing.Public(certificatesDir)))
	keys := existing.SigningKeys()
	state := signingkey.State(existing.Data.Signer)
	for _, c := range signingkey.Certificates(keys, state) {
		s.AddCertificate(c.Binary(), c.File)
	}
	s.AddSignatures(signingkey.Revocations(keys, state), existing.Data.Signer)
	logCopy := filepath.Join(existing.Data.Signer, ledgerName)
	logged, err := lostnames.RevocationsInLog(logCopy)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		o.Warn("some revocations in the signer's copy of the log may not be carried over: %v", err)
	}
	s.AddSignatures(logged, logCopy)
	return errors.Join(s.AddCarried(existing.Public("")), s.AddCarried(existing.Data.Signer), s.AddCarried(workFile(existing.Place, "")))
}

// searchPublished adds to s the certificates in the files and directories of --evidence,
// and those beside the files of --trust. A trust file itself has only fingerprints.
func (o RestoreOptions) searchPublished(s *revoked.Search) {
	for _, file := range o.filesInEvidence(revoked.IsKeyFile) {
		switch {
		case isEvidence(file): // an evidence bundle contains no revocation
		case isPrivate(file) && !slices.Contains(o.Evidence, file):
			o.warnOfPrepared(file)
		default:
			o.searchFiles(s, []string{file})
		}
	}
	for _, trust := range o.Trust {
		for _, dir := range besideTrust {
			o.searchFiles(s, armoredIn(filepath.Join(filepath.Dir(trust), dir)))
		}
	}
}

func (o RestoreOptions) searchFiles(s *revoked.Search, files []string) {
	for _, file := range files {
		if err := s.ReadFile(file); err != nil {
			o.Warn("a revocation in %s would not be carried over: %v", file, err)
		}
	}
}

// isPrivate reports whether only the owner of file can read it. The command
// reprosign-signer key revoke uses that mode for a revocation that is prepared in advance,
// and that the admins may never put into force.
func isPrivate(file string) bool {
	const readableByOthers = 0o044
	info, err := os.Stat(file)
	return err == nil && info.Mode()&readableByOthers == 0
}

// warnOfPrepared warns that file, a private file, is ignored, if it has a revocation.
func (o RestoreOptions) warnOfPrepared(file string) {
	var s revoked.Search
	o.searchFiles(&s, []string{file})
	if len(s.Revocations(s.Keys())) > 0 {
		o.Warn("%s is private, so its revocation may only be prepared, and is ignored; if the key is revoked, name this file with --evidence", file)
	}
}

// armoredIn returns the paths of the .asc files in dir.
func armoredIn(dir string) (files []string) {
	entries, _ := os.ReadDir(dir) // It need not exist.
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".asc" {
			files = append(files, filepath.Join(dir, e.Name()))
		}
	}
	return files
}

// fingerprintsIn returns the fingerprints of the suites' certificates in all policies of
// chain. It includes old policies, because a later policy may name a retired key again.
func fingerprintsIn(chain *policy.Chain) (all []string) {
	for _, v := range chain.Since(0) {
		for i := range v.Suites {
			for _, c := range v.Suites[i].Certificates {
				all = append(all, c.Fingerprint)
			}
		}
	}
	return all
}
