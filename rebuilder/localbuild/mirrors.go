package localbuild

import (
	"cmp"

	"github.com/reprosign/reprosign/internal/source/lockfile"
)

// mirrorVariables lists the environment variables that [MirrorsFrom] reads, for use in
// messages.
const mirrorVariables = "PIP_INDEX_URL, npm_config_registry or CARGO_REGISTRIES_CRATES_IO_INDEX"

// MirrorsFrom returns the mirrors that are configured in the package managers' environment
// variables. Cargo has no variable for a mirror, so the name follows Cargo's pattern for
// other registries.
func MirrorsFrom(getenv func(name string) string) lockfile.Mirrors {
	return lockfile.Mirrors{
		Python: getenv("PIP_INDEX_URL"),
		NPM:    cmp.Or(getenv("npm_config_registry"), getenv("NPM_CONFIG_REGISTRY")),
		Cargo:  getenv("CARGO_REGISTRIES_CRATES_IO_INDEX"),
	}
}
