package lockfile

import (
	"os"
	"path"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/words"
)

// A PKGBUILD, the build script of an Arch Linux package, expects a network, and chooses
// where cargo and npm keep their downloads. Those paths end up in the built packages, but a
// rebuild has no network. So a wrapper script with the tool's name copies the files that
// the lock files pin to where the tool would have put them, and then runs the real tool.

const (
	// WrapperDir is the subdirectory of the download directory that holds the wrappers. It
	// must be first in the build's PATH.
	WrapperDir = "bin"
	// CargoConfigDir is where the wrapper writes cargo's configuration, so it must be
	// writable in a build with crates. cargo searches all parents of its working directory,
	// and so finds this directory with any home. A project's own configuration takes
	// precedence.
	CargoConfigDir = "/.cargo"
)

// wrapperStart begins each wrapper. It sets $tool to the real tool, by searching PATH
// without the wrappers' directory.
const wrapperStart = `set -e
tool=$(PATH=${PATH//"$downloads/` + WrapperDir + `:"/} command -v "${0##*/}")
`

// cargoWrapper unpacks the crates into the directory that the installed version of cargo
// would use. The name of that directory changed in cargo 1.70 and 1.85. A symlink would not
// work, since the compiler records its real working directory.
const cargoWrapper = `read -r _ version _ < <("$tool" --version)
IFS=. read -r _ minor _ <<<"$version"
if ((minor >= 85)); then
	registry=index.crates.io-1949cf8c6b5b557f
elif ((minor >= 70)); then
	registry=index.crates.io-6f17d22bba15001f
else
	registry=github.com-1ecc6299db9ec823
fi
home=${CARGO_HOME:-$HOME/.cargo}
[[ $home == /* ]] || home=$PWD/$home
crates=${home%/}/registry/src/$registry
if [[ ! -d $crates ]]; then
	mkdir -p "${crates%/*}"
	into=$(mktemp -d "$crates.XXXXXX")
	chmod 755 "$into"
	(
		cd "$downloads/` + cargoDir + `"
		sha256sum -- *.crate | ` + unpackCrates + `
	)
	mv -T "$into" "$crates" || rm -r "$into" # another cargo was faster
fi
cat >` + CargoConfigDir + `/$$ <<END
source.crates-io.replace-with = "locks"
source.locks.directory = '''$crates'''
END
mv ` + CargoConfigDir + `/$$ ` + CargoConfigDir + `/config.toml
exec "$tool" "$@"
`

// npmWrapper copies the downloaded packages into the cache directory that this call of npm
// uses, and runs npm offline. The file _cacache/locked marks a cache that is already
// filled.
const npmWrapper = `export npm_config_registry=` + npmRegistry + ` npm_config_offline=true npm_config_audit=false npm_config_update_notifier=false
export npm_config_allow_remote=all
cache= previous=
for argument; do
	if [[ $argument == -- ]]; then break; fi
	if [[ $argument == --cache=* ]]; then cache=${argument#*=}; fi
	if [[ $previous == --cache ]]; then cache=$argument; fi
	previous=$argument
done
# In a workspace, npm config fails without the option.
cache=${cache:-$("$tool" config get cache --workspaces=false)}
if [[ ! -e $cache/_cacache/locked ]]; then
	mkdir -p "$cache/_cacache"
	cp -R "$downloads/` + npmDir + `/." "$cache"
	: >"$cache/_cacache/locked"
fi
exec "$tool" "$@"
`

// Empty reports whether the lock files list no package.
func (s *Set) Empty() bool { return s.npm == nil && s.crates == nil && s.python == nil }

// HasCrates reports whether the lock files list a package for cargo.
func (s *Set) HasCrates() bool { return s.crates != nil }

// WriteWrappers writes bash scripts into [WrapperDir] below dir, the download directory,
// that make cargo and npm work as if they had a network. downloads is the path at which the
// build sees dir.
func (s *Set) WriteWrappers(dir, downloads string) error {
	start := "#!/bin/bash\ndownloads=" + words.ShellQuote(downloads) + "\n" + wrapperStart
	files := map[string]string{}
	if s.crates != nil {
		files[path.Join(WrapperDir, "cargo")] = start + cargoWrapper
	}
	if s.npm != nil {
		files[path.Join(WrapperDir, "npm")] = start + npmWrapper
	}
	for name, content := range files {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			return err
		}
		if err := durable.Replace(name, []byte(content), 0o700); err != nil {
			return err
		}
	}
	return nil
}
