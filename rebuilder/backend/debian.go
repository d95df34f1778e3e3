package backend

import (
	"context"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// debianParameters are the parameters of a recipe for a Debian source package.
//
//	build            binary (all packages), any (of the architecture only) or all (architecture-independent only)
//	build_locale     LANG and LC_ALL, if not C.UTF-8
//	build_options    words of DEB_BUILD_OPTIONS
//	build_profiles   words of DEB_BUILD_PROFILES
//	build_path       the directory of the unpacked source; by default the one that Debian's builders use
//	changelog_entry  what a binary-only rebuild puts before debian/changelog, with \n for the end of a line and \\ for a backslash
//
// The last two need a build environment: a list of packages in the recipe, which the
// rebuilder installs into a root directory for the build. Without one, the build uses the
// packages of the rebuilder's host.
var debianParameters = map[string]parameter{
	"build":           {pattern: fullMatch(`binary|any|all`)},
	"build_locale":    {pattern: fullMatch(`[A-Za-z_]{1,16}(\.[A-Za-z0-9-]{1,16})?(@[a-z]{1,16})?`)},
	"build_options":   {pattern: fullMatch(debianOption + `( ` + debianOption + `)*`)},
	"build_profiles":  {pattern: fullMatch(debianProfile + `( ` + debianProfile + `){0,31}`)},
	"build_path":      {pattern: fullMatch(`(/[A-Za-z0-9_+~:@][A-Za-z0-9_+~:@.-]*){2,16}`)},
	"changelog_entry": {pattern: fullMatch(`([^\\]|\\n|\\\\)+`)},
}

const (
	debianOption  = `(nocheck|nodoc|noautodbgsym|noddebs|noopt|nostrip|terse|parallel=[1-9][0-9]?)`
	debianProfile = `[a-z0-9][a-z0-9.+-]*`
)

// debianScript builds without a build environment. It unpacks and builds the source in the
// same directory as Debian's builders, and then copies the results to the output and
// evidence directories. dpkg sets SOURCE_DATE_EPOCH from the changelog. The script checks
// the build dependencies itself, so that it can exit with unmetDependencies, and therefore
// passes -d to dpkg-buildpackage.
const debianScript = `set -e
dsc=$1 out=$2 evidence=$3; shift 3
mkdir reproducible-path && cd reproducible-path
dpkg-source --no-copy -x "$dsc"
cd ./*/
case $1 in -b) dpkg-checkbuilddeps ;; *) dpkg-checkbuilddeps "$1" ;; esac || exit 75
dpkg-buildpackage -d -us -uc "$@"
cd ..
for f in *.deb *.udeb; do if [ -f "$f" ]; then cp -- "$f" "$out/"; fi; done
for f in *.buildinfo *.changes; do if [ -f "$f" ]; then cp -- "$f" "$evidence/"; fi; done
`

// unmetDependencies is the exit status of debianScript if the build dependencies are not
// satisfied. That is a fault of the machine, not of the source.
const unmetDependencies = 75

// tailBuffer keeps the last bytes that were written to it.
type tailBuffer struct{ kept []byte }

func (b *tailBuffer) Write(p []byte) (int, error) {
	const enough = 16 << 10
	b.kept = append(b.kept, p...)
	b.kept = b.kept[max(0, len(b.kept)-enough):]
	return len(p), nil
}

// unmetDependencyLine matches the line in which dpkg-checkbuilddeps lists missing or
// conflicting packages. It accepts only the characters of package names and versions,
// because the text is shown to the operator and a source could print anything.
var unmetDependencyLine = regexp.MustCompile(`(?m)^dpkg-checkbuilddeps: error: ((?i)unmet build dependencies|(?:unmet )?build conflicts): ([A-Za-z0-9+.:~(<>=)|, -]+)$`)

// remedy returns advice on which packages to install or remove, based on the output of
// dpkg-checkbuilddeps in b.
func (b *tailBuffer) remedy() string {
	var steps []string
	for _, m := range unmetDependencyLine.FindAllSubmatch(b.kept, -1) {
		step := "remove "
		if strings.EqualFold(string(m[1]), "unmet build dependencies") {
			step = "install "
		}
		steps = append(steps, step+string(m[2]))
	}
	if steps == nil {
		return "install the build dependencies that the build log lists"
	}
	return strings.Join(steps, "; ")
}

type debian struct{ fetcher Fetcher }

// Debian returns the back-end for Debian source packages, which consist of exactly one .dsc
// and the files that it lists. dpkg-buildpackage builds them in the recipe's build
// environment, or else with the packages installed on the host. The artifacts are the .deb
// and .udeb files. The .buildinfo and .changes files are only evidence, because they
// contain the time of the build.
func Debian(f Fetcher) Backend { return debian{f} }

var _ Backend = debian{}

func (debian) Name() string { return "debian" }

func (debian) Check(job Job) error {
	if err := checkParameters(job.Recipe.Parameters, debianParameters); err != nil {
		return err
	}
	if _, err := dscOf(job.Recipe.Sources); err != nil {
		return err
	}
	for _, s := range job.Recipe.Sources {
		if !isName(s.Name) {
			return refuse("source name %q is invalid in a Debian source package", s.Name)
		}
	}
	return checkRootParameters(job.Recipe)
}

func dscOf(sources []attest.Source) (string, error) {
	var dsc string
	for _, s := range sources {
		if !strings.HasSuffix(s.Name, ".dsc") {
			continue
		}
		if dsc != "" {
			return "", refuse("sources %q and %q are both .dsc", dsc, s.Name)
		}
		dsc = s.Name
	}
	if dsc == "" {
		return "", refuse("no source is a .dsc")
	}
	return dsc, nil
}

// Fetch downloads the sources, and refuses them if the .dsc does not describe the requested
// source. This check precedes running any code of the source.
func (d debian) Fetch(ctx context.Context, job Job, site *Site) (Inputs, error) {
	inputs, err := d.fetcher.Sources(ctx, archive.WithSnapshots(job.Recipe.Sources, job.Archives, job.Architecture, job.Opened), site.In)
	if err != nil {
		return nil, err
	}
	return inputs, checkDSC(job, site.In)
}

// checkDSC reads the .dsc in dir, and returns a build failure if it is malformed or
// contradicts the request.
func checkDSC(job Job, dir string) error {
	name, err := dscOf(job.Recipe.Sources)
	if err != nil {
		return err
	}
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, packaging.MaxDSC+1))
	if err != nil {
		return err
	}
	source, err := packaging.ReadDSC(data)
	if err != nil {
		return refuse("source %q: %w", name, err)
	}
	return contradicted(source.Check(name, job.request()))
}

func (debian) Build(ctx context.Context, job Job, site *Site, log io.Writer) (sandbox.Result, error) {
	dsc, err := dscOf(job.Recipe.Sources)
	if err != nil {
		return sandbox.Result{}, err
	}
	buildFlag := map[string]string{"": "-b", "binary": "-b", "any": "-B", "all": "-A"}[job.Recipe.Parameters["build"]]
	// Root is set if the recipe has a build environment.
	if site.Root != "" {
		return buildInRoot(ctx, job, site, log, dsc, buildFlag)
	}
	args := []string{site.path(path.Join(inPath, dsc)), site.path(outPath), site.path(evidencePath), buildFlag}
	tail := &tailBuffer{}
	result, err := site.run(ctx, io.MultiWriter(log, tail), debianScript, args, func(spec *sandbox.Spec) {
		// Packages that chown need uid 0 or fakeroot, and fakeroot does not work in a user namespace.
		spec.RootInside = true
		spec.Env = debianVariables(job.Recipe, "/usr/sbin:/usr/bin:/sbin:/bin")
	})
	if err == nil && result.ExitCode == unmetDependencies {
		err = Fault(attest.CauseDependencies, tail.remedy(), errors.New("build dependencies are not installed on this machine; the build log lists them"))
	}
	return result, err
}

// debianVariables returns the environment variables that follow from a recipe, and PATH.
func debianVariables(r attest.Recipe, searchPath string) map[string]string {
	env := map[string]string{"PATH": searchPath}
	for name, parameter := range map[string]string{
		"DEB_BUILD_OPTIONS": "build_options", "DEB_BUILD_PROFILES": "build_profiles", "LANG": "build_locale", "LC_ALL": "build_locale",
	} {
		if value := r.Parameters[parameter]; value != "" {
			env[name] = value
		}
	}
	return env
}

func (debian) Toolchain(ctx context.Context, _ Job) (map[string]string, error) {
	list, err := runOnHost(ctx, "/usr/bin/dpkg-query", "-W", "-f", "${Package} ${Version} ${db:Status-Status}\n")
	if err != nil {
		return nil, err
	}
	tools := map[string]string{}
	for line := range strings.Lines(list) {
		f := strings.Fields(line)
		if len(f) != 3 || f[2] != "installed" {
			continue
		}
		switch f[0] {
		case "dpkg-dev", "debhelper", "gcc", "binutils", "libc6":
			tools[f[0]] = f[1]
		}
	}
	return tools, nil
}

// debianRootScript builds a Debian source package in a build environment, as Debian's
// builders do. A build environment is a root directory with the packages that the recipe
// lists. dpkg-buildpackage itself reports any dependencies that the environment lacks. The
// option --sanitize-env exists only since Debian 11.
//
// The arguments are the .dsc, the output and evidence directories, the directory to unpack
// into, a changelog entry to prepend, and options for dpkg-buildpackage. The unpack
// directory and the entry may be empty.
const debianRootScript = `set -e
dsc=$1 out=$2 evidence=$3 dir=$4 entry=$5; shift 5
if [ -n "$dir" ]; then
	mkdir -p "${dir%/*}"
	dpkg-source --no-copy -x "$dsc" "$dir"
	cd "$dir"
else
	mkdir reproducible-path && cd reproducible-path
	dpkg-source --no-copy -x "$dsc"
	cd ./*/
fi
if [ -n "$entry" ]; then
	{ printf '%s\n\n' "$entry"; cat debian/changelog; } >../changelog
	cat ../changelog >debian/changelog
	rm ../changelog
fi
if dpkg-buildpackage --help | grep -qe --sanitize-env; then set -- --sanitize-env "$@"; fi
dpkg-buildpackage -us -uc "$@"
cd ..
for f in *.deb *.udeb; do if [ -f "$f" ]; then cp -- "$f" "$out/"; fi; done
for f in *.buildinfo *.changes; do if [ -f "$f" ]; then cp -- "$f" "$evidence/"; fi; done
`

// sbuildPath and sbuildAccount are the PATH and the account that sbuild gives a build in
// its unshare mode, which Debian's builders and debrebuild use.
const sbuildPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/usr/games"

var sbuildAccount = sandbox.Account{Name: "sbuild", Home: "/sbuild-nonexistent", Shell: "/bin/bash", Host: "sbuild"}

// systemDirs lists the top-level directories of the system and the sandbox, in which no
// source may be unpacked.
var systemDirs = []string{"bin", "boot", "dev", "etc", "evidence", "in", "lib", "lib32", "lib64", "libx32", "out", "proc", "root", "run", "sbin", "sys", "usr", "var"}

// checkRootParameters checks the parameters that need a build environment.
func checkRootParameters(r attest.Recipe) error {
	_, hasEnvironment := packageListOf(r.Sources)
	for _, name := range []string{"build_path", "changelog_entry"} {
		if r.Parameters[name] != "" && !hasEnvironment {
			return refuse("parameter %q requires a build environment: a source named build-environment.json", name)
		}
	}
	if top := topOf(r.Parameters["build_path"]); slices.Contains(systemDirs, top) {
		return refuse("parameter \"build_path\" is in the system directory /%s; choose another directory", top)
	}
	return nil
}

// topOf returns the first component of an absolute path.
func topOf(absolute string) string {
	top, _, _ := strings.Cut(strings.TrimPrefix(absolute, "/"), "/")
	return top
}

// buildInRoot builds the source package dsc in the site's build environment. buildFlag is
// the option of dpkg-buildpackage that selects the packages: -b, -B or -A.
func buildInRoot(ctx context.Context, job Job, site *Site, log io.Writer, dsc, buildFlag string) (sandbox.Result, error) {
	dir := job.Recipe.Parameters["build_path"]
	if dir != "" {
		// Mount the writable scratch directory where the build path begins.
		site.scratch = "/" + topOf(dir)
	}
	entry := strings.NewReplacer(`\n`, "\n", `\\`, `\`).Replace(job.Recipe.Parameters["changelog_entry"])
	args := []string{path.Join(inPath, dsc), outPath, evidencePath, dir, entry, buildFlag}
	return site.run(ctx, log, debianRootScript, args, func(spec *sandbox.Spec) {
		spec.Account, spec.Env = sbuildAccount, debianVariables(job.Recipe, sbuildPath)
		spec.Env["SHELL"] = "/bin/sh" // regardless of the account's shell
		if options := spec.Env["DEB_BUILD_OPTIONS"]; !strings.Contains(options, "parallel=") {
			spec.Env["DEB_BUILD_OPTIONS"] = strings.TrimSpace(options + " parallel=" + strconv.Itoa(runtime.NumCPU()))
		}
	})
}
