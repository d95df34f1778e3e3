package settings

import "github.com/reprosign/reprosign/internal/base/config"

// Signer holds the signer's settings, from signer.toml.
type Signer struct {
	Name    string `toml:"name" help:"name of the statement key in the policy"`
	Policy  string `toml:"policy" path:"input" help:"file with the pinned, signed policy"`
	Key     string `toml:"key" path:"input" help:"file with the statement key"`
	LinkKey string `toml:"link_key" path:"input" help:"file with the key that signs attestations for repro-threshold"`
	State   string `toml:"state" path:"data" help:"directory for the signer's state, with its copy of the log"`
	NextLog string `toml:"next_log" help:"origin of a next log to follow even if it lacks entries that this signer has verified"`
	Listen  string `toml:"listen" help:"address for metrics and health checks"`
	Log     Log    `toml:"log"`
	NATS    Bus    `toml:"nats"`

	ShortRPMSignaturesFrom config.Time `toml:"short_rpm_signatures_from" help:"time from which rpm packages get signatures that rpm before 4.17.1 can read"`

	// Each kind of device has a table. Exactly one must be set.
	NetHSM     NetHSM     `toml:"nethsm"`
	GPGAgent   GPGAgent   `toml:"gpg_agent"`
	PKCS11     PKCS11     `toml:"pkcs11"`
	KeyProgram KeyProgram `toml:"key_program"`
	Softkey    Softkey    `toml:"softkey"`

	// Certificates lists the OpenPGP certificates to sign with, and SecureBoot lists the
	// X.509 certificates. They can be set only in the file, because a list of tables has no
	// flag.
	Certificates []Certificate `toml:"certificate"`
	SecureBoot   []KeyFile     `toml:"secure_boot"`
}

// NetHSM is the table [nethsm].
type NetHSM struct {
	URL        string `toml:"url" help:"address of the NetHSM"`
	Trust      string `toml:"trust" help:"sha256:<TLS fingerprint>, system or insecure-plain-http"`
	User       string `toml:"user" help:"name of the operator on the NetHSM"`
	Passphrase string `toml:"passphrase" path:"input" help:"file with the operator's passphrase"`
	Workers    int    `toml:"workers" help:"number of signatures at the same time, 1 to 4"`

	// The signer ignores Tag and Boot. They are for the commands that set up the device.
	Tag  string `toml:"tag" help:"tag of the operator and its keys"`
	Boot string `toml:"boot" help:"attended or unattended"`
}

// GPGAgent is the table [gpg_agent].
type GPGAgent struct {
	Socket string `toml:"socket" path:"input" help:"socket of a gpg-agent that has the keys"`
	PIN    string `toml:"pin" path:"input" help:"file with the card's PIN or the keys' passphrase"`
}

// PKCS11 is the table [pkcs11].
type PKCS11 struct {
	URI string `toml:"uri" help:"PKCS #11 URI of the token and its module"`
	PIN string `toml:"pin" path:"input" help:"file with the token's PIN"`
}

// KeyProgram is the table [key_program].
type KeyProgram struct {
	Command string `toml:"command" help:"program that signs with a key service, with its arguments"`
	Secret  string `toml:"secret" path:"input" help:"file with the token or credentials for that service"`
}

// Softkey is the table [softkey].
type Softkey struct {
	Directory string `toml:"directory" path:"data" help:"directory with software keys, for development"`
	Insecure  bool   `toml:"insecure" help:"permit software keys, which protect nothing"`
}

// Certificate is an OpenPGP certificate and the id of its key in the device.
type Certificate struct {
	File string `toml:"file" path:"data"`
	Key  string `toml:"key"`

	// Type and UserID are for the commands that create the key and its certificate.
	Type   string `toml:"type"`    // of the key; empty means any, and Ed25519 for a new one
	UserID string `toml:"user_id"` // for a certificate that is still to be created
}

// KeyFile is the file of a certificate and the id of its key in the device.
type KeyFile struct {
	File string `toml:"file" path:"data"`
	Key  string `toml:"key"`
}
