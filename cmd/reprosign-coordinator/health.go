package main

import (
	"path/filepath"

	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// dataDirectories returns where the private database and bus keep their data, by what they are.
func dataDirectories(s settings.Coordinator) map[string]string {
	all := map[string]string{}
	if s.Database.DSN == "" {
		all[health.DatabaseDisk] = filepath.Join(s.State, "postgresql")
	}
	if s.NATS.URL == "" {
		all[health.BusDisk] = filepath.Join(s.State, "nats")
	}
	return all
}
