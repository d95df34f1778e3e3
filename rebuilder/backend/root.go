package backend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/source/image"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// packageListOf returns the source file that lists the packages of the build environment,
// if sources has one.
func packageListOf(sources []attest.Source) (attest.Source, bool) {
	i := slices.IndexFunc(sources, func(s attest.Source) bool { return s.Name == buildenv.SourceName })
	if i < 0 {
		return attest.Source{}, false
	}
	return sources[i], true
}

// imageOf returns the container image that a Git recipe builds in, or "" if there is none.
// It ignores the parameter "image" of other back-ends, where it has a different meaning.
func imageOf(recipe attest.Recipe) string {
	source, _ := recipe.Git()
	return source.Image
}

// hasRoot reports whether a recipe pins its build environment, as a list of packages or as an image.
func hasRoot(recipe attest.Recipe) bool {
	_, listed := packageListOf(recipe.Sources)
	return listed || imageOf(recipe) != ""
}

// enter obtains the job's build environment from store and makes it the root directory of
// the commands in s, the job's place in the sandbox. tools describes the environment for
// the rebuilder's statement: the versions of its main packages, or the image's manifest
// digest. The store keeps the directory until leave is called.
func (s *Site) enter(ctx context.Context, job Job, store *roots.Store, log io.Writer) (tools map[string]string, leave func(), err error) {
	if store == nil {
		return nil, nil, Fault(attest.CauseConfiguration, "set packages.dir to a directory for the packages of build environments",
			errors.New("the recipe requires a build environment, and this rebuilder does not install them"))
	}
	if reference := imageOf(job.Recipe); reference != "" {
		root, err := store.Image(ctx, reference, log)
		if err != nil {
			return nil, nil, classifyRoot(err)
		}
		s.Root, s.image = root.Dir, root.Image
		return map[string]string{environmentManifest: "sha256:" + root.Digest.String()}, root.Release, nil
	}
	list, err := os.ReadFile(filepath.Join(s.In, buildenv.SourceName))
	if err != nil {
		return nil, nil, err
	}
	wanted := roots.Wanted{List: list, Archives: job.Archives, Keep: job.KeepPackages}
	if s.checkout != nil { // only a Git checkout states which packages it requires
		wanted.Packages = s.checkout.Packages()
	}
	root, err := store.Root(ctx, wanted, log)
	if err != nil {
		return nil, nil, classifyRoot(err)
	}
	s.Root = root.Dir
	tools = map[string]string{}
	for _, p := range root.Packages {
		if isTool(p.Name) {
			tools[p.Name] = p.Version
		}
	}
	return tools, root.Release, nil
}

// isTool reports whether statements record the version of the package name. These packages
// explain most differences between builds.
func isTool(name string) bool {
	return slices.Contains([]string{"dpkg-dev", "debhelper", "gcc", "binutils", "libc6", "glibc", "pacman"}, name)
}

// classifyRoot attributes an error from creating or entering a build environment to the
// machine, the recipe or a download. It returns other errors unchanged.
func classifyRoot(err error) error {
	var machine *roots.MachineError
	var registry *image.DownloadError
	switch {
	case errors.As(err, &machine):
		return Fault(machine.Cause, machine.Remedy, err)
	case errors.Is(err, sandbox.ErrNoRoots):
		return Fault(attest.CauseConfiguration, "the machine does not allow build environments; reprosign-rebuilder check says what to change", err)
	case errors.Is(err, attest.ErrMalformed), errors.Is(err, buildenv.ErrUnvouched), errors.Is(err, roots.ErrInstall):
		return &Failure{Outcome: attest.BuildFailed, Err: fmt.Errorf("recipe: %w", err)}
	case errors.Is(err, sandbox.ErrNoShell):
		return refuse("%w; name an image that has a shell", err)
	case errors.Is(err, sandbox.ErrNoTool):
		return refuse("%w; add util-linux and coreutils to its packages", err)
	case errors.As(err, &registry):
		remedy := registry.Reason + ": check the image's name and digest, and that this rebuilder can download it"
		return &Failure{Outcome: attest.FetchFailed, Err: &explained{err, because(attest.CauseDownload, remedy)}}
	case errors.Is(err, roots.ErrFetch):
		return &Failure{Outcome: attest.FetchFailed, Err: err}
	}
	return err
}
