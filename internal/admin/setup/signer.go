package setup

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// SignerFile is the name of the file with the signer's settings.
const SignerFile = "signer.toml"

// Signer holds the settings from a signer's file, with relative paths resolved but without
// defaults.
type Signer struct {
	settings.Signer

	file string
	// keyID returns the device's id for a key, given the name that the user chose for it.
	// It is nil if the device uses the name as the id.
	keyID func(name string, public crypto.PublicKey) string
}

// ReadSigner reads a signer's settings from file. It returns an error if they name no
// signing device.
func ReadSigner(file string) (*Signer, error) {
	file, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}
	s := &Signer{file: file}
	text, err := userfile.ReadSaved(file, maxSettings)
	if err != nil {
		return nil, fmt.Errorf("reading the signer's configuration: %w", err)
	}
	if err := toml.Unmarshal(text, &s.Signer); err != nil {
		return nil, fmt.Errorf("reading the signer's configuration %w", config.ExplainTOML(file, text, err))
	}
	config.ResolvePaths(file, &s.Signer)
	if s.location() == "" {
		return nil, fmt.Errorf("%s names no HSM: set %s, or pass the signer's configuration file", file, words.Or(hsmSettings()))
	}
	return s, nil
}

// RequireSigner is like [ReadSigner], but adds advice if the file is missing. It is for
// commands that work only on a signer's machine.
func RequireSigner(file string) (*Signer, error) {
	s, err := ReadSigner(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, failure.Advise(err, "run this command on the signer's machine; if the signer was installed with --dir DIR, pass --signer-config DIR/signer.toml")
	}
	return s, err
}

// hsmSettings returns the name of the location setting for each device that init can set
// up.
func hsmSettings() []string {
	var names []string
	for _, d := range settings.Devices() {
		if d.Usage != "" {
			names = append(names, d.Setting)
		}
	}
	return names
}

// Place returns the directory of the settings file as a [Place], which locates the signer's
// other files. Its Dir is set even for /etc/reprosign, so its System method reports false.
func (s *Signer) Place() Place { return Place{Dir: filepath.Dir(s.file)} }

// OperatorPassphrase returns the path of the file with the signer's passphrase or PIN for
// its device, or "" if the settings name none. If they name a systemd credential, which
// only the unit can read, it returns the file from which the unit loads the credential.
func (s *Signer) OperatorPassphrase() string {
	file := s.Kind().Device().Secret(s.Signer)
	if strings.HasPrefix(file, "credential:") {
		return s.Place().HSMOperator()
	}
	return file
}

// isOnThisMachine reports whether the signer is on this machine, judging by its passphrase
// file or gpg-agent socket. When a signer moves, its settings may stay behind, but its
// secrets do not.
func (s *Signer) isOnThisMachine() (bool, error) {
	_, err := os.Stat(cmp.Or(s.OperatorPassphrase(), s.GPGAgent.Socket))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("looking for the signer's passphrase: %w; run this as the user who installed the signer", err)
	}
	return true, nil
}

// Administers reports whether this signer is responsible for changing and backing up its
// NetHSM. It returns false only if the signer has none of the administrative secrets and
// was set up with reprosign join, as the request file of that command shows.
func (s *Signer) Administers() bool {
	return !osfile.NameExists(s.Place().requestOf(signerName)) || s.hasAdminSecrets()
}

func (s *Signer) hasAdminSecrets() bool {
	return s.backsUpHSM() || s.simulatesHSM() || slices.ContainsFunc(s.Place().HSMAdminFiles(), osfile.NameExists)
}

func (s *Signer) backsUpHSM() bool { return osfile.NameExists(s.Place().HSMBackupUser()) }

func (s *Signer) simulatesHSM() bool { return osfile.NameExists(s.dataPlace().HSMState()) }

// dataPlace is like [Signer.Place], but locates the signer's data, which under systemd is
// in /var/lib.
func (s *Signer) dataPlace() Place {
	if p := s.Place(); p.Dir != SystemSettings {
		return p
	}
	return Place{}
}

// hsmAnswer returns the signer's device as a value for the flag --hsm ([Answers].HSM).
func (s *Signer) hsmAnswer() string {
	return s.Kind().Device().Prefix + s.location()
}

// KeyState returns the signer's state directory.
func (s *Signer) KeyState() signingkey.State { return signingkey.State(s.State) }

// Uses returns the signer's OpenPGP keys and Secure Boot keys, each with the file of its
// certificate.
func (s *Signer) Uses() signingkey.Uses {
	var u signingkey.Uses
	for _, held := range s.Certificates {
		u.OpenPGP = append(u.OpenPGP, signingkey.Key{File: held.File, ID: held.Key})
	}
	for _, held := range s.SecureBoot {
		u.SecureBoot = append(u.SecureBoot, signingkey.Key{File: held.File, ID: held.Key})
	}
	return u
}

// Certificate is a certificate and its file.
type Certificate struct {
	*openpgp.Certificate

	File string
}

// readCertificate reads an armored or binary OpenPGP certificate from file. It returns an
// error if the certificate is revoked.
func readCertificate(file string) (Certificate, error) {
	c, err := signingkey.Read(file)
	if err == nil {
		err = c.CheckNotRevoked()
	}
	if err != nil {
		return Certificate{}, err
	}
	return Certificate{c.Certificate(), file}, nil
}

// find returns the certificate with this fingerprint among those that the settings name. It
// skips certificates that are unreadable or revoked.
func (s *Signer) find(fingerprint string) (Certificate, bool) {
	for _, held := range s.Certificates {
		// The settings may name files that do not exist yet.
		if c, err := readCertificate(held.File); err == nil && c.Fingerprint() == fingerprint {
			return c, true
		}
	}
	return Certificate{}, false
}

// entryOf returns the [[certificate]] table for the key that the user calls id, or the
// table that the key would get. If the device has its own ids, the table is also recognized
// by its file name.
func (s *Signer) entryOf(id string) settings.Certificate {
	entry := settings.Certificate{File: s.Place().certificateOf(id), Key: id}
	for _, held := range s.Certificates {
		if held.Key == id || s.keyID != nil && held.File == entry.File {
			entry = held
		}
	}
	return entry
}

// addKey adds the key called id to the signer, and returns its certificate. First certify
// creates or imports the key in the HSM, then addKey writes the certificate, and then it
// adds the certificate to the settings. Steps that are already done are skipped.
//
// importedFingerprint identifies the key that certify would import, and is empty for a new
// key. If the signer already has that key, even under another id, addKey only returns its
// certificate. The HSM's signature count is correct only if it has a single copy of the
// key.
func (s *Signer) addKey(ctx context.Context, id, importedFingerprint string, certify func(context.Context) ([]byte, error)) (Certificate, error) {
	if c, ok := s.find(importedFingerprint); ok {
		return c, nil
	}
	if err := s.Uses().CheckOpenPGP(id, nil); err != nil {
		return Certificate{}, err
	}
	entry := s.entryOf(id)
	// The settings already list this key, on a device with its own ids. If the
	// certificate's file is lost, its replacement must be for the same key.
	if s.keyID != nil && slices.Contains(s.Certificates, entry) {
		certify = s.restrictToKey(id, entry, certify)
	}
	plan := Plan{
		Directories: []Directory{{filepath.Dir(entry.File), publicDir}},
		Files:       []File{{entry.File, "OpenPGP certificate", public, certify}},
	}
	// Make calls certify only if the certificate's file is missing.
	if _, err := plan.Make(ctx); err != nil {
		return Certificate{}, err
	}
	c, err := readCertificate(entry.File)
	if err != nil {
		return c, err
	}
	if importedFingerprint != "" && c.Fingerprint() != importedFingerprint {
		return c, fmt.Errorf("%s is the certificate of key %s, not of %s; choose another name", entry.File, c.Fingerprint(), importedFingerprint)
	}
	if slices.Contains(s.Certificates, entry) {
		return c, nil
	}
	if s.keyID != nil {
		entry.Key = s.keyID(id, c.SigningKey())
	}
	if err := s.Uses().CheckOpenPGP(entry.Key, c.SigningKey()); err != nil {
		return c, err
	}
	if err := s.addTable("certificate", settings.KeyFile{File: entry.File, Key: entry.Key}); err != nil {
		return c, err
	}
	s.Certificates = append(s.Certificates, entry)
	return c, nil
}

// restrictToKey wraps certify so that it fails unless the new certificate is for the key
// entry.Key. This keeps a lost certificate from being replaced with the certificate of
// another key. name is the user's name for the key. If entry.Key is that name, and not an
// id from the device, nothing is compared.
func (s *Signer) restrictToKey(name string, entry settings.Certificate, certify func(context.Context) ([]byte, error)) func(context.Context) ([]byte, error) {
	return func(ctx context.Context) ([]byte, error) {
		data, err := certify(ctx)
		if err != nil {
			return nil, err
		}
		c, err := signingkey.Parse(entry.File, data)
		if err == nil && entry.Key != name && !strings.EqualFold(s.keyID(name, c.Certificate().SigningKey()), entry.Key) {
			err = fmt.Errorf("the configuration names this file for another key, %s; restore the file, or choose another name", entry.Key)
		}
		return data, err
	}
}

// addTable appends entry to the settings file as a table [[name]]. The file keeps its
// comments, mode and owner.
func (s *Signer) addTable(name string, entry settings.KeyFile) error {
	if err := s.appendTable(name, entry); err != nil {
		return fmt.Errorf("adding a table [[%s]] with file = %q and key = %q to %s: %w", name, entry.File, entry.Key, s.file, err)
	}
	return nil
}

func (s *Signer) appendTable(name string, entry settings.KeyFile) error {
	added, err := toml.Marshal(map[string][]settings.KeyFile{name: {entry}})
	if err != nil {
		return err
	}
	// Read the file again, because another command may have added a table while this
	// command waited for the HSM.
	text, err := userfile.ReadSaved(s.file, maxSettings)
	if err != nil {
		return err
	}
	text = slices.Concat(text, []byte("\n"), added)
	if err := toml.Unmarshal(text, &settings.Signer{}); err != nil {
		return err
	}
	return Rewrite(fileContent{Path: s.file, Data: text, Mode: public})
}

// HSMBackups returns the directory with the backups of the signer's NetHSM.
func (s *Signer) HSMBackups() hsmbackup.Dir { return s.dataPlace().DefaultData().HSMBackups }

// DeviceReplaced reports whether nethsm.url or nethsm.trust in the settings file now
// differs from s.
func (s *Signer) DeviceReplaced() bool {
	now, err := ReadSigner(s.file)
	return err == nil && (now.NetHSM.URL != s.NetHSM.URL || now.NetHSM.Trust != s.NetHSM.Trust)
}

// SaveDevice writes nethsm.url and nethsm.trust to the file of the settings. Everything else stays
// as its operator wrote it.
func (s *Signer) SaveDevice() error {
	f, err := readSettings(s.file)
	if err != nil {
		return fmt.Errorf("reading the signer's configuration: %w", err)
	}
	f.set("nethsm.url", s.NetHSM.URL)
	f.set("nethsm.trust", s.NetHSM.Trust)
	if f.err != nil {
		return f.err
	}
	return Rewrite(f.content())
}
