package main

import (
	"cmp"
	"context"
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/words"
)

// pacmanKeyring is where Arch Linux and others install the keys of their packagers.
const pacmanKeyring = "/usr/share/pacman/keyrings/archlinux.gpg"

// isForPacman tells a package URL of type alpm, or a directory with a PKGBUILD.
func isForPacman(source string) bool {
	return strings.HasPrefix(source, "pkg:"+typeALPM+"/") || archive.HasPKGBUILD(source)
}

// openPacman reads those of the archives that are for pacman.
func (a *app) openPacman(ctx context.Context, archives []policy.Archive, o archiveOptions) (*archive.PacmanArchives, error) {
	cache, err := a.cacheDirectory(o)
	if err != nil {
		return nil, err
	}
	keyring, err := config.ReadFile(cmp.Or(o.keyring, pacmanKeyring), openpgp.MaxKeyring)
	if err != nil {
		return nil, failure.Advise(err, "--archive-keyring names the file with the certificates of the packagers")
	}
	from := archive.Pacman{Archives: archives, Keyring: keyring, Cache: cache, Packaging: o.packaging}
	if info, err := os.Stat(o.packaging); err == nil && info.IsDir() {
		from.PKGBUILD, from.Packaging = o.packaging, ""
	}
	return from.Open(ctx)
}

// publishedByPacman finds out how to build what a PKGBUILD has made again.
func (a *app) publishedByPacman(ctx context.Context, conn *bus.Conn, key attest.SigningKey, s submission) (wantedRelease, error) {
	if s.request.Source+s.request.Version != "" || len(s.claim) > 0 || s.claimSet != "" || s.debian != (debianOptions{}) {
		return wantedRelease{}, failure.Usagef("only --suite, --arch and the flags of archives are for %s; its packages say the rest", s.recipe)
	}
	archives, err := a.archivesOf(ctx, conn, s.request.Suite)
	if err != nil {
		return wantedRelease{}, err
	}
	from, err := a.openPacman(ctx, archives, s.archives)
	if err != nil {
		return wantedRelease{}, err
	}
	plan, err := pacmanPlanOf(ctx, from, s.recipe)
	if err != nil {
		return wantedRelease{}, err
	}
	a.hint("%s %s: installs %s, must give %s", plan.Source, plan.Version, words.Count(len(plan.Environment.Packages), "package"), words.Count(len(plan.Published), "published file"))
	s.request.ClaimPublic = isPackageURL(s.recipe)
	return wantedOfPacman(key, s.request, plan)
}

func pacmanPlanOf(ctx context.Context, from *archive.PacmanArchives, source string) (archive.PacmanPlan, error) {
	if !isPackageURL(source) {
		return from.Built(ctx, source)
	}
	p, err := parsePackageURL(source)
	if err != nil {
		return archive.PacmanPlan{}, err
	}
	return from.Published(ctx, packaging.InstalledPackage{Name: p.name, Version: p.version, Architecture: p.architecture})
}

// wantedOfPacman returns the request for a planned build, with a claim on its packages. What it
// says besides the source is taken from like.
func wantedOfPacman(key attest.SigningKey, like attest.Request, plan archive.PacmanPlan) (w wantedRelease, err error) {
	w.request = like
	w.request.Source, w.request.Version, w.request.Recipe = plan.Source, plan.Version, plan.Recipe
	built := packaging.Architecture(plan.Architecture)
	if fill(&w.request.Architecture, built); built != packaging.Independent && built != packaging.Architecture(w.request.Architecture) {
		return w, failure.Usagef("%s %s was built on %s, not on %s: give --arch %[3]s", plan.Source, plan.Version, built, w.request.Architecture)
	}
	for _, f := range plan.Files {
		w.files = append(w.files, publisher.File{RepositoryFile: bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size}, Path: f.Path})
	}
	s := submission{claim: plan.Published}
	if w.claim, err = s.makeClaim(key, w.request); err != nil {
		return w, err
	}
	return w, w.check()
}
