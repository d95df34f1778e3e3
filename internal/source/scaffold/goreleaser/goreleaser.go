// Package goreleaser translates a goreleaser configuration, version 1 or 2, into a shell
// script that makes the same files with go, bsdtar and nfpm.
//
// The translation has two steps. It first plans the commands for each target platform.
// Values that depend on the tag are not known yet, so they are placeholders, which later
// become shell variables. It then merges the plans into one loop over the targets, with
// shell variables for the parts in which their commands differ.
package goreleaser

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/source/scaffold/yamlnode"
)

// Out is the directory of the checkout in which the script leaves the files.
const Out = "reprosign-out"

// MakeOut is the command that makes [Out].
const MakeOut = "mkdir " + Out + "; echo '*' >" + Out + "/.gitignore # or go marks the programs as modified"

// Project is the tree that a configuration belongs to.
type Project struct {
	Tree fs.FS
	// Name is the source's name, and Module is the path in go.mod.
	Name, Module string
	// Workflows are the texts of the project's GitHub workflows.
	Workflows []string
	// NeedsPackages requests debs and rpms even if the configuration describes no packages.
	NeedsPackages bool
	// Maintainer is the name and e-mail address for the default packages. It may be empty.
	Maintainer string
}

// Release is the result of a translation: the settings of a build file (.reprosign.yaml)
// that makes the configuration's files. Script has the lines of its command. Packages,
// Locks, Normalize, Checksums and Toolchain are the settings of those names.
type Release struct {
	Name      string // the name to release under; may be changed to match the packages' names
	Script    []string
	Packages  []string // Debian packages that the build needs
	Locks     []string
	Normalize []string
	Checksums string
	Toolchain string
	// Copied has the text of the GitHub workflow steps that were copied into Script.
	Copied []string
	// Notes describe what the maintainer has to do or check.
	Notes []string
	// Warnings describe how the files differ from goreleaser's files.
	Warnings []string
	// Omissions are the warnings about things that are left out.
	Omissions []string
}

// node is a setting of the configuration or of a workflow.
type node = yamlnode.Node

// translator holds the state of one call of [Translate].
type translator struct {
	Release

	tree   fs.FS
	config *node
	// variables are the shell variables that placeholders stand for.
	variables     []*variable
	hasHooks      bool              // hooks may create files that the tree lacks
	reservedNames map[string]bool   // file names taken by reserveName
	packaged      map[string]target // the first target of each package, format and architecture
	// expected describes the planned packages, to check whether an index could list them.
	expected []repodir.PackageFile
	// preparations are the scripts that a workflow runs before goreleaser.
	preparations []*preparation
	usesPlace    bool // the script needs the shell function in [placeFunction]
	seenMessages map[string]bool
	work         int // bytes counted against [MaxWork]
}

// Translate translates the goreleaser configuration in text. It returns nil and no error if
// the configuration skips all builds, as a library's does.
func Translate(text string, p Project) (*Release, error) {
	config, err := yamlnode.Parse(text)
	if err != nil {
		return nil, err
	}
	if config.Get("includes") != nil && config.Get("builds") == nil {
		return nil, errors.New("its builds are in included files, which are not read; copy them into this file")
	}
	t := &translator{
		Release: Release{Name: p.Name}, tree: p.Tree, config: config,
		reservedNames: map[string]bool{}, packaged: map[string]target{}, seenMessages: map[string]bool{},
	}
	if p.NeedsPackages && config.Get("nfpms") == nil {
		if err := t.addDefaultPackages(p.Maintainer); err != nil {
			return nil, err
		}
	}
	// top is the outermost scope for templates, and env has the assignments that the script
	// exports.
	top, env := t.projectScope(p).withEnv(config.Get("env"))
	builds := t.builds(top)
	// An unsupported build leaves a warning, and leads to the error at the end. So without a
	// warning, the configuration itself skips all builds.
	if len(builds) == 0 && len(t.Warnings) == 0 {
		return nil, nil
	}
	t.readPreparations(p.Workflows)
	// start collects the commands that run before the loop over the targets.
	var start, hooks block
	t.addSourceArchive(&start, top)
	t.addHooks(&hooks, top, config.Get("before").Get("hooks"))

	// Plan each target's programs, archives and packages.
	plans := t.planPrograms(top, builds)
	t.nameAfterPackages(top)
	for _, plan := range plans {
		t.planArchives(plan)
	}
	// If several variants would get one file name, the first variant keeps it.
	for _, plan := range slices.SortedStableFunc(slices.Values(plans), func(a, b *plan) int { return compareVariants(a.target, b.target) }) {
		t.planPackages(plan)
	}
	t.previewPublication(top)
	t.setChecksums(top)
	t.noteSections()

	// Assemble the script. Only now is it known which workflow steps the planned files need,
	// and whether nfpm must be built.
	t.addPreparations(&start)
	start.add("export CGO_ENABLED=0", env...)
	start = append(start, hooks...)
	if slices.Contains(t.Locks, NfpmLock) {
		start.add(buildNfpm)
	}
	t.Script = t.script(start, plans)
	switch {
	case t.work > MaxWork:
		return nil, errors.New("it has too many targets and settings for one build file")
	// No file or package was planned, or no target has a program.
	case len(t.reservedNames)+len(t.packaged) == 0 || len(plans) == 0:
		return nil, fmt.Errorf("none of its files can be built: %s", cmp.Or(strings.Join(t.Warnings, "; "), "it has no valid target"))
	}
	return &t.Release, nil
}

// MaxWork limits the bytes of text that a translation processes. Targets and YAML aliases
// can multiply the size of a small configuration.
const MaxWork = 64 << 20

// spend charges one step that processes the given number of bytes, and reports whether the
// total is still within [MaxWork].
func (t *translator) spend(bytes int) bool {
	// step is a nominal cost in bytes, so that steps without text count too.
	const step = 128
	t.work += step + bytes
	return t.work <= MaxWork
}

// addOnce appends text to lists unless it was added before, since each target can cause the
// same message. It adds nothing once [MaxWork] is exceeded.
func (t *translator) addOnce(text string, lists ...*[]string) {
	if !t.spend(len(text)) || t.seenMessages[text] {
		return
	}
	t.seenMessages[text] = true
	for _, list := range lists {
		*list = append(*list, text)
	}
}

func (t *translator) notef(format string, args ...any) {
	t.addOnce(fmt.Sprintf(format, args...), &t.Notes)
}

func (t *translator) warnf(format string, args ...any) {
	t.addOnce(fmt.Sprintf(format, args...), &t.Warnings)
}

// omitf warns of something that the translation leaves out.
func (t *translator) omitf(format string, args ...any) {
	t.addOnce(fmt.Sprintf(format, args...), &t.Warnings, &t.Omissions)
}

// warnUnknownSettings records an omission for each key of n that is not in known, a
// space-separated list.
func (t *translator) warnUnknownSettings(n *node, section, known string) {
	for _, key := range n.Keys() {
		if !slices.Contains(strings.Fields(known), key) {
			t.omitf("left out: the setting %.40q of %s", key, section)
		}
	}
}

// reserveName reserves name for an output file. If the name is taken or invalid, it records
// an omission and returns false.
func (t *translator) reserveName(name string) bool {
	if t.reservedNames[name] || name == "" || name[0] == '.' || strings.Contains(name, "/") {
		t.omitf("left out: a file named %.100q, because that name is already used or is not a valid file name", t.toShellVariables(name))
		return false
	}
	t.reservedNames[name] = true
	return true
}

func appendNew(list *[]string, item string) {
	if !slices.Contains(*list, item) {
		*list = append(*list, item)
	}
}

func (t *translator) exists(name string) bool {
	_, err := fs.Stat(t.tree, name)
	return err == nil
}
