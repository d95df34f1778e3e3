package main

import (
	"log/slog"

	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/softkey"
)

// softkeySettings is the table [softkey].
type softkeySettings struct {
	Directory string `toml:"directory" help:"directory with software keys, for development"`
	Insecure  bool   `toml:"insecure" help:"permit software keys, which protect nothing"`
}

func (s softkeySettings) location() (setting, value string) { return "softkey.directory", s.Directory }

func (s softkeySettings) open(*slog.Logger) (key.Device, error) {
	device, err := softkey.Open(softkey.Config{Directory: s.Directory, Insecure: s.Insecure})
	if err != nil {
		return nil, err
	}
	return device, nil
}
