package settings

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
)

// Rebuilder holds a rebuilder's settings, from rebuilder.toml.
type Rebuilder struct {
	Name    string          `toml:"name" help:"the rebuilder's name in the policy"`
	Policy  string          `toml:"policy" path:"input" help:"file with the pinned, signed policy"`
	Key     string          `toml:"key" path:"input" help:"file with the attestation key, or with the OpenSSH public key of a key in ssh-agent"`
	Spool   string          `toml:"spool" path:"data" help:"directory for the statements and outputs of this process"`
	Slots   int             `toml:"slots" help:"number of builds at the same time"`
	Timeout config.Duration `toml:"timeout" help:"timeout of one build"`
	Drain   config.Duration `toml:"drain" help:"how long running builds may continue when the rebuilder stops"`
	Listen  string          `toml:"listen" help:"address for metrics and health checks"`
	Replay  bool            `toml:"replay" help:"request all receipts again and resend what the coordinator lost; use it once after a restore"`
	Keep    int             `toml:"keep" help:"size limit of the logs and outputs of finished builds in GB"`
	Explain bool            `toml:"explain" help:"upload logs and differing outputs to the coordinators after the embargo, so that everybody can see why builds differ"`
	Log     Log             `toml:"log"`
	NATS    Bus             `toml:"nats"`
	Once    struct {
		Every    config.Duration `toml:"every" help:"how often reprosign-rebuilder once is run; 0 means a day"`
		Patience config.Duration `toml:"patience" help:"how long reprosign-rebuilder once waits for an unavailable bus or coordinator"`
	} `toml:"once"`
	Sandbox struct {
		Level    string   `toml:"level" help:"auto, bwrap, userns, uid or none"`
		Insecure bool     `toml:"insecure" help:"permit level none; only an insecure policy counts such votes"`
		WorkDir  string   `toml:"work_dir" help:"directory for builds"`
		Secrets  []string `toml:"secrets" path:"data" help:"more files that no build may read"`
		ReadOnly []string `toml:"read_only" help:"more directories of the host that builds may read"`
		UIDBase  int      `toml:"uid_base" help:"first user id for builds, if the rebuilder runs as root"`
		UIDCount int      `toml:"uid_count" help:"number of user ids for builds"`
	} `toml:"sandbox"`
	Sources struct {
		FileRoots []string `toml:"file_roots" help:"directories from which sources with file URLs may be read, in Debian and command recipes"`
	} `toml:"sources"`
	Packages struct {
		Dir                 string   `toml:"dir" path:"data" help:"directory for the packages of build environments; empty disables build environments"`
		Limit               int      `toml:"limit" help:"size limit of the stored packages in GB"`
		Environments        int      `toml:"environments" help:"how many installed build environments are kept"`
		Listen              string   `toml:"listen" help:"address that serves the stored packages to other rebuilders of this operator"`
		Peers               []string `toml:"peers" help:"URLs of other rebuilders of this operator that serve packages"`
		RegistryCredentials string   `toml:"registry_credentials" path:"input" help:"file with the credentials for container registries, as skopeo login writes it"`
	} `toml:"packages"`
	Diffoscope struct {
		Program string          `toml:"program" help:"path of diffoscope, which compares files that differ; auto uses it if it is installed, empty disables comparisons"`
		Timeout config.Duration `toml:"timeout" help:"timeout of one comparison"`
		Memory  int             `toml:"memory" help:"memory limit of each process of a comparison in GB"`
	} `toml:"diffoscope"`
	Backends
}

// Backends is the part of [Rebuilder] that configures the back-ends, each of which runs one
// kind of build.
type Backends struct {
	Debian struct {
		Enabled bool `toml:"enabled" help:"build Debian source packages"`
	} `toml:"debian"`
	Golang struct {
		Go    string `toml:"go" help:"the go command; empty disables the back-end"`
		Proxy string `toml:"proxy" help:"GOPROXY for downloading modules"`
		SumDB string `toml:"sumdb" help:"GOSUMDB for downloading modules"`
		Cache string `toml:"cache" path:"data" help:"directory for compiled packages; empty means no cache"`
	} `toml:"golang"`
	Mirrors struct {
		Python string `toml:"python" secret:"true" help:"simple index for locked Python packages; empty means the public one"`
		NPM    string `toml:"npm" secret:"true" help:"registry for locked npm packages; empty means the public one"`
		Cargo  string `toml:"cargo" secret:"true" help:"sparse index for locked crates; empty means the public one"`
	} `toml:"mirrors"`
	// Commands can be set only in the file, because a list of tables has no flag.
	Commands []Command `toml:"command"`
}

// Command is an executable that the command back-end runs to build packages. Recipes select
// it by Name. It runs only if the file at Path has the digest SHA256, and may use the
// network only if Network is true.
type Command struct {
	Name    string        `toml:"name"`
	Path    string        `toml:"path"`
	SHA256  attest.Digest `toml:"sha256"`
	Network bool          `toml:"network"`
}
