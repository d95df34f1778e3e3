package backends

import (
	"fmt"

	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// Defaults returns the settings that apply where an operator gives none. They enable no back-end.
func Defaults() settings.Backends {
	var s settings.Backends
	s.Golang.Proxy = "https://proxy.golang.org"
	s.Golang.SumDB = "sum.golang.org"
	return s
}

// check refuses settings that a back-end would notice only at its first build.
func (a Agent) check() error {
	executables := a.executables()
	seen := map[string]bool{}
	for _, c := range a.Commands {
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

func (a Agent) executables() map[string]backend.Executable {
	byName := map[string]backend.Executable{}
	for _, c := range a.Commands {
		byName[c.Name] = backend.Executable{Path: c.Path, SHA256: c.SHA256, Network: c.Network}
	}
	return byName
}
