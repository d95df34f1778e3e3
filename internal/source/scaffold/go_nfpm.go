package scaffold

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/scaffold/goreleaser"
)

// nfpmKind is the template for packages of a Go program.
const nfpmKind = "nfpm"

// stampsAsTemplates translates the values of [goStamp] into goreleaser's templates. No template gives the
// version of Go, so the translation leaves that flag out with a warning.
var stampsAsTemplates = strings.NewReplacer(
	"$REPROSIGN_TAG", "{{.Tag}}", "$REPROSIGN_VERSION", "{{.Version}}", "$REPROSIGN_COMMIT", "{{.Commit}}",
	shortCommitStamp, "{{.ShortCommit}}", dateStamp, "{{.Date}}", goVersionStamp, "{{.Env.GOVERSION}}",
)

// draftNfpm describes the module's programs as a user of goreleaser would, and translates that description.
func draftNfpm(t *tree, module string) (*draft, error) {
	programs, err := goPrograms(t)
	if err != nil || len(programs) == 0 {
		return nil, err
	}
	d := &draft{kind: nfpmKind}
	flags := d.nfpmLinkerFlags(t, module)

	var config strings.Builder
	config.WriteString("checksum: {name_template: SHA256SUMS}\n")
	fmt.Fprintf(&config, "project_name: %q\nbuilds:\n", strings.ToLower(t.Name)) // Debian allows no capitals.
	for _, p := range programs {
		fmt.Fprintf(&config, "  - {main: %q, binary: %q, ldflags: %q, targets: [linux_amd64, linux_arm64]}\n", goPackagePath(p), p.Name, flags)
	}
	r, err := goreleaser.Translate(config.String(), goreleaser.Project{Tree: t.Tree, Name: t.Name, Module: module, NeedsPackages: true})
	if err != nil {
		return nil, fmt.Errorf("the template %s: %w", nfpmKind, err)
	}
	d.addTranslation(t, r)
	d.notef("the programs are built for Linux on amd64 and arm64")
	d.warnOfOtherPlatforms(t)
	return d, nil
}

// nfpmLinkerFlags returns the flags of the project's scripts, or else flags that set the usual variables.
func (d *draft) nfpmLinkerFlags(t *tree, module string) string {
	script := goVersionScript(t)
	if script == "" {
		d.notef("the version goes into the variable main.version; if your program has another variable, change -ldflags in the command")
		return "-s -w -X main.version={{.Version}} -X main.commit={{.Commit}}"
	}
	d.notef("the -X flags are taken from %q; check their values", script)
	return stampsAsTemplates.Replace(strings.Join(d.goLinkerFlags(t.code(script), module, t.Name), " "))
}

func (d *draft) warnOfOtherPlatforms(t *tree) {
	script, platforms := goPlatforms(t)
	platforms = slices.DeleteFunc(platforms, func(p string) bool { return p == "linux/amd64" || p == "linux/arm64" })
	if len(platforms) > 0 {
		d.omitf("left out: the programs that %q builds for %s", script, words.And(platforms))
	}
}

// mentionNfpm names the template to the maintainer of a Go program whose build makes no packages.
func (d *draft) mentionNfpm(t *tree) {
	if t.rules.GoPrograms && !t.needsPackages && !slices.Contains(d.locks, goreleaser.NfpmLock) {
		d.notef("the programs get no deb or rpm packages; for those, remove the build file and pass --init=%s", nfpmKind)
	}
}
