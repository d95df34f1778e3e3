package lockfile

import (
	"path"
)

// fillNPMCache copies the cache, since npm also writes to it.
const fillNPMCache = `cp -R "$1/` + npmDir + `" "$npm_config_cache"
`

// checkNPM12 stops an earlier npm, which would accept the lock file and silently leave out its patches.
const checkNPM12 = `case $(npm --version 2>/dev/null) in [0-9].* | 1[01].*)
	echo 'lockfileVersion 4 requires npm 12 or later; name an image that has it in the build file' >&2
	exit 1
esac
`

// unpackCrates makes $into a directory source of the crates whose sums it reads. Of each it unpacks only
// its own directory, and it writes through no link that a crate has.
const unpackCrates = `while read -r sum file; do
	dir=$into/${file%.crate}
	mkdir "$dir"
	tar -xzof "$file" -C "$dir" --strip-components=1 "${file%.crate}"
	rm -f "$dir/.cargo-checksum.json"
	printf '{"files":{},"package":"%s"}' "$sum" >"$dir/.cargo-checksum.json"
done`

// vendorCrates has cargo use the crates in place of the public registry.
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

// Offline returns the variables with which the tools of a build use the downloads, and a script for
// sh -e that must run before them, which may be empty. Its argument is the directory of the downloads.
// The build sees that as downloads, and may write to scratch, which is above the checkout.
func (s *Set) Offline(downloads, scratch string) (env map[string]string, script string) {
	env = map[string]string{}
	if s.python != nil {
		env["PIP_FIND_LINKS"] = path.Join(downloads, pythonDir)
		env["PIP_NO_INDEX"] = "1"
	}
	if s.npm != nil {
		env["npm_config_cache"] = path.Join(scratch, ".npm")
		env["npm_config_registry"] = npmRegistry // whose answers the cache has
		env["npm_config_offline"] = "true"
		env["npm_config_audit"] = "false"
		env["npm_config_update_notifier"] = "false"
		script += fillNPMCache
	}
	if s.npm != nil && !s.rules2 {
		// npm 12 refuses the URLs of other registries, even if its cache has the verified files.
		env["npm_config_allow_remote"] = "all"
	}
	if s.needNPM12 {
		script += checkNPM12
	}
	if s.crates != nil {
		// cargo also reads .cargo of each directory above, so a command may set another home.
		env["CARGO_HOME"] = path.Join(scratch, ".cargo")
		env["CARGO_NET_OFFLINE"] = "true"
		script += vendorCrates
	}
	return env, script
}
