package settings

// BusHost holds the settings in bus.toml. They configure the process that keeps the
// accounts of a NATS server in line with the policy.
type BusHost struct {
	Policy     string `toml:"policy" path:"input" help:"file with the pinned policy"`
	State      string `toml:"state" path:"data" help:"directory for the newest policy and for accounts.conf, which the server includes"`
	ReloadSeed string `toml:"reload_seed" path:"input" help:"file with the nkey seed that may reload the server"`
	Listen     string `toml:"listen" help:"address for metrics and health checks"`
	NATS       Bus    `toml:"nats"`
	Log        Log    `toml:"log"`
}
