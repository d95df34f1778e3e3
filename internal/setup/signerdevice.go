package setup

import (
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/hsmbackup"
)

// HSMBackups returns the directory with the backups of the signer's NetHSM.
func (s *Signer) HSMBackups() hsmbackup.Dir {
	p := Place{Dir: filepath.Dir(s.file)}
	if p.Dir == SystemSettings {
		p = Place{}
	}
	return p.DefaultData().HSMBackups
}

// SaveDevice writes nethsm.url and nethsm.trust to the file of the settings, and reports whether it
// had others. Everything else stays as its operator wrote it.
func (s *Signer) SaveDevice() (changed bool, err error) {
	f, err := readSettings(s.file)
	if err != nil {
		return false, fmt.Errorf("reading the signer's settings: %w", err)
	}
	f.set("nethsm.url", s.NetHSM.URL)
	if f.set("nethsm.trust", s.NetHSM.Trust); f.err != nil {
		return false, f.err
	}
	files, err := rewrite(f.content())
	if err == nil {
		s.text = f.text
	}
	return len(files) > 0, err
}
