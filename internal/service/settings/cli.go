package settings

import "github.com/reprosign/reprosign/internal/base/config"

// CLI is config.toml, the settings of the command reprosign.
type CLI struct {
	Role  string `toml:"role" help:"role on the bus: publisher or rebuilder"`
	Name  string `toml:"name" help:"name on the bus, as in the policy"`
	Key   string `toml:"key" path:"input" help:"file with the publisher key; withdraw also takes an admin key"`
	Trust string `toml:"trust" path:"input" help:"trust file: the admins' newest trust.json or signed policy; an older one may still trust stolen keys"`
	Color string `toml:"color" help:"auto, always or never"`
	// Dashboard is used for queries that need no identity on the bus.
	Dashboard string `toml:"dashboard" help:"URL of the dashboard; list uses it instead of the bus, and so does explain if no bus is set"`
	NATS      struct {
		URL      string          `toml:"url" help:"URL of the bus (NATS)"`
		Seed     string          `toml:"seed" path:"input" help:"file with the nkey seed, the private key for the bus"`
		CA       string          `toml:"ca" path:"input" help:"file with the certificate authority of the bus"`
		Patience config.Duration `toml:"patience" help:"how long to retry while the bus or the coordinator is unavailable; 0s fails immediately, except in commands that wait until --timeout"`
	} `toml:"nats"`
}
