package settings

import "github.com/reprosign/reprosign/internal/base/config"

// Monitor holds the settings in monitor.toml. A monitor reads logs from outside, and raises
// alarms.
type Monitor struct {
	Name    string          `toml:"name" help:"the monitor's name in the policy, if it reports its alarms over the bus"`
	State   string          `toml:"state" path:"data" help:"directory for the state of the monitor"`
	Trust   string          `toml:"trust" path:"input" help:"trust file for logs that do not name their own"`
	Every   config.Duration `toml:"every" help:"time between two checks of a log"`
	Webhook string          `toml:"webhook" path:"input" help:"file with the URL to which alarms are posted"`
	Metrics string          `toml:"metrics" help:"address for metrics and health checks"`
	// MaxSerial and HSMCount are the defaults for the logs that do not set their own.
	// HSMCount lists the URLs of the signers' metrics, separated by commas. The monitor
	// reads there how many signatures the HSM has counted.
	MaxSerial int64  `toml:"max_serial" help:"highest expected serial of a policy; 0 means any"`
	HSMCount  string `toml:"hsm_count" help:"URL of the signer's metrics listener"`
	// Patience holds the time limits for raising alarms.
	Patience struct {
		Unreachable config.Duration `toml:"unreachable" help:"how long a log may be unreachable"`
		Evidence    config.Duration `toml:"evidence" help:"how long evidence may be missing after a decision"`
		HSM         config.Duration `toml:"hsm" help:"how long the HSM may count more signatures than the log"`
		Expiry      config.Duration `toml:"expiry" help:"how long before a policy or key expires to raise an alarm"`
		Stale       config.Duration `toml:"stale" help:"how old a checkpoint may be; 0s means as in the policy"`
	} `toml:"patience"`
	NATS Bus          `toml:"nats"` // optional
	Logs []WatchedLog `toml:"logs"` // only in the file: a list of tables has no flag
	Log  Log          `toml:"log"`
}

// WatchedLog is a log to watch. Trust, MaxSerial and HSMCount default to the values in
// [Monitor].
type WatchedLog struct {
	Name      string `toml:"name"` // names the log in alarms and in the state; defaults to URL
	URL       string `toml:"url"`
	Trust     string `toml:"trust" path:"input"`
	MaxSerial int64  `toml:"max_serial"`
	HSMCount  string `toml:"hsm_count"`

	Indexes []WatchedIndex `toml:"indexes"`
}

// WatchedIndex is a published repository index to compare with the log.
type WatchedIndex struct {
	Suite string `toml:"suite"`
	Name  string `toml:"name"`
	URL   string `toml:"url"` // of the index file
}
