package backend

import (
	"context"
	"io"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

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
