package scaffold

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/scaffold/goreleaser"
)

// nfpmKind names the build file template that packs Go programs into debs and rpms with
// nfpm. The user selects it with --init=nfpm, and need not have a package repository.
const nfpmKind = "nfpm"

// stampsAsTemplates translates the shell values that [goStamp] returns for -X linker flags,
// such as $REPROSIGN_TAG, into goreleaser's templates. No template gives the version of Go,
// so [goreleaser.Translate] leaves that flag out with a warning.
var stampsAsTemplates = strings.NewReplacer(
	"$REPROSIGN_TAG", "{{.Tag}}", "$REPROSIGN_VERSION", "{{.Version}}", "$REPROSIGN_COMMIT", "{{.Commit}}",
	shortCommitStamp, "{{.ShortCommit}}", dateStamp, "{{.Date}}", goVersionStamp, "{{.Env.GOVERSION}}",
)

// draftNfpm generates a goreleaser configuration for the module's programs, and translates
// it into a draft of the build file. It returns nil if the module has no programs.
func draftNfpm(t *tree, module string) (*draft, error) {
	programs, err := goPrograms(t)
	if err != nil || len(programs) == 0 {
		return nil, err
	}
	d := &draft{kind: nfpmKind}
	flags := stampsAsTemplates.Replace(d.goPackageFlags(t, module))

	var config strings.Builder
	config.WriteString("checksum: {name_template: SHA256SUMS}\n")
	fmt.Fprintf(&config, "project_name: %q\nbuilds:\n", strings.ToLower(t.Name)) // Debian allows no capitals.
	for _, p := range programs {
		fmt.Fprintf(&config, "  - {main: %q, binary: %q, ldflags: %q, targets: [linux_amd64, linux_arm64]}\n", goPackagePath(p), p.Name, flags)
	}
	described := goreleaser.Project{Tree: t.Tree, Name: t.Name, Module: module, NeedsPackages: true, Maintainer: t.maintainer}
	r, err := goreleaser.Translate(config.String(), described)
	if err != nil {
		return nil, fmt.Errorf("the template %s: %w", nfpmKind, err)
	}
	d.addTranslation(t, r)
	d.noteGoArchitectures(t)
	return d, nil
}

// mentionNfpm suggests the template nfpm if the project has Go programs, but the draft
// makes no packages of them.
func (d *draft) mentionNfpm(t *tree) {
	if t.rules.GoPrograms && !t.needsPackages() && !slices.Contains(d.locks, goreleaser.NfpmLock) {
		d.notef("the programs get no deb or rpm packages; for those, remove the build file and pass --init=%s", nfpmKind)
	}
}
