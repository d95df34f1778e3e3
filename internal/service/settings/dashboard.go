package settings

// Dashboard is dashboard.toml.
type Dashboard struct {
	Listen   string `toml:"listen" help:"public address, host:port"`
	Metrics  string `toml:"metrics" help:"address for metrics and health"`
	Log      Log    `toml:"log"`
	Database struct {
		DSN string `toml:"dsn" secret:"true"`
		// DSNFile is read again at every attempt to start: on a single box the
		// coordinator writes it.
		DSNFile string `toml:"dsn_file" help:"file with the database's connection string"`
	} `toml:"database"`
}
