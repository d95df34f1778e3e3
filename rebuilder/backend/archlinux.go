package backend

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// archlinuxParameters are the recipe's parameters. They are what the .BUILDINFO of a package says, and go into that of the
// new one.
//
//	source_date_epoch  time of the build, in seconds since 1970
//	packager           who built it
//	builddir           where sources are unpacked and built
//	startdir           where the PKGBUILD lies, default /startdir
//	buildenv, options  BUILDENV and OPTIONS of makepkg.conf
//	buildtool          what called makepkg, and buildtoolver its version
var archlinuxParameters = map[string]parameter{
	"source_date_epoch": {pattern: whole(`0|[1-9][0-9]{0,11}`), required: true},
	"packager":          {pattern: whole(`.*`), required: true},
	"builddir":          {pattern: whole(ownDirectory), required: true},
	"startdir":          {pattern: whole(ownDirectory)},
	"buildenv":          {pattern: whole(`(?:` + makepkgOption + `(?: ` + makepkgOption + `)*)?`)},
	"options":           {pattern: whole(`(?:` + makepkgOption + `(?: ` + makepkgOption + `)*)?`)},
	"buildtool":         {pattern: whole(`[A-Za-z0-9._+-]+`)},
	"buildtoolver":      {pattern: whole(`[A-Za-z0-9._+~:-]+`)},
}

const (
	makepkgOption = `!?[a-z0-9_-]+`
	ownDirectory  = `(?:/[A-Za-z0-9@_+~][A-Za-z0-9@._+~-]*)+`

	pkgbuildName      = "PKGBUILD"
	makepkgConfigName = "makepkg.conf" // a source that is read instead of the file in /etc
	// makepkgConfig is what makepkg reads. No source can have this name.
	makepkgConfig = ".makepkg.conf"
)

// archlinuxScript puts the sources beside the PKGBUILD, where makepkg looks for them before it would download them. It makes
// repositories of git bundles. Tests are left out: they ran when the package was published, and do not decide its bytes.
const archlinuxScript = `if [ -r /etc/profile ]; then . /etc/profile; fi
set -e
in=$1 start=$2 build=$3
mkdir -p "$start" "$build"
for f in "$in"/*; do cp -- "$f" "$start/"; done
cd "$start"
for f in *.git.bundle; do
	if [ -f "$f" ]; then git clone --mirror "$f" "${f%.git.bundle}"; fi
done
exec makepkg --config "$in/` + makepkgConfig + `" --holdver --nocheck --noconfirm --nosign --skippgpcheck
`

type archlinux struct{ fetcher Fetcher }

// Archlinux returns the back-end for PKGBUILDs, which makepkg builds in the build environment that the recipe names. The other
// sources are the files that makepkg needs beside the PKGBUILD. A git repository is a source named REPOSITORY.git.bundle.
// Artifacts are all packages of the PKGBUILD.
func Archlinux(f Fetcher) Backend { return archlinux{f} }

var _ Backend = archlinux{}

func (archlinux) Name() string { return "archlinux" }

func (archlinux) Check(job Job) error {
	p := job.Recipe.Parameters
	if err := checkParameters(p, archlinuxParameters); err != nil {
		return err
	}
	for _, name := range []string{"builddir", "startdir"} {
		if top := topOf(p[name]); slices.Contains(occupied, top) {
			return refuse("parameter %q is in the system directory /%s; choose another directory", name, top)
		}
	}
	var names []string
	for _, s := range job.Recipe.Sources {
		names = append(names, s.Name)
	}
	for _, name := range []string{pkgbuildName, buildenv.SourceName} {
		if !slices.Contains(names, name) {
			return refuse("no source is named %s", name)
		}
	}
	return nil
}

func (a archlinux) Fetch(ctx context.Context, job Job, site *Site) (Inputs, error) {
	inputs, err := a.fetcher.Sources(ctx, job.Recipe.Sources, site.In)
	if err != nil {
		return nil, err
	}
	return inputs, os.WriteFile(filepath.Join(site.In, makepkgConfig), []byte(makepkgConfigOf(job, site)), 0o644)
}

// makepkgConfigOf returns the makepkg.conf of a job: that of the recipe or of the system, and behind it what is particular to
// this build.
func makepkgConfigOf(job Job, site *Site) string {
	var b strings.Builder
	common := []string{"/etc/makepkg.conf", "/etc/makepkg.conf.d/*.conf"}
	for _, s := range job.Recipe.Sources {
		if s.Name == makepkgConfigName {
			common = []string{site.path(path.Join(inPath, makepkgConfigName))}
		}
	}
	fmt.Fprintf(&b, "for f in %s; do if [[ -r $f ]]; then source \"$f\"; fi; done\n", strings.Join(common, " "))
	values := map[string]string{"PKGDEST": site.path(outPath), "PKGEXT": ".pkg.tar.zst"}
	for variable, name := range map[string]string{"PACKAGER": "packager", "BUILDDIR": "builddir", "BUILDTOOL": "buildtool", "BUILDTOOLVER": "buildtoolver"} {
		if value, ok := job.Recipe.Parameters[name]; ok {
			values[variable] = value
		}
	}
	for _, variable := range slices.Sorted(maps.Keys(values)) {
		fmt.Fprintf(&b, "%s='%s'\n", variable, strings.ReplaceAll(values[variable], "'", `'\''`))
	}
	// Patterns admit nothing in these that a shell would read otherwise.
	fmt.Fprintf(&b, "BUILDENV=(%s)\nOPTIONS=(%s)\n", job.Recipe.Parameters["buildenv"], job.Recipe.Parameters["options"])
	b.WriteString("unset SRCDEST SRCPKGDEST LOGDEST\nMAKEFLAGS=-j$(nproc)\n")
	return b.String()
}

func (archlinux) Build(ctx context.Context, job Job, site *Site, log io.Writer) (sandbox.Result, error) {
	build, start := job.Recipe.Parameters["builddir"], job.Recipe.Parameters["startdir"]
	if start == "" {
		start = "/startdir"
	}
	mounts, err := site.workMounts(build, start)
	if err != nil {
		return sandbox.Result{}, err
	}
	return site.run(ctx, log, archlinuxScript, []string{site.path(inPath), start, build}, func(spec *sandbox.Spec) {
		spec.Mounts = append(spec.Mounts, mounts...)
		spec.Env = map[string]string{"SOURCE_DATE_EPOCH": job.Recipe.Parameters["source_date_epoch"]}
	})
}

// workMounts gives the build a directory of its own at the top of each path, unless it has one there.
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

// Toolchain is empty: the build environment names every program.
func (archlinux) Toolchain(context.Context, Job) (map[string]string, error) {
	return map[string]string{}, nil
}
