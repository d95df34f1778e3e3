package backend

import (
	"cmp"
	"context"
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

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/archive/pacman"
	"github.com/reprosign/reprosign/internal/source/gitsource"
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

// repositoriesDir is the directory among the inputs that holds the Git repositories that a
// PKGBUILD needs. The recipe names each with a pin: a small source file REPOSITORY.git.refs
// that has the repository's URL and fixes its content. Each repository is stored under the
// name of its pin. The leading dot prevents a collision with a source's name.
const repositoriesDir = ".repositories"

// isPin reports whether s is a pin: a source that names a Git repository for the rebuilder
// to download. Its file name has that meaning only if the recipe sets "git".
func isPin(job Job, s attest.Source) bool {
	return job.Recipe.Parameters["git"] != "" && strings.HasSuffix(s.Name, pacman.GitPin)
}

// checkPins refuses pins that are too large to read, or that name no directory.
func checkPins(job Job) error {
	for _, s := range job.Recipe.Sources {
		if !isPin(job, s) {
			continue
		}
		if s.Size > gitsource.MaxPin {
			return refuse("source %q has more than %d bytes", s.Name, gitsource.MaxPin)
		}
		if _, err := repositoryName(job, s); err != nil {
			return err
		}
	}
	return nil
}

// repositoryName returns the directory beside the PKGBUILD in which makepkg looks for the repository of a pin.
func repositoryName(job Job, pin attest.Source) (string, error) {
	file, err := startdirName(job, pin)
	if err != nil {
		return "", err
	}
	name := strings.TrimSuffix(file, pacman.GitPin)
	if name == "" || name == "." || name == ".." {
		return "", refuse("source %q names no repository", pin.Name)
	}
	return name, nil
}

// fetchRepositories downloads the repositories whose pins are in site.In, and returns them by their names.
func fetchRepositories(ctx context.Context, job Job, site *Site) (map[string]*gitsource.Mirror, error) {
	mirrors := map[string]*gitsource.Mirror{}
	for _, s := range job.Recipe.Sources {
		if !isPin(job, s) {
			continue
		}
		name, err := repositoryName(job, s)
		if err != nil {
			return nil, err
		}
		mirrors[name], err = fetchRepository(ctx, s, site)
		if err != nil {
			return nil, err
		}
	}
	return mirrors, nil
}

func fetchRepository(ctx context.Context, s attest.Source, site *Site) (*gitsource.Mirror, error) {
	data, err := os.ReadFile(filepath.Join(site.In, s.Name))
	if err != nil {
		return nil, err
	}
	pin, err := gitsource.ParsePin(data)
	if err != nil {
		return nil, refuse("source %q: %w", s.Name, err)
	}
	if process.Find("git") == "" {
		return nil, Fault(attest.CauseDependencies, "install git on the rebuilder", errors.New("the program git is not in PATH"))
	}
	mirror, err := pin.Fetch(ctx, filepath.Join(site.In, repositoriesDir, s.Name))
	if err == nil {
		return mirror, nil
	}
	// The server may be unreachable, or may contradict the pin. Neither shows whether the
	// source builds, so both are reported as a failed download. environment holds the
	// explanation for the rebuilder's public statement.
	environment := because(attest.CauseDownload, "let this rebuilder reach the repository; git's message is in its log")
	environment[attest.EnvironmentFound] = "the Git repository " + pin.URL + " could not be downloaded"
	if errors.Is(err, gitsource.ErrContradiction) {
		environment = because(attest.CauseDownload, "find out who changed the repository, and submit the package again")
		environment[attest.EnvironmentFound] = err.Error()
	}
	return nil, &Failure{Outcome: attest.FetchFailed, Err: &explained{fmt.Errorf("source %q: %w", s.Name, err), environment}}
}

// locksOf returns the lock files, such as Cargo.lock or go.sum, that the recipe of an Arch
// Linux package names, each as SOURCE/PATH. The build has no network, so the rebuilder
// downloads the dependencies that they list beforehand.
func locksOf(job Job) []string {
	return strings.Fields(job.Recipe.Parameters[lockfile.PKGBUILDParameter])
}

// checkLocks refuses the recipe if the names of its lock files are invalid, or if the
// SOURCE part of one is not among sources.
func checkLocks(job Job, sources []string) error {
	if err := lockfile.CheckNames(locksOf(job)); err != nil {
		return refuse("parameter %q: %w", lockfile.PKGBUILDParameter, err)
	}
	for _, name := range locksOf(job) {
		if !slices.Contains(sources, lockfile.SourceOf(name)) {
			return refuse("no source is named %s", lockfile.SourceOf(name))
		}
	}
	return nil
}

// fetchLocked downloads the dependencies that the recipe's lock files list into site.In,
// which must already contain the sources.
func (a archlinux) fetchLocked(ctx context.Context, job Job, site *Site, repositories map[string]*gitsource.Mirror) (Inputs, error) {
	if len(locksOf(job)) == 0 {
		return nil, nil
	}
	locked, err := readLocks(ctx, job, site, repositories)
	if err != nil {
		return nil, err
	}
	inputs, err := a.cfg.fetchLocked(ctx, job, site, &locked.Packages, locked.Go)
	if err != nil {
		return nil, err
	}
	site.locked = &locked
	return inputs, locked.Packages.WriteWrappers(filepath.Join(site.In, locksDir), site.path(path.Join(inPath, locksDir)))
}

// readLocks finds the recipe's lock files in the downloaded sources and repositories, and
// parses them.
func readLocks(ctx context.Context, job Job, site *Site, repositories map[string]*gitsource.Mirror) (lockfile.Locked, error) {
	var sources lockfile.Sources
	for _, s := range job.Recipe.Sources {
		if !slices.ContainsFunc(locksOf(job), func(name string) bool { return lockfile.SourceOf(name) == s.Name }) {
			continue
		}
		var err error
		if isPin(job, s) {
			err = searchRepository(ctx, &sources, job, s, repositories)
		} else {
			err = searchFile(ctx, &sources, site, s)
		}
		if err != nil {
			return lockfile.Locked{}, err
		}
	}
	locked, err := sources.Read(locksOf(job))
	if err != nil {
		return lockfile.Locked{}, refuse("%w", err)
	}
	return locked, nil
}

// searchRepository adds a Git repository to the sources that are searched for lock files.
// pin is the source file that names the repository. A read error is not blamed on the
// recipe, because git has already verified the repository.
func searchRepository(ctx context.Context, sources *lockfile.Sources, job Job, pin attest.Source, repositories map[string]*gitsource.Mirror) error {
	name, err := repositoryName(job, pin)
	if err != nil {
		return err
	}
	return sources.AddTar(ctx, pin.Name, repositories[name].Archive)
}

// searchFile adds the file s to the sources that are searched for lock files. Errors other
// than those of the file system are blamed on the recipe.
func searchFile(ctx context.Context, sources *lockfile.Sources, site *Site, s attest.Source) error {
	err := sources.AddFile(ctx, s.Name, filepath.Join(site.In, s.Name))
	if _, isDiskError := errors.AsType[*fs.PathError](err); isDiskError || err == nil {
		return err
	}
	return refuse("%w", err)
}

// setLockedEnv sets the variables in spec with which the build's tools find the locked
// dependencies. It leaves the choice of the tools' own directories to the PKGBUILD, because
// those paths end up in the packages.
func (s *Site) setLockedEnv(spec *sandbox.Spec) {
	if s.locked == nil {
		return
	}
	if s.locked.Go != nil {
		modules := goModulesEnvironment(s)
		spec.Env["GOPROXY"] = modules["GOPROXY"]
		spec.Env["GOSUMDB"] = modules["GOSUMDB"]
	}
	if !s.locked.Packages.Empty() {
		spec.Env["PATH"] = s.path(path.Join(inPath, locksDir, lockfile.WrapperDir)) + ":" + spec.Env["PATH"]
	}
}
