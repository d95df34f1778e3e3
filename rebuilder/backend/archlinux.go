package backend

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/archive/pacman"
	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// archlinuxParameters are the parameters of a recipe for an Arch Linux package. The
// back-end imitates the original build, which devtools, Arch's packaging tools, normally
// ran. These parameters come from the .BUILDINFO of the original package, and go into that
// of the rebuilt package:
//
//	source_date_epoch  time of the build, in seconds since 1970
//	packager           who built it
//	builddir           where sources are unpacked and built
//	startdir           where the PKGBUILD lies, default /startdir
//	buildenv, options  BUILDENV and OPTIONS of makepkg.conf
//	buildtool          what called makepkg, and buildtoolver its version
//
// The others are not in a .BUILDINFO:
//
//	check              "yes" runs the function check of the PKGBUILD
//	executable         sources that get the mode 755, separated by spaces
//	escaped            "yes" means that [pacman.EscapeName] made the names of the sources
//	git                "fixed" makes each source REPOSITORY.git.refs a pin, a file that names
//	                   a Git repository for the rebuilder to download
//	locks              lock files whose packages the build gets, each as SOURCE/PATH, separated by spaces
var archlinuxParameters = map[string]parameter{
	"source_date_epoch": {pattern: fullMatch(`0|[1-9][0-9]{0,11}`), required: true},
	"packager":          {pattern: fullMatch(`.*`), required: true},
	"builddir":          {pattern: fullMatch(ownDirectory), required: true},
	"startdir":          {pattern: fullMatch(ownDirectory)},
	"buildenv":          {pattern: fullMatch(`(?:` + makepkgOption + `(?: ` + makepkgOption + `)*)?`)},
	"options":           {pattern: fullMatch(`(?:` + makepkgOption + `(?: ` + makepkgOption + `)*)?`)},
	"buildtool":         {pattern: fullMatch(`[A-Za-z0-9._+-]+`)},
	"buildtoolver":      {pattern: fullMatch(`[A-Za-z0-9._+~:-]+`)},
	"check":             {pattern: fullMatch(`yes`)},
	"executable":        {pattern: fullMatch(`[!-~]+(?: [!-~]+)*`)},
	"escaped":           {pattern: fullMatch(`yes`)},
	"git":               {pattern: fullMatch(`fixed`)},
	"locks":             {pattern: fullMatch(`[!-~]+(?: [!-~]+)*`)},
}

const (
	// makepkgOption matches one element of BUILDENV or OPTIONS, such as "!strip".
	makepkgOption = `!?[a-z0-9_-]+`
	// ownDirectory matches an absolute path in which no component begins with "." or "-".
	ownDirectory = `(?:/[A-Za-z0-9@_+~][A-Za-z0-9@._+~-]*)+`

	pkgbuildName = "PKGBUILD"
	// makepkgConfig is the name of the generated makepkg.conf among the inputs. No source
	// can have this name.
	makepkgConfig = ".makepkg.conf"

	// The directories in which devtools builds. It also uses /build, which is buildPath.
	devtoolsStart    = "/startdir"
	devtoolsSources  = "/srcdest"
	devtoolsPackages = "/pkgdest"
	devtoolsLogs     = "/logdest"
	devtoolsTarballs = "/srcpkgdest"
)

// devtoolsAccount is the user of makechrootpkg and of archlinux-repro.
var devtoolsAccount = sandbox.Account{Name: "builduser", Home: buildPath, Shell: "/bin/bash"}

// archlinuxScript copies the sources beside the PKGBUILD, where makepkg looks before it
// tries to download them, and clones git bundles into repositories. Its last arguments are
// a triple of mode, source name and file name for each source. A pinned repository has the
// mode "repository".
//
// As in devtools, a login shell runs makepkg, and only LANG sets the locale. LC_ALL would
// override the LANG=C with which makepkg packs the files.
const archlinuxScript = `set -e
unset LC_ALL TZ
in=$1 start=$2 build=$3 check=$4
shift 4
mkdir -p "$start" "$build"
cd "$start"
while [ $# -gt 0 ]; do
	if [ "$1" = repository ]; then
		cp -R -T -- "$in/` + repositoriesDir + `/$2" "$3"
	else
		install -m "$1" -T -- "$in/$2" "$3"
		case $3 in *.git.bundle) git clone --mirror -- "./$3" "${3%.git.bundle}" ;; esac
	fi
	shift 3
done
exec bash --login -c 'cd "$1" && shift && exec makepkg "$@"' bash "$start" \
	--config "$in/` + makepkgConfig + `" --holdver --noconfirm --nosign --skippgpcheck "$check"
`

type archlinux struct{ cfg GitConfig }

// Archlinux returns the back-end for PKGBUILDs, which makepkg builds in the build environment that the recipe names. The other
// sources are the files that makepkg needs beside the PKGBUILD. A git repository is a source named REPOSITORY.git.bundle
// or REPOSITORY.git.refs. Artifacts are all packages of the PKGBUILD.
func Archlinux(cfg GitConfig) Backend { return archlinux{cfg} }

var _ Backend = archlinux{}

func (archlinux) Name() string { return "archlinux" }

func (archlinux) Check(job Job) error {
	p := job.Recipe.Parameters
	if err := checkParameters(p, archlinuxParameters); err != nil {
		return err
	}
	for _, name := range []string{"builddir", "startdir"} {
		if top := topOf(p[name]); slices.Contains(systemDirs, top) {
			return refuse("parameter %q is in the system directory /%s; choose another directory", name, top)
		}
	}
	var names []string
	for _, s := range job.Recipe.Sources {
		names = append(names, s.Name)
	}
	if _, err := startdirFiles(job); err != nil {
		return err
	}
	// The PKGBUILD, the list of packages and each file that is to be executable must be
	// sources.
	for _, name := range append(strings.Fields(p["executable"]), pkgbuildName, buildenv.SourceName) {
		if !slices.Contains(names, name) {
			return refuse("no source is named %s", name)
		}
	}
	if err := checkPins(job); err != nil {
		return err
	}
	return checkLocks(job, names)
}

func (a archlinux) Fetch(ctx context.Context, job Job, site *Site) (Inputs, error) {
	inputs, err := a.cfg.Fetcher.Sources(ctx, job.Recipe.Sources, site.In)
	if err != nil {
		return nil, err
	}
	repositories, err := fetchRepositories(ctx, job, site)
	if err != nil {
		return nil, err
	}
	locked, err := a.fetchLocked(ctx, job, site, repositories)
	if err != nil {
		return nil, err
	}
	return append(inputs, locked...).sorted(), os.WriteFile(filepath.Join(site.In, makepkgConfig), []byte(makepkgConfigOf(job, site)), 0o644)
}

// makepkgConfigOf returns the makepkg.conf of a job. The file loads the recipe's or else the
// system's makepkg.conf, and then sets the values that are particular to this build.
func makepkgConfigOf(job Job, site *Site) string {
	var b strings.Builder
	common := []string{"/etc/makepkg.conf", "/etc/makepkg.conf.d/*.conf"}
	for _, s := range job.Recipe.Sources {
		if s.Name == pacman.ConfigName {
			common = []string{site.path(path.Join(inPath, pacman.ConfigName))}
		}
	}
	fmt.Fprintf(&b, "for f in %s; do if [[ -r $f ]]; then source \"$f\"; fi; done\n", strings.Join(common, " "))
	values := map[string]string{"PKGDEST": site.path(outPath), "PKGEXT": ".pkg.tar.zst"}
	if inDevtoolsDirectories(job) {
		maps.Copy(values, map[string]string{"PKGDEST": devtoolsPackages, "SRCDEST": devtoolsSources, "LOGDEST": devtoolsLogs, "SRCPKGDEST": devtoolsTarballs})
	}
	b.WriteString("unset SRCDEST SRCPKGDEST LOGDEST\nMAKEFLAGS=-j$(nproc)\n")
	for variable, name := range map[string]string{"PACKAGER": "packager", "BUILDDIR": "builddir", "BUILDTOOL": "buildtool", "BUILDTOOLVER": "buildtoolver"} {
		if value, ok := job.Recipe.Parameters[name]; ok {
			values[variable] = value
		}
	}
	for _, variable := range slices.Sorted(maps.Keys(values)) {
		fmt.Fprintf(&b, "%s=%s\n", variable, words.ShellQuote(values[variable]))
	}
	// These values need no quoting, because their parameter patterns allow no characters
	// that the shell would interpret.
	fmt.Fprintf(&b, "BUILDENV=(%s)\nOPTIONS=(%s)\n", job.Recipe.Parameters["buildenv"], job.Recipe.Parameters["options"])
	return b.String()
}

func startdirOf(job Job) string { return cmp.Or(job.Recipe.Parameters["startdir"], devtoolsStart) }

// inDevtoolsDirectories reports whether a .BUILDINFO names the directories that devtools uses. If
// so, the build uses devtools' other directories too.
func inDevtoolsDirectories(job Job) bool {
	return job.Recipe.Parameters["builddir"] == buildPath && startdirOf(job) == devtoolsStart
}

// localeOf returns the LANG that the original build presumably had. devtools switched from
// en_US.UTF-8 to C.UTF-8 in version 20220609. A recipe that brings its own makepkg.conf
// gets the old value if it names an earlier devtools, or does not name devtools as its
// build tool.
func localeOf(job Job) string {
	tool, version := job.Recipe.Parameters["buildtool"], job.Recipe.Parameters["buildtoolver"]
	hasMakepkgConfig := slices.ContainsFunc(job.Recipe.Sources, func(s attest.Source) bool { return s.Name == pacman.ConfigName })
	// The versions that oldDevtools matches begin with a date, so they compare as
	// strings.
	if hasMakepkgConfig && (tool != "devtools" || oldDevtools.MatchString(version) && version < "20220609") {
		return "en_US.UTF-8"
	}
	return "C.UTF-8"
}

// oldDevtools matches the versions of devtools before 1:1.0.0, which were dates.
var oldDevtools = fullMatch(`20[0-9]{6}.*`)

// startdirFiles returns the arguments for archlinuxScript that describe the files beside
// the PKGBUILD: mode, source name and file name for each.
func startdirFiles(job Job) ([]string, error) {
	var args []string
	executable := strings.Fields(job.Recipe.Parameters["executable"])
	for _, s := range job.Recipe.Sources {
		if s.Name == buildenv.SourceName || s.Name == pacman.ConfigName {
			continue
		}
		mode, nameOf := "644", startdirName
		if slices.Contains(executable, s.Name) {
			mode = "755"
		}
		// If it can write the PKGBUILD, makepkg replaces the version by what pkgver() prints. That may differ
		// from the packager's result, since git abbreviates ids by the size of the repository.
		if s.Name == pkgbuildName {
			mode = "444"
		}
		if isPin(job, s) {
			mode, nameOf = "repository", repositoryName
		}
		file, err := nameOf(job, s)
		if err != nil {
			return nil, err
		}
		args = append(args, mode, s.Name, file)
	}
	return args, nil
}

// startdirName returns the name that a source has beside the PKGBUILD.
func startdirName(job Job, s attest.Source) (string, error) {
	if job.Recipe.Parameters["escaped"] == "" {
		return s.Name, nil
	}
	file, err := pacman.UnescapeName(s.Name)
	if err != nil {
		return "", refuse("%w", err)
	}
	return file, nil
}

func (archlinux) Build(ctx context.Context, job Job, site *Site, log io.Writer) (sandbox.Result, error) {
	build := job.Recipe.Parameters["builddir"]
	start := startdirOf(job)
	check := "--nocheck"
	if job.Recipe.Parameters["check"] != "" {
		check = "--check"
	}
	files, err := startdirFiles(job)
	if err != nil {
		return sandbox.Result{}, err
	}
	dirs := []string{start, build}
	if inDevtoolsDirectories(job) {
		dirs = append(dirs, devtoolsLogs, devtoolsTarballs)
	}
	if site.locked != nil && site.locked.Packages.HasCrates() {
		dirs = append(dirs, lockfile.CargoConfigDir)
	}
	mounts, err := site.workMounts(dirs...)
	if err != nil {
		return sandbox.Result{}, err
	}
	return site.run(ctx, log, archlinuxScript, append([]string{site.path(inPath), start, build, check}, files...), func(spec *sandbox.Spec) {
		spec.Mounts = append(spec.Mounts, mounts...)
		if inDevtoolsDirectories(job) {
			// Unless a packager sets SRCDEST, devtools mounts the PKGBUILD's directory,
			// which is mounts[0], there too.
			spec.Mounts = append(spec.Mounts, sandbox.Mount{Host: mounts[0].Host, Inside: devtoolsSources, Writable: true})
			// Move the output directory to where devtools has PKGDEST.
			spec.Mounts[slices.IndexFunc(spec.Mounts, func(m sandbox.Mount) bool { return m.Host == site.Out })].Inside = devtoolsPackages
		}
		spec.Account = devtoolsAccount
		spec.Env = map[string]string{
			"SOURCE_DATE_EPOCH": job.Recipe.Parameters["source_date_epoch"], "LANG": localeOf(job), "PATH": "/usr/local/sbin:/usr/local/bin:/usr/bin",
		}
		if tool := job.Recipe.Parameters["buildtool"]; tool == "devtools" { // it exports them, so the build's programs see them
			spec.Env["BUILDTOOL"], spec.Env["BUILDTOOLVER"] = tool, job.Recipe.Parameters["buildtoolver"]
		}
		site.setLockedEnv(spec)
	})
}

// workMounts returns mounts that give the build a private writable directory at the
// top-level component of each path, unless it already has one there. For /startdir and
// /build/hello, for example, it returns one mount at /startdir, because /build is the
// scratch directory.
func (s *Site) workMounts(paths ...string) ([]sandbox.Mount, error) {
	mounted := []string{s.scratch}
	var mounts []sandbox.Mount
	for _, p := range paths {
		top := "/" + topOf(p)
		if slices.Contains(mounted, top) {
			continue
		}
		host, err := s.Slot.Dir(fmt.Sprintf("work%d", len(mounted)), sandbox.BuildWrites)
		if err != nil {
			return nil, err
		}
		mounted = append(mounted, top)
		mounts = append(mounts, sandbox.Mount{Host: host, Inside: top, Writable: true})
	}
	return mounts, nil
}

// Toolchain returns an empty map, because the build environment already lists every
// program.
func (archlinux) Toolchain(context.Context, Job) (map[string]string, error) {
	return map[string]string{}, nil
}
