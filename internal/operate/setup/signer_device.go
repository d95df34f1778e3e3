package setup

import (
	"fmt"

	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
)

// HSMBackups returns the directory with the backups of the signer's NetHSM.
func (s *Signer) HSMBackups() hsmbackup.Dir {
	p := s.Place()
	if p.Dir == SystemSettings {
		p = Place{}
	}
	return p.DefaultData().HSMBackups
}

// DeviceReplaced reports whether the file of the settings has another nethsm.url or nethsm.trust by now.
func (s *Signer) DeviceReplaced() bool {
	now, err := ReadSigner(s.file)
	return err == nil && (now.NetHSM.URL != s.NetHSM.URL || now.NetHSM.Trust != s.NetHSM.Trust)
}

// SaveDevice writes nethsm.url and nethsm.trust to the file of the settings. Everything else stays
// as its operator wrote it.
func (s *Signer) SaveDevice() error {
	f, err := readSettings(s.file)
	if err != nil {
		return fmt.Errorf("reading the signer's settings: %w", err)
	}
	f.set("nethsm.url", s.NetHSM.URL)
	if f.set("nethsm.trust", s.NetHSM.Trust); f.err != nil {
		return f.err
	}
	return Rewrite(f.content())
}
