package main

import (
	"fmt"
	"os"
	"slices"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// settingsFile tells how the file of a running signer has changed. Flags and variables play no part.
type settingsFile struct {
	from  config.Source
	first settings.Signer // at the start
}

func watchSettings(from config.Source) settingsFile {
	f := settingsFile{from: from}
	f.first, _ = f.read() // the signer has just read it
	return f
}

func (f settingsFile) read() (settings.Signer, error) { return config.Load(f.from, defaults()) }

// deviceReplaced reports whether the file names another NetHSM than at the start.
func (f settingsFile) deviceReplaced() bool {
	s, err := f.read()
	return err == nil && s.NetHSM.URL != f.first.NetHSM.URL
}

// examine reports a result of [settingsFile.read] with which the next start would differ from the last.
func (f settingsFile) examine(now settings.Signer, unreadable error) []health.Finding {
	finding := health.Finding{Level: health.Warning, Topic: health.Signer, Name: "settings"}
	now.NetHSM.Tag, now.NetHSM.Boot = f.first.NetHSM.Tag, f.first.NetHSM.Boot // the signer does not use them
	switch {
	case unreadable != nil:
		finding.Text, finding.Detail = "the signer cannot read its settings any more", unreadable.Error()
		finding.Advice = "fix the file, or the signer will not start again"
	case !slices.Equal(devices(now), devices(f.first)):
		finding.Text = "the running signer has other settings for its device than its file"
		finding.Detail = fmt.Sprintf("%s has changed since process %d started", f.from.File, os.Getpid())
		finding.Advice = "check the file, for a NetHSM with `reprosign hsm check`; then restart the signer: " +
			"`systemctl restart reprosign-signer`, or under `reprosign run`, `kill` its process"
	default:
		return nil
	}
	return []health.Finding{finding}
}
