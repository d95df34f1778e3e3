package backends

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// Settings are the back-ends' part of an agent's settings. deploy/config/rebuilder.toml
// explains each.
type Settings struct {
	Debian struct {
		Enabled bool `toml:"enabled" help:"build Debian source packages"`
	} `toml:"debian"`
	Golang struct {
		Go    string `toml:"go" help:"the go command; empty disables the back-end"`
		Proxy string `toml:"proxy" help:"GOPROXY for downloading modules"`
		SumDB string `toml:"sumdb" help:"GOSUMDB for downloading modules"`
		Cache string `toml:"cache" help:"directory for compiled packages; empty means no cache"`
	} `toml:"golang"`
	// Commands are in the file alone: a list of tables has no flag.
	Commands []Command `toml:"command"`
}

// Command is an executable of the command back-end, pinned by digest.
type Command struct {
	Name    string        `toml:"name"`
	Path    string        `toml:"path"`
	SHA256  attest.Digest `toml:"sha256"`
	Network bool          `toml:"network"`
}

// Defaults returns the settings that apply where an operator gives none. They enable no back-end.
func Defaults() Settings {
	var s Settings
	s.Golang.Proxy, s.Golang.SumDB = "https://proxy.golang.org", "sum.golang.org"
	return s
}

// check refuses settings that a back-end would notice only at its first build.
func (s Settings) check() error {
	executables, seen := s.executables(), map[string]bool{}
	for _, c := range s.Commands {
		if seen[c.Name] || c.Name == "" {
			return fmt.Errorf("command %q: each command requires a unique name", c.Name)
		}
		seen[c.Name] = true
		if err := executables[c.Name].Check(); err != nil {
			return fmt.Errorf("command %q: %w", c.Name, err)
		}
	}
	return nil
}

func (s Settings) executables() map[string]backend.Executable {
	byName := map[string]backend.Executable{}
	for _, c := range s.Commands {
		byName[c.Name] = backend.Executable{Path: c.Path, SHA256: c.SHA256, Network: c.Network}
	}
	return byName
}
