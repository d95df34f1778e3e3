// Package goreleaser translates a configuration of goreleaser, version 1 or 2, into a shell script that
// makes the same files with go, bsdtar and nfpm.
//
// It works out the commands for each target, with placeholders for all that depends on the tag. Then it
// merges them into one loop, whose variables are what differs between the targets.
package goreleaser

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/format/repository"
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
	// Workflows are the texts of those for GitHub.
	Workflows []string
	// NeedsPackages asks for debs and rpms even if the configuration describes no packages.
	NeedsPackages bool
	// Maintainer is the name and e-mail address for the default packages. It may be empty.
	Maintainer string
}

// Release is what a build file needs to make a configuration's files.
type Release struct {
	Name      string // of the source; its packages may require another than the project's
	Script    []string
	Packages  []string // of Debian
	Locks     []string
	Normalize []string
	Checksums string
	Toolchain string
	// Copied has the steps of the workflow that the script runs.
	Copied []string
	// Notes say what the maintainer has to do or check.
	Notes []string
	// Warnings say how the files differ from goreleaser's files.
	Warnings []string
	// Omissions are the warnings that say what is left out.
	Omissions []string
}

// node is a setting of the configuration or of a workflow.
type node = yamlnode.Node

type translator struct {
	Release

	tree         fs.FS
	config       *node
	variables    []*variable
	hasHooks     bool              // so files may exist that the tree lacks
	made         map[string]bool   // names of files
	packaged     map[string]target // the first target of each package, format and architecture
	expected     []repository.PackageFile
	preparations []*preparation
	usesPlace    bool // see [placeFunction]
	noted        map[string]bool
	work         int // see [MaxWork]
}

// Translate returns nil for a configuration that skips all builds, as a library's configuration does.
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
		made: map[string]bool{}, packaged: map[string]target{}, noted: map[string]bool{},
	}
	if p.NeedsPackages && config.Get("nfpms") == nil {
		if err := t.addDefaultPackages(p.Maintainer); err != nil {
			return nil, err
		}
	}
	top, env := t.projectScope(p).withEnv(config.Get("env"))
	builds := t.builds(top)
	if len(builds) == 0 && len(t.Warnings) == 0 {
		return nil, nil
	}
	t.readPreparations(p.Workflows)
	var start, hooks block
	t.addSourceArchive(&start, top)
	t.addHooks(&hooks, top, config.Get("before").Get("hooks"))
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
	case len(t.made)+len(t.packaged) == 0 || len(plans) == 0:
		return nil, fmt.Errorf("none of its files can be built: %s", cmp.Or(strings.Join(t.Warnings, "; "), "it has no valid target"))
	}
	return &t.Release, nil
}

// MaxWork bounds the text that a translation goes through, in bytes. Targets and YAML's aliases multiply it.
const MaxWork = 64 << 20

// spend counts one step over so many bytes, and reports whether the translation may go on.
func (t *translator) spend(bytes int) bool {
	const step = 128
	t.work += step + bytes
	return t.work <= MaxWork
}

// addOnce adds a text to some lists once, although each target gives rise to it.
func (t *translator) addOnce(text string, lists ...*[]string) {
	if !t.spend(len(text)) || t.noted[text] {
		return
	}
	t.noted[text] = true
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

// warnUnknownSettings names the settings of n that are not among the known ones, which spaces separate.
func (t *translator) warnUnknownSettings(n *node, section, known string) {
	for _, key := range n.Keys() {
		if !slices.Contains(strings.Fields(known), key) {
			t.omitf("left out: the setting %.40q of %s", key, section)
		}
	}
}

// reserveName reports whether a file can be made under this name.
func (t *translator) reserveName(name string) bool {
	if t.made[name] || name == "" || name[0] == '.' || strings.Contains(name, "/") {
		t.omitf("left out: a file named %.100q, because that name is already used or is not a valid file name", t.toShellVariables(name))
		return false
	}
	t.made[name] = true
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
