package main

import (
	"path/filepath"

	"github.com/reprosign/reprosign/internal/service/health"
)

// directories returns where the private database and bus keep their data, by what they are.
func (s settings) directories() map[string]string {
	all := map[string]string{}
	if s.Database.DSN == "" {
		all[health.DatabaseDisk] = filepath.Join(s.State, "postgresql")
	}
	if s.NATS.URL == "" {
		all[health.BusDisk] = filepath.Join(s.State, "nats")
	}
	return all
}
