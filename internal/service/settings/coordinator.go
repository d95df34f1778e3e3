package settings

import "github.com/reprosign/reprosign/internal/base/config"

// Coordinator holds the coordinator's settings, from coordinator.toml.
type Coordinator struct {
	Name       string `toml:"name" help:"name of this coordinator in the policy"`
	Policy     string `toml:"policy" path:"input" help:"file with the pinned, signed policy"`
	OpeningKey string `toml:"opening_key" path:"input" help:"file with the key that signs the start of each release, and receipts"`
	LogKey     string `toml:"log_key" path:"input" help:"file with the log's checkpoint key"`
	NextLogKey string `toml:"next_log_key" path:"input" help:"file with the log key that the next policy names"`
	State      string `toml:"state" path:"data" help:"state directory, for the private database and bus of a single machine"`
	Listen     string `toml:"listen" help:"address for metrics and health"`
	Log        Log    `toml:"log"`
	Database   struct {
		DSN          string `toml:"dsn" secret:"true"`
		ReaderSocket string `toml:"reader_socket" help:"directory for a second socket of the private database, for a dashboard that runs as another user"`
	} `toml:"database"`
	NATS struct {
		Bus                         // without a URL, the coordinator starts its own bus
		Replicas    int             `toml:"replicas" help:"number of servers that keep each message: 1, or 3 in a cluster"`
		MaxAge      config.Duration `toml:"max_age" help:"how long tasks, votes and receipts are kept on the bus"`
		MaxUnread   int             `toml:"max_unread" help:"how many votes of one rebuilder may wait for a coordinator"`
		Listen      string          `toml:"listen" help:"address of the bus that is started here"`
		WebSocket   string          `toml:"websocket" help:"second address of that bus, for WebSocket; empty means none"`
		Certificate string          `toml:"certificate" path:"input" help:"file with the TLS key and certificate of that bus"`
	} `toml:"nats"`
	Anchor         Anchor           `toml:"anchor"`
	PublicURL      string           `toml:"public_url" help:"URL of the dashboard, for links in webhooks and in the output of commands"`
	Webhooks       []Webhook        `toml:"webhook"`
	WitnessTimeout config.Duration  `toml:"witness_timeout" help:"timeout for a witness of the log"`
	Witnesses      []WitnessAddress `toml:"witnesses"`
}

// Anchor configures an external transparency log, to which the coordinator also submits the
// signer's decisions.
type Anchor struct {
	URL    string `toml:"url" help:"Rekor v2 server that decisions are anchored in; empty means none"`
	Key    string `toml:"key" path:"input" help:"file with the public key of that server's log"`
	Origin string `toml:"origin" help:"origin of that log; empty means the host name in the URL"`
	Tiles  string `toml:"tiles" help:"URL of its checkpoint and tiles; empty means the server's own"`
	Root   string `toml:"trusted_root" path:"input" help:"file with a Sigstore trusted root, whose newest log is used in place of url"`
}

// Webhook configures a receiver that is notified of the outcomes of releases.
type Webhook struct {
	// URL is a secret, because many receivers expect a token in the path or the query.
	URL string `toml:"url" secret:"true"`
	// Key is the file with the Ed25519 key that signs the notifications.
	Key string `toml:"key" path:"input"`
	// Suites limits the notifications to these suites. If it is empty, all suites are
	// included.
	Suites []string `toml:"suites"`
}

// WitnessAddress overrides the URL that the policy has for a witness.
type WitnessAddress struct {
	Name string `toml:"name"`
	URL  string `toml:"url"`
}
