package backend

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/gomodules"
	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/project"
)

// The directories for Go in a build of the back-ends git and archlinux. Such a build has no
// network, so the rebuilder downloads the modules into goProxy beforehand, and for git the
// toolchain into goRoot. Both are below the fetched inputs, where they cannot collide with
// a source, whose name cannot begin with a dot. goScratch is below the build's scratch
// directory.
const (
	goRoot    = ".go/root"
	goProxy   = ".go/proxy"
	goScratch = ".go"
)

// GoDownloads says where the back-ends git and archlinux get Go toolchains and modules.
type GoDownloads struct {
	// Proxy is GOPROXY. Version control systems are never contacted, so "direct" has no
	// effect.
	Proxy string
	// SumDB is GOSUMDB, which verifies toolchains. With "off", a project that needs a
	// downloaded toolchain cannot be built.
	SumDB string
	// Dir keeps up to 4 GiB of downloads for later builds, including downloads for other lock files.
	// If Dir is empty, no downloads are kept.
	Dir string
	// Downloading is called before a module or another locked file is downloaded, from several goroutines. It may be nil.
	Downloading func(module string)
}

// goToolchain is a toolchain that downloader has unpacked into the directory root.
type goToolchain struct {
	downloader gomodules.Downloader
	name, root string
}

// fetch downloads the dependencies of m into site.In. Unless toolchain is empty, it also
// downloads that Go toolchain, and records it in site.toolchain.
func (d GoDownloads) fetch(ctx context.Context, site *Site, m *gomodules.Module, toolchain string) (Inputs, error) {
	downloader, root := gomodules.Downloader(d), filepath.Join(site.In, goRoot)
	stored, err := downloader.Download(ctx, m, toolchain, root, filepath.Join(site.In, goProxy))
	missing, isMissing := errors.AsType[*gomodules.MissingError](err)
	switch {
	case errors.Is(err, gomodules.ErrTooLarge):
		return nil, &Failure{Outcome: attest.BuildFailed, Err: err}
	// The servers sent files that do not match their checksums, which fails the build.
	case isMissing && fetch.All(err, fetch.ErrMismatch):
		return nil, failuref(attest.BuildFailed, "%s", missing.Remedy) // this message is published, and err would name the proxies
	case isMissing: // retried later, since a proxy may get a new version late
		return nil, &Failure{Outcome: attest.FetchFailed, Err: &explained{err, because(attest.CauseDownload, missing.Remedy)}}
	case errors.Is(err, gomodules.ErrSettings):
		return nil, Fault(attest.CauseConfiguration, "set golang.proxy to a module proxy and golang.sumdb to a checksum database", err)
	case errors.Is(err, gomodules.ErrDownload):
		return nil, &Failure{Outcome: attest.FetchFailed, Err: err}
	case err != nil:
		return nil, err
	}
	if toolchain != "" {
		site.toolchain = &goToolchain{downloader: downloader, name: toolchain, root: root}
	}
	inputs := make(Inputs, len(stored))
	for i, s := range stored {
		inputs[i] = Input{Name: s.Name(), SHA256: s.SHA256, Size: s.Size, Sum: s.Sum}
	}
	return inputs, nil
}

// goEnvironment returns the variables with which a build finds the toolchain and modules
// that fetch has downloaded. searchPath is appended to PATH, for other programs.
func goEnvironment(site *Site, searchPath string) map[string]string {
	env := goModulesEnvironment(site)
	env["GOROOT"] = site.path(path.Join(inPath, goRoot)) // an image may set its own
	env["PATH"] = path.Join(env["GOROOT"], "bin") + ":" + searchPath
	return env
}

// goModulesEnvironment returns the variables with which any Go toolchain finds the
// downloaded modules. Each build gets its own compile cache, because the project's code may
// run during the build and could modify it.
func goModulesEnvironment(site *Site) map[string]string {
	scratch := site.path(path.Join(site.scratch, goScratch))
	return map[string]string{
		"GOCACHE":     path.Join(scratch, "cache"),
		"GOMODCACHE":  path.Join(scratch, "mod"),
		"GOPATH":      scratch,
		"GOPROXY":     "file://" + site.path(path.Join(inPath, goProxy)),
		"GOSUMDB":     "off",                   // the proxy has only what go.sum pins
		"GOTMPDIR":    site.path(site.scratch), // link steps outgrow /tmp, which is in memory
		"GOTOOLCHAIN": "local",
	}
}

// goPrograms builds each of $programs, given as NAME:DIRECTORY, for each of $platforms,
// given as GOOS/GOARCH.
//
// It first checks that git is installed, because go would otherwise silently leave the
// commit out of a program. It sets GOARM, because the default depends on the machine that
// builds.
const goPrograms = `set -e
git --version
go version
export CGO_ENABLED=0 GOARM=7 GOOS GOARCH
for platform in $platforms; do
	GOOS=${platform%/*} GOARCH=${platform#*/}
	end=$(go env GOEXE)
	for program in $programs; do
		echo "+ CGO_ENABLED=0 GOOS=$GOOS GOARCH=$GOARCH go build -trimpath ./${program#*:}"
		go build -trimpath -buildvcs=true -o "$out/${program%:*}_${version}_${GOOS}_$GOARCH$end" "./${program#*:}" && continue
		echo "The built-in rule for Go builds without cgo, and only with the modules that go.sum pins."
		echo "If the program requires cgo or generated files, give a command in .reprosign.yaml."
		exit 1
	done
done
`

// goProgramsScript returns the built-in rule for Go, which builds a module's programs, as a
// shell script. It must run in a clean checkout, because go writes into each program
// whether files were changed.
func goProgramsScript(job Job, site *Site, m *gomodules.Module) (string, error) {
	arch := goArchitectures[packaging.Architecture(job.Architecture)]
	if arch == "" {
		return "", refuse("the source has Go programs, and the built-in rule does not build them for architecture %q", job.Architecture)
	}
	platforms := append([]string{"linux/" + arch}, m.Platforms...)
	slices.Sort(platforms)
	var programs []string
	for _, p := range m.Programs {
		programs = append(programs, p.Name+":"+p.Dir)
	}
	return fmt.Sprintf("out=%s version=%s platforms=%s programs=%s\n%s",
		words.ShellQuote(site.path(outPath)), words.ShellQuote("v"+strings.TrimPrefix(job.Version, "v")),
		words.ShellQuote(strings.Join(slices.Compact(platforms), " ")), words.ShellQuote(strings.Join(programs, " ")), goPrograms), nil
}

// locksDir is the directory, below a build's fetched inputs, for the dependencies that lock
// files such as Cargo.lock or package-lock.json list. The build has no network, so the
// rebuilder downloads them beforehand.
const locksDir = ".locks"

// fetchLocked downloads the dependencies in locks into site.In. If m is not nil, it also
// downloads the dependencies of that Go module, and the Go toolchain if the recipe names
// one.
func (c GitConfig) fetchLocked(ctx context.Context, job Job, site *Site, locks *lockfile.Set, m *gomodules.Module) (Inputs, error) {
	d := lockfile.Downloader{Mirrors: c.Mirrors, HTTP: c.Fetcher.Client, Cache: c.Go.Dir, Downloading: c.Go.Downloading}
	stored, err := d.Download(ctx, locks, job.Architecture, filepath.Join(site.In, locksDir))
	if err != nil {
		return nil, lockFailure(err)
	}
	var inputs Inputs
	if m != nil {
		if inputs, err = c.Go.fetch(ctx, site, m, job.Recipe.Parameters[project.ParamGo]); err != nil {
			return nil, err
		}
	}
	for _, s := range stored {
		inputs = append(inputs, Input{Name: path.Join(locksDir, s.Path), SHA256: s.SHA256, Size: s.Size})
	}
	return inputs, nil
}

// lockFailure attributes an error from downloading locked dependencies to the source, the
// download or the rebuilder's settings. It returns other errors unchanged.
func lockFailure(err error) error {
	if _, ok := errors.AsType[*lockfile.Refusal](err); ok {
		return &Failure{Outcome: attest.BuildFailed, Err: err}
	}
	if failed, ok := errors.AsType[*lockfile.DownloadError](err); ok { // retried later, since the mirror may be the cause
		why := because(attest.CauseDownload, failed.Remedy)
		why[attest.EnvironmentFound] = failed.Found
		return &Failure{Outcome: attest.FetchFailed, Err: &explained{err, why}}
	}
	if errors.Is(err, lockfile.ErrMirror) {
		return Fault(attest.CauseConfiguration, "fix the table mirrors in the rebuilder's settings", err)
	}
	return err
}

// useLocked adds to env the variables with which tools find the locked dependencies, and
// returns the steps that must run before those tools.
func useLocked(site *Site, p *project.Project, env map[string]string) []project.Step {
	if p.GoModules != nil {
		maps.Copy(env, goModulesEnvironment(site))
	}
	downloads := site.path(path.Join(inPath, locksDir))
	offline, script := p.Locks.Offline(downloads, site.path(site.scratch))
	maps.Copy(env, offline)
	if script == "" {
		return nil
	}
	return []project.Step{{Script: script, Args: []string{downloads}}}
}

// lacksLocked matches the messages that npm and cargo print when they are offline and need
// a package that was not downloaded.
var lacksLocked = regexp.MustCompile("code ENOTCACHED|location searched: directory source|you're using offline mode")

// networkFailure returns a failure if tail, the end of the build log, shows that the build
// tried to download something, and nil otherwise.
func networkFailure(tail []byte) error {
	if !lacksNetwork.Match(tail) && !lacksLocked.Match(tail) {
		return nil
	}
	return failuref(attest.BuildFailed, triedNetwork+"; under locks in %s, name a lock file that has all its dependencies, or add what it downloads to inputs or packages", project.FileName)
}
