package backend

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/mod/module"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/proxy"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// golangParameters are the parameters of a recipe for a Go module. The only source is the
// module's zip file, as module proxies serve it. Its digest also pins the dependencies,
// because it contains the go.sum that their zip files must match.
//
//	module    module path
//	version   exact version, as v1.2.3
//	packages  import paths to install, separated by one space; all within the module
//	goos      target system, default linux
//	goarch    target architecture as Go names it, default that of the release
//	tags      build tags, separated by commas
//	names     "versioned" names artifacts NAME_VERSION_GOOS_GOARCH instead of NAME
var golangParameters = map[string]parameter{
	"module":   {pattern: fullMatch(`[A-Za-z0-9._~/-]+`), required: true},
	"version":  {pattern: fullMatch(`v[0-9A-Za-z.+-]+`), required: true},
	"packages": {pattern: fullMatch(`[A-Za-z0-9._~/-]+( [A-Za-z0-9._~/-]+)*`), required: true},
	"goos":     {pattern: fullMatch(`[a-z0-9]+`)},
	"goarch":   {pattern: fullMatch(`[a-z0-9]+`)},
	"tags":     {pattern: fullMatch(`[A-Za-z0-9_.]+(,[A-Za-z0-9_.]+)*`)},
	"names":    {pattern: fullMatch(versionedNames)},
}

// goArchitectures maps Debian's names of architectures to GOARCH values.
var goArchitectures = map[string]string{
	"amd64": "amd64", "arm64": "arm64", "i386": "386", "armhf": "arm",
	"ppc64el": "ppc64le", "riscv64": "riscv64", "s390x": "s390x", "loong64": "loong64",
}

// GolangConfig configures the back-end that [Golang] returns.
type GolangConfig struct {
	// Go is the absolute path of the go command. Builds can read its directory and its
	// GOROOT.
	Go string
	// Proxy is GOPROXY for fetching. Version control systems are never contacted, so
	// "direct" has no effect.
	Proxy string
	// SumDB is GOSUMDB for fetching. With "off", verification relies on the source digest
	// and go.sum, which suffice.
	SumDB string
	// Env has further environment variables for fetching, such as HTTPS_PROXY and
	// SSL_CERT_FILE.
	Env map[string]string
	// Cache is the directory that keeps compiled packages between builds, in a subdirectory
	// per build uid. It must never be shared with another rebuilder, whose votes would no
	// longer be independent. If it is empty, nothing is cached.
	Cache string
}

type golang struct{ cfg GolangConfig }

// Golang returns the back-end for Go modules. It builds as `go install -trimpath
// PACKAGE@VERSION` does, without cgo and with the host's own toolchain. Compiling Go runs
// no code of the module.
//
// It runs go twice in the sandbox: with a network to download the modules, and then without
// one to build from the verified downloads.
func Golang(cfg GolangConfig) Backend { return golang{cfg} }

var _ Backend = golang{}

func (golang) Name() string { return "golang" }

func (golang) Check(job Job) error {
	p := job.Recipe.Parameters
	if err := checkParameters(p, golangParameters); err != nil {
		return err
	}
	if err := module.Check(p["module"], p["version"]); err != nil {
		return refuse("%w", err)
	}
	if module.CanonicalVersion(p["version"]) != p["version"] {
		return refuse("version %q is not exact", p["version"])
	}
	for pkg := range strings.SplitSeq(p["packages"], " ") {
		if pkg != p["module"] && !strings.HasPrefix(pkg, p["module"]+"/") {
			return refuse("package %q is not in module %q", pkg, p["module"])
		}
		if err := module.CheckImportPath(pkg); err != nil {
			return refuse("%w", err)
		}
	}
	if goarch(job) == "" {
		return refuse("architecture %q has no Go name, and parameter \"goarch\" is not set", job.Architecture)
	}
	if len(job.Recipe.Sources) != 1 {
		return refuse("%d sources, expected one: the module's zip file", len(job.Recipe.Sources))
	}
	return checkGoSource(job)
}

func goarch(job Job) string {
	if a := job.Recipe.Parameters["goarch"]; a != "" {
		return a
	}
	return goArchitectures[packaging.Architecture(job.Architecture)]
}

func goos(job Job) string {
	if system := job.Recipe.Parameters["goos"]; system != "" {
		return system
	}
	return "linux"
}

// fetchPath is where the go command keeps its caches while it fetches. importModules copies
// the modules from there to the build's inputs, and verifies their zip files.
const fetchPath = "/fetch"

// golangFetch downloads the modules by running go install with -n. That compiles nothing,
// but go must still load every package, and so downloads its module.
const golangFetch = `set -a; . "$REPROSIGN_PROXY"; set +a; go=$1; shift; exec "$go" install -n -trimpath -buildvcs=false "$@"`

// proxyFile, in fetchPath, holds the environment variables for the HTTP proxy.
const proxyFile = "proxy.env"

// proxy returns the HTTP proxy variables of the rebuilder's process, or nil if
// [GolangConfig.Env] is not empty.
func (g golang) proxy() proxy.Variables {
	if len(g.cfg.Env) > 0 {
		return nil
	}
	return proxy.Current()
}

// Fetch runs the go command in the sandbox, with a network, to download the modules. It
// then copies them into site.In and verifies them.
func (g golang) Fetch(ctx context.Context, job Job, site *Site) (Inputs, error) {
	dir, err := site.Slot.Dir("fetch", sandbox.BuildWrites)
	if err != nil {
		return nil, err
	}
	toolchain, err := g.toolchainMounts(ctx)
	if err != nil {
		return nil, err
	}
	// Pass the variables in a file, because a proxy's password would be visible in the
	// sandbox's command line. The file is removed before the build.
	if err := durable.Install(filepath.Join(dir, proxyFile), g.proxy().Encode(), 0o644); err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(filepath.Join(dir, proxyFile)) }()
	var goOutput strings.Builder
	adapt := func(spec *sandbox.Spec) {
		spec.Network = true
		spec.Mounts = append(spec.Mounts, sandbox.Mount{Host: dir, Inside: fetchPath, Writable: true})
		spec.Mounts = append(spec.Mounts, toolchain...)
		// A module proxy may be a local directory, which the sandbox must then mount.
		for p := range strings.FieldsFuncSeq(g.cfg.Proxy, func(r rune) bool { return r == ',' || r == '|' }) {
			if dir, ok := strings.CutPrefix(p, "file://"); ok {
				spec.Mounts = append(spec.Mounts, sandbox.Mount{Host: dir, Inside: dir})
			}
		}
		spec.LogLimit = 16 << 10
		spec.Timeout = fetch.Timeout
		at := func(p string) string { return site.Slot.Path(spec.Mounts, p) }
		spec.Env = g.env(job, at(fetchPath))
		spec.Env["GOPROXY"], spec.Env["GOSUMDB"] = g.cfg.Proxy, g.cfg.SumDB
		spec.Env["REPROSIGN_PROXY"] = at(path.Join(fetchPath, proxyFile))
		maps.Copy(spec.Env, g.cfg.Env)
	}
	result, err := site.run(ctx, &goOutput, golangFetch, g.args(job), adapt)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, lastLine(goOutput.String()))
	}
	if !result.OK() {
		// go reports an unreachable proxy and a nonexistent package in the same way. So
		// report a failed download, which does not blame the source.
		return nil, failuref(attest.FetchFailed, "go found no modules to build: %s", lastLine(goOutput.String()))
	}
	download := filepath.Join(dir, "mod", "cache", "download")
	return importModules(download, filepath.Join(site.In, "proxy"), job)
}

// golangBuild installs the programs, and copies them to the output directory with
// REPROSIGN_SUFFIX added to their names, before any .exe.
const golangBuild = `set -e
go=$1; shift
"$go" install -trimpath -buildvcs=false "$@"
find "$GOPATH/bin" -type f | while IFS= read -r program; do
	name=${program##*/}
	end=
	case $name in *.exe) end=.exe ;; esac
	cp -- "$program" "$REPROSIGN_OUT/${name%.exe}$REPROSIGN_SUFFIX$end"
done
`

func (g golang) Build(ctx context.Context, job Job, site *Site, log io.Writer) (sandbox.Result, error) {
	cache, err := g.cacheDir(site)
	if err != nil {
		return sandbox.Result{}, err
	}
	toolchain, err := g.toolchainMounts(ctx)
	if err != nil {
		return sandbox.Result{}, err
	}
	return site.run(ctx, log, golangBuild, g.args(job), func(spec *sandbox.Spec) {
		spec.Mounts = append(spec.Mounts, toolchain...)
		if cache != "" {
			spec.Mounts = append(spec.Mounts, sandbox.Mount{Host: cache, Inside: "/cache", Writable: true})
		}
		at := func(p string) string { return site.Slot.Path(spec.Mounts, p) }
		spec.Env = g.env(job, at(buildPath))
		spec.Env["GOPROXY"] = "file://" + at(path.Join(inPath, "proxy"))
		spec.Env["GOSUMDB"] = "off" // Fetch has verified the zip files against the recipe and go.sum
		spec.Env["REPROSIGN_OUT"] = at(outPath)
		spec.Env["REPROSIGN_SUFFIX"] = goSuffix(job)
		if cache != "" {
			spec.Env["GOCACHE"] = at("/cache")
		}
	})
}

// toolchainMounts returns the mounts that make the go command and its GOROOT visible at
// their host paths. Directories below /usr need no mount.
func (g golang) toolchainMounts(ctx context.Context) ([]sandbox.Mount, error) {
	root, err := runOnHost(ctx, g.cfg.Go, "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	var mounts []sandbox.Mount
	for _, dir := range []string{firstLine(root), path.Dir(g.cfg.Go)} {
		if dir != "/usr" && dir != "/bin" && !strings.HasPrefix(dir, "/usr/") {
			mounts = append(mounts, sandbox.Mount{Host: dir, Inside: dir})
		}
	}
	return mounts, nil
}

// env returns the environment for the go command, with its caches and temporary files below
// dir.
func (g golang) env(job Job, dir string) map[string]string {
	return map[string]string{
		"CGO_ENABLED": "0",
		"GOARCH":      goarch(job),
		"GOCACHE":     path.Join(dir, "cache"),
		"GOENV":       "off",
		"GOFLAGS":     "",
		"GOMODCACHE":  path.Join(dir, "mod"),
		"GOOS":        goos(job),
		"GOPATH":      path.Join(dir, "go"),
		"GOTMPDIR":    dir, // link steps outgrow /tmp, which is in memory
		"GOTOOLCHAIN": "local",
		"GOVCS":       "*:off",
		"GOWORK":      "off",
		"PATH":        path.Dir(g.cfg.Go) + ":/usr/bin:/bin",
	}
}

// args returns the arguments of golangFetch and golangBuild: the go command, the build
// tags if there are any, and each package as PACKAGE@VERSION.
func (g golang) args(job Job) []string {
	p := job.Recipe.Parameters
	args := []string{g.cfg.Go}
	if p["tags"] != "" {
		args = append(args, "-tags="+p["tags"])
	}
	for pkg := range strings.SplitSeq(p["packages"], " ") {
		args = append(args, pkg+"@"+p["version"])
	}
	return args
}

// cacheDir returns the compile cache for the uid under which the site's build runs, or ""
// if caching is off. There is one for each uid, because concurrent builds may run under
// different uids.
func (g golang) cacheDir(site *Site) (string, error) {
	if g.cfg.Cache == "" {
		return "", nil
	}
	dir, err := site.Slot.SharedDir(g.cfg.Cache)
	if err != nil {
		return "", fmt.Errorf("preparing the compile cache: %w", err)
	}
	return dir, nil
}

func (g golang) Toolchain(ctx context.Context, _ Job) (map[string]string, error) {
	version, err := runOnHost(ctx, g.cfg.Go, "version")
	if err != nil {
		return nil, err
	}
	return map[string]string{"go": strings.TrimPrefix(firstLine(version), "go version ")}, nil
}

func lastLine(s string) string {
	s = strings.TrimSpace(s)
	return s[strings.LastIndexByte(s, '\n')+1:]
}
