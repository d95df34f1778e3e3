package backend

import (
	"archive/zip"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"
	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/proxy"
	"github.com/reprosign/reprosign/internal/source/gomodules"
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

// otherArchitectures maps the architectures that goArchitectures lacks to the GOARCH that a
// recipe for them must name in its parameter "goarch". Unlike the values of goArchitectures,
// these are not used as defaults: older rebuilders do not know them, and would disagree
// with newer ones on whether a recipe without goarch can be built.
var otherArchitectures = map[string]string{
	"arm": "arm", "armel": "arm", "armv6h": "arm", "armv6l": "arm", "ppc64": "ppc64", "wasm": "wasm",
	"mips": "mips", "mipsel": "mipsle", "mips64": "mips64", "mips64el": "mips64le",
	// Go has no port to these, so their entries only prevent a build for another GOARCH
	// under their name.
	"alpha": "alpha", "hppa": "hppa", "ia64": "ia64", "m68k": "m68k", "powerpc": "ppc",
	"s390": "s390", "sh4": "sh", "sparc": "sparc", "sparc64": "sparc64", "x32": "amd64p32",
}

// checkGoSource returns an error if the request's source name, version or architecture
// contradicts the recipe. The source name may be the module's path, or the program name
// that follows from that path or from one of the packages.
func checkGoSource(job Job) error {
	p := job.Recipe.Parameters
	contradiction := func(what, requested, found string) error {
		return contradicted(&packaging.Contradiction{File: "module " + p["module"], What: what, Requested: requested, Found: found})
	}
	names := []string{p["module"], gomodules.ProgramName(p["module"])}
	for program := range strings.SplitSeq(p["packages"], " ") {
		names = append(names, gomodules.ProgramName(program))
	}
	if !slices.Contains(names, job.Source) {
		return contradiction("source", job.Source, strings.Join(slices.Compact(names), " or "))
	}
	if strings.TrimPrefix(job.Version, "v") != strings.TrimPrefix(p["version"], "v") {
		return contradiction("version", job.Version, p["version"])
	}
	architecture := packaging.Architecture(job.Architecture)
	if expected := cmp.Or(goArchitectures[architecture], otherArchitectures[architecture]); expected != "" && expected != goarch(job) {
		return contradiction("architecture", job.Architecture, goarch(job))
	}
	return nil
}

// versionedNames is the value of the recipe parameter "names" that gives every version
// and architecture of a program its own file name. A file name can have only one content
// in a suite, so a plain name would belong to the first version forever.
const versionedNames = "versioned"

// goSuffix returns the suffix that the recipe adds to the names of programs, before any
// .exe.
func goSuffix(job Job) string {
	p := job.Recipe.Parameters
	if p["names"] != versionedNames {
		return ""
	}
	return "_" + p["version"] + "_" + goos(job) + "_" + goarch(job)
}

// importModules copies the modules from download, the go command's download cache, to the
// directory proxy, which then serves as GOPROXY for a build without a network. It verifies
// the main module's zip file against the recipe, and the other zip files against the main
// module's go.sum.
func importModules(download, proxy string, job Job) (Inputs, error) {
	inputs, err := copyModules(download, proxy)
	if err != nil {
		return nil, err
	}
	p, source := job.Recipe.Parameters, job.Recipe.Sources[0]
	mainZip := gomodules.File{Module: module.Version{Path: p["module"], Version: p["version"]}, Zip: true}.Name()
	found := false
	for _, in := range inputs {
		if in.Name != mainZip {
			continue
		}
		found = true
		if in.SHA256 != source.SHA256 || in.Size != source.Size {
			return nil, failuref(attest.FetchFailed, "zip file of %s@%s has SHA-256 %v and %d bytes, not the recipe's %v and %d",
				p["module"], p["version"], in.SHA256, in.Size, source.SHA256, source.Size)
		}
	}
	if !found {
		return nil, failuref(attest.FetchFailed, "go downloaded no zip file of %s@%s", p["module"], p["version"])
	}
	// The go command fetches the list of versions to warn of retractions. Versions after
	// the recipe's do not concern the build, so the list has just that version.
	list := filepath.Join(proxy, filepath.FromSlash(path.Dir(mainZip)), "list")
	if err := os.WriteFile(list, []byte(p["version"]+"\n"), 0o644); err != nil {
		return nil, err
	}
	sums, err := readGoSum(filepath.Join(proxy, filepath.FromSlash(mainZip)), p["module"]+"@"+p["version"]+"/go.sum")
	if err != nil {
		return nil, err
	}
	if inputs, err = removeUnusedParents(inputs, proxy, mainZip, sums); err != nil {
		return nil, err
	}
	return inputs, checkSums(inputs, mainZip, proxy, sums)
}

// removeUnusedParents deletes the files of unused parent modules from proxy, and returns
// the remaining inputs. To resolve a package of example.org/a/b, the go command also
// fetches example.org/a, which could contain the package too. Unless go.sum lists such a
// parent, it is not part of the build.
func removeUnusedParents(inputs Inputs, proxy, mainZip string, sums map[string]string) (Inputs, error) {
	var kept Inputs
	mainModule, _, _ := strings.Cut(mainZip, "/@v/")
	for _, in := range inputs {
		ext := path.Ext(in.Name)
		stem := strings.TrimSuffix(in.Name, ext)
		mod, _, _ := strings.Cut(in.Name, "/@v/")
		// A sum for the zip file keeps all files of that version. A sum for go.mod alone
		// keeps its .mod and .info files.
		inGoSum := sums[stem+".zip"] != "" || ext != ".zip" && sums[stem+".mod"] != ""
		// Keep a file that go.sum pins, and any file whose module is not a parent of the
		// main module.
		if inGoSum || !strings.HasPrefix(mainModule, mod+"/") {
			kept = append(kept, in)
			continue
		}
		if err := os.Remove(filepath.Join(proxy, filepath.FromSlash(in.Name))); err != nil {
			return nil, err
		}
	}
	return kept, nil
}

// checkSums fills in the h1 sums of all zip files, and compares the sums of dependencies with go.sum.
func checkSums(inputs Inputs, mainZip, proxy string, sums map[string]string) error {
	for i := range inputs {
		in := &inputs[i]
		if !strings.HasSuffix(in.Name, ".zip") {
			continue
		}
		sum, err := dirhash.HashZip(filepath.Join(proxy, filepath.FromSlash(in.Name)), dirhash.Hash1)
		if err != nil {
			return failuref(attest.FetchFailed, "reading %s: %w", in.Name, err)
		}
		in.Sum = sum
		if in.Name == mainZip {
			continue
		}
		switch sums[in.Name] {
		case sum:
		case "":
			return failuref(attest.BuildFailed, "go.sum of the module does not pin %s", in.Name)
		default:
			return failuref(attest.FetchFailed, "%s has sum %s, but go.sum has %s", in.Name, sum, sums[in.Name])
		}
	}
	return nil
}

// readGoSum reads the go.sum that has the name member in zipFile, and returns the sums of
// zip and mod files by their paths on a proxy. A missing go.sum is not an error, because a
// module without dependencies has none.
func readGoSum(zipFile, member string) (map[string]string, error) {
	z, err := zip.OpenReader(zipFile)
	if err != nil {
		return nil, failuref(attest.FetchFailed, "opening the module's zip file: %w", err)
	}
	defer z.Close()
	sums := map[string]string{}
	f, err := z.Open(member)
	if errors.Is(err, fs.ErrNotExist) {
		return sums, nil
	}
	if err != nil {
		return nil, failuref(attest.BuildFailed, "opening go.sum: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, gomodules.MaxSumBytes+1))
	if err != nil || len(data) > gomodules.MaxSumBytes {
		return nil, failuref(attest.BuildFailed, "go.sum is unreadable or larger than %d bytes", gomodules.MaxSumBytes)
	}
	for f := range gomodules.Sums(data) {
		sums[f.Name()] = f.Sum
	}
	return sums, nil
}

// copyModules copies the .zip, .mod and .info files of module versions from the download
// cache to proxy, and returns them sorted. It fails if they exceed the limits of package
// gomodules.
func copyModules(download, proxy string) (Inputs, error) {
	root, err := os.OpenRoot(download)
	if err != nil {
		return nil, failuref(attest.FetchFailed, "go left no download cache: %w", err)
	}
	defer root.Close()
	var inputs Inputs
	var total int64
	err = fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !d.Type().IsRegular() || path.Base(path.Dir(name)) != "@v" {
			return nil
		}
		switch path.Ext(name) {
		case ".zip", ".mod", ".info":
		default:
			return nil
		}
		in, err := copyModuleFile(root, name, proxy)
		if err != nil {
			return err
		}
		inputs = append(inputs, in)
		total += in.Size
		if total > gomodules.MaxBytes || len(inputs) > gomodules.MaxFiles {
			return failuref(attest.FetchFailed, "the modules exceed the limit of %d files or %d bytes", gomodules.MaxFiles, int64(gomodules.MaxBytes))
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("copying modules: %w", err)
	}
	return inputs.sorted(), nil
}

func copyModuleFile(root *os.Root, name, proxy string) (Input, error) {
	src, err := root.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return Input{}, err
	}
	defer src.Close()
	to := filepath.Join(proxy, filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return Input{}, err
	}
	dst, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return Input{}, err
	}
	h := sha256.New()
	n, err := io.Copy(io.MultiWriter(dst, h), src)
	if err := errors.Join(err, dst.Close()); err != nil {
		return Input{}, err
	}
	return Input{Name: name, SHA256: attest.Digest(h.Sum(nil)), Size: n}, nil
}
