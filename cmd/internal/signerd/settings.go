package signerd

import (
	"fmt"
	"os"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// Defaults returns the settings that apply where an operator gives none.
func Defaults() settings.Signer {
	return settings.Signer{Log: settings.DefaultLog, NetHSM: settings.NetHSM{Workers: 2}}
}

// keyUses returns the keys that the settings list for OpenPGP and for Secure Boot.
func keyUses(s settings.Signer) signingkey.Uses {
	var u signingkey.Uses
	for _, c := range s.Certificates {
		u.OpenPGP = append(u.OpenPGP, signingkey.Key{File: c.File, ID: c.Key})
	}
	for _, c := range s.SecureBoot {
		u.SecureBoot = append(u.SecureBoot, signingkey.Key{File: c.File, ID: c.Key})
	}
	return u
}

// readRevocations returns the OpenPGP revocations in the signer's certificate files and
// state directory. It skips files that cannot be read.
func readRevocations(s settings.Signer) openpgp.Revocations {
	return signingkey.Revocations(keyUses(s).OpenPGP, signingkey.State(s.State))
}

// settingsFile detects changes to the settings file of a running signer. It compares the
// file with its content at startup, so flags and environment variables do not cause
// differences.
type settingsFile struct {
	from  config.Source
	first settings.Signer // as read at startup
}

func watchSettings(from config.Source) settingsFile {
	f := settingsFile{from: from}
	f.first, _ = f.read() // Serve's caller has just read it successfully
	return f
}

func (f settingsFile) read() (settings.Signer, error) { return config.Load(f.from, Defaults()) }

// deviceReplaced reports whether the file names another NetHSM than at the start.
func (f settingsFile) deviceReplaced() bool {
	s, err := f.read()
	return err == nil && s.NetHSM.URL != f.first.NetHSM.URL
}

// examine returns a warning if the settings can no longer be read, or if a restarted signer
// would configure its device differently. current and readErr are the results of
// [settingsFile.read].
func (f settingsFile) examine(current settings.Signer, readErr error) []health.Finding {
	finding := health.Finding{Level: health.Warning, Topic: health.Signer, Name: "settings"}
	switch {
	case readErr != nil:
		finding.Text = "the signer can no longer read its configuration"
		finding.Detail = readErr.Error()
		finding.Advice = "fix the file, or the signer will not start again"
	case !sameDevice(current, f.first):
		finding.Text = "the running signer uses a device configuration that differs from its configuration file"
		finding.Detail = fmt.Sprintf("%s has changed since process %d started", f.from.File, os.Getpid())
		finding.Advice = "check the file, for a NetHSM with `reprosign hsm check`; then restart the signer: " +
			"`systemctl restart reprosign-signer`, or under `reprosign run`, `kill` its process"
	default:
		return nil
	}
	return []health.Finding{finding}
}

// sameDevice reports whether a signer would open its device in the same way with both settings.
func sameDevice(a, b settings.Signer) bool {
	for _, d := range settings.Devices() {
		if d.Location(a) != d.Location(b) || d.Secret(a) != d.Secret(b) {
			return false
		}
	}
	a.NetHSM.Tag = b.NetHSM.Tag // The signer does not use Tag and Boot, so ignore them.
	a.NetHSM.Boot = b.NetHSM.Boot
	return a.NetHSM == b.NetHSM && a.Softkey == b.Softkey && a.State == b.State
}
