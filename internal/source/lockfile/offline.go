package lockfile

import (
	"path"
)

// fillNPMCache copies the downloaded cache, since npm also writes to its cache.
//
// It is the first of the shell fragments from which [Set.Offline] builds its script. In all
// of them, $1 is the download directory.
const fillNPMCache = `cp -R "$1/` + npmDir + `" "$npm_config_cache"
`

// checkNPM12 fails for npm before version 12, which would accept the lock file and silently
// leave out its patches.
const checkNPM12 = `case $(npm --version 2>/dev/null) in [0-9].* | 1[01].*)
	echo 'lockfileVersion 4 requires npm 12 or later; name an image that has it in the build file' >&2
	exit 1
esac
`

// unpackCrates reads lines of sha256sum's output, and unpacks each crate into $into as a
// Cargo directory source. It extracts only the crate's own top directory, and removes any
// .cargo-checksum.json first, so that it does not write through a symlink.
const unpackCrates = `while read -r sum file; do
	dir=$into/${file%.crate}
	mkdir "$dir"
	tar -xzof "$file" -C "$dir" --strip-components=1 "${file%.crate}"
	rm -f "$dir/.cargo-checksum.json"
	printf '{"files":{},"package":"%s"}' "$sum" >"$dir/.cargo-checksum.json"
done`

// vendorCrates unpacks the crates, and configures cargo to use them in place of the public
// registry.
const vendorCrates = `into=$CARGO_HOME/vendor
mkdir -p "$into"
cd "$1/` + cargoDir + `"
sha256sum -- *.crate >"$CARGO_HOME/sums"
` + unpackCrates + ` <"$CARGO_HOME/sums"
cat >"$CARGO_HOME/config.toml" <<END
source.crates-io.replace-with = "locks"
source.locks.directory = ".cargo/vendor"
END
`

// Offline returns the environment variables that make a build's tools use the downloaded
// files, and a setup script for sh -e, which may be empty. The script must run before the
// tools, with the download directory as its argument.
//
// downloads is the path at which the build sees that directory. scratch is a writable
// directory above the checkout.
func (s *Set) Offline(downloads, scratch string) (env map[string]string, script string) {
	env = map[string]string{}
	if s.python != nil {
		env["PIP_FIND_LINKS"] = path.Join(downloads, pythonDir)
		env["PIP_NO_INDEX"] = "1"
	}
	if s.npm != nil {
		env["npm_config_cache"] = path.Join(scratch, ".npm")
		env["npm_config_registry"] = npmRegistry // the cached responses are stored under this URL
		env["npm_config_offline"] = "true"
		env["npm_config_audit"] = "false"
		env["npm_config_update_notifier"] = "false"
		script += fillNPMCache
	}
	if s.npm != nil && !s.RefuseRemoteNPM {
		env["npm_config_allow_remote"] = "all"
	}
	if s.needNPM12 {
		script += checkNPM12
	}
	if s.crates != nil {
		// cargo also reads .cargo/config.toml in each directory above the checkout, so it
		// finds this configuration even if the build changes CARGO_HOME.
		env["CARGO_HOME"] = path.Join(scratch, ".cargo")
		env["CARGO_NET_OFFLINE"] = "true"
		script += vendorCrates
	}
	return env, script
}
