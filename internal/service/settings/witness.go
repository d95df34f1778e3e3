package settings

// Witness holds the settings in witness.toml. A witness cosigns the checkpoints of logs,
// after checking that no earlier entry has changed.
type Witness struct {
	Name    string   `toml:"name" help:"name of the witness key"`
	Key     string   `toml:"key" path:"input" help:"file with the witness key"`
	Logs    []string `toml:"logs" help:"verifier keys of the logs to cosign; if a key is not named after its log, write the origin before it"`
	State   string   `toml:"state" path:"data" help:"directory for the state of the witness"`
	Listen  string   `toml:"listen" help:"public address, host:port"`
	Metrics string   `toml:"metrics" help:"address for metrics and health checks"`
	Log     Log      `toml:"log"`
}
