package project

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/gomodules"
	"github.com/reprosign/reprosign/internal/source/lockfile"
)

// lockPath matches a short path without control characters, wildcards or semicolons, which
// start the advice in an error message.
var lockPath = regexp.MustCompile(`\A[^\x00-\x1f\x7f-\x9f;*?]{1,200}\z`)

// otherLocks maps unsupported lock files to the command that produces a supported lock
// file.
var otherLocks = map[string]string{
	"uv.lock":        "uv export --format pylock.toml -o pylock.toml",
	"pdm.lock":       "pdm export --format pylock -o pylock.toml",
	"poetry.lock":    "poetry export -o requirements.txt",
	"yarn.lock":      "npm install --package-lock-only",
	"pnpm-lock.yaml": "npm install --package-lock-only",
}

// addLock validates and stores one entry of the build file's setting "locks". That setting
// names the lock files whose dependencies rebuilders download before the build, which has
// no network.
func (f *buildFile) addLock(name string) error {
	name = path.Clean(name)
	switch command := otherLocks[path.Base(name)]; {
	case path.IsAbs(name) || !lockPath.MatchString(name) || slices.Contains(strings.Split(name, "/"), ".git"):
		return errors.New("expected the path of a file in the project, without wildcards, such as web/package-lock.json")
	// A repeated entry is ignored.
	case slices.Contains(f.locks, name) || slices.Contains(f.goLocks, name):
	case path.Ext(name) == ".sum":
		f.goLocks = append(f.goLocks, name)
	case lockfile.Known(name):
		f.locks = append(f.locks, name)
	case command != "":
		return fmt.Errorf("%s is not supported; run this command, and name the file that it writes: %s", name, command)
	default:
		return fmt.Errorf("%s is not a known lock file; expected go.sum, NAME.sum, package-lock.json, npm-shrinkwrap.json, Cargo.lock, pylock.toml, or requirements in NAME.txt", name)
	}
	return nil
}

// resolveLocks makes the paths of the lock files relative to the top of the repository.
// subdirectory is the project's directory. A path may lead out of that directory, because
// the lock file of a workspace is above the workspace's members.
func (f *buildFile) resolveLocks(subdirectory string) error {
	for _, names := range [][]string{f.locks, f.goLocks} {
		for i, name := range names {
			names[i] = path.Join(subdirectory, name)
			if !fs.ValidPath(names[i]) {
				return fmt.Errorf("%s: locks: %s is outside the repository", FileName, name)
			}
		}
	}
	return nil
}

// adviseOnCrates adds advice on vendoring to an error about a crate from Git or a private
// registry, which rebuilders do not download. It returns other errors unchanged.
func adviseOnCrates(err error, top fs.FS) error {
	refusal, ok := errors.AsType[*lockfile.Refusal](err)
	if !ok || !errors.Is(err, lockfile.ErrForeignCrate) {
		return err
	}
	dir := path.Dir(refusal.File())
	config, _, _ := readFile(top, path.Join(dir, ".cargo/config.toml"), MaxMetadata) // Most projects have none.
	if bytes.Contains(config, []byte("[source.vendored-sources]")) {
		return failure.Advise(err, "the crates are vendored already; remove %s from locks in %s", refusal.File(), FileName)
	}
	command := "mkdir -p .cargo && cargo vendor --locked >>.cargo/config.toml && git add --force vendor .cargo/config.toml"
	if dir != "." {
		command = "(cd " + words.Shell("./"+dir) + " && " + command + ")"
	}
	return failure.Advise(err, "run `%s` at the top of the repository, remove %s from locks in %s, and commit", command, refusal.File(), FileName)
}

// LockPaths returns the lock files that buildFile in subdirectory names, and the module
// file of each Go checksum file. The paths are relative to the top of the repository. It
// returns nil if buildFile does not parse, or names a lock file outside the repository.
func LockPaths(buildFile []byte, subdirectory string) []string {
	f, err := parseBuildFile(buildFile)
	if err != nil || f.resolveLocks(subdirectory) != nil {
		return nil
	}
	paths := f.locks
	for _, name := range f.goLocks {
		paths = append(paths, name, gomodules.ModFile(name))
	}
	return paths
}

// addGoLocks adds the modules that the checksum files in f.goLocks pin. It sets p.GoModules
// if the build brings its own toolchain, and otherwise extends or creates p.Go.
func (p *Project) addGoLocks(tree fs.FS, f buildFile) error {
	if f.goLocks == nil {
		return nil
	}
	locks, err := gomodules.ReadLocks(tree, f.goLocks)
	switch {
	case err != nil:
	// The build brings its own toolchain if the build file has "go: false", or if it names
	// an image and lacks the setting "go".
	case p.Go == nil && (isOff(f.golang) || f.golang == nil && f.image != ""):
		p.GoModules = locks.Dependencies()
	default:
		p.Go, err = locks.Extend(p.Go, f.goOptions)
	}
	return err
}
