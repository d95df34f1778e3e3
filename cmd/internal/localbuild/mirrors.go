package localbuild

import (
	"cmp"

	"github.com/reprosign/reprosign/internal/source/lockfile"
)

// mirrorVariables are those that [MirrorsFrom] reads, for messages.
const mirrorVariables = "PIP_INDEX_URL, npm_config_registry or CARGO_REGISTRIES_CRATES_IO_INDEX"

// MirrorsFrom returns the mirrors that the variables of the package managers name. Cargo has none for
// a mirror, so the name is formed as for its other registries.
func MirrorsFrom(getenv func(name string) string) lockfile.Mirrors {
	return lockfile.Mirrors{
		Python: getenv("PIP_INDEX_URL"),
		NPM:    cmp.Or(getenv("npm_config_registry"), getenv("NPM_CONFIG_REGISTRY")),
		Cargo:  getenv("CARGO_REGISTRIES_CRATES_IO_INDEX"),
	}
}
