package backend

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/pure/outputname"
)

// checkName returns a build failure if an output's name has the form of a qualified name,
// or is reserved for another source.
func (j Job) checkName(name, kind string) error {
	if outputname.IsQualified(name) {
		return failure(attest.BuildFailed, "the name of the output %q has the reserved form SOURCE@VERSION@ARCHITECTURE@NAME; rename the file", name)
	}
	return j.checkReserved(outputname.Decided(j.request(), name, kind))
}

// qualifyNames renames the artifacts, and their copies in the directory keep, to the names
// that appear in the vote.
func (r *Report) qualifyNames(job Job, keep string) error {
	var renamed Report
	for i, a := range outputname.DecidedSet(job.request(), r.Artifacts) {
		renamed.insert(a, r.States[i])
		if short := r.Artifacts[i].Name; keep != "" && short != a.Name && !attest.IsDerived(short) {
			if err := os.Rename(filepath.Join(keep, short), filepath.Join(keep, a.Name)); err != nil {
				return fmt.Errorf("storing output: %w", err)
			}
		}
	}
	r.Artifacts = renamed.Artifacts
	r.States = renamed.States
	return nil
}

// insert adds an artifact and its state, in the order of names.
func (r *Report) insert(a attest.Artifact, state attest.State) {
	at, _ := slices.BinarySearchFunc(r.Artifacts, a, func(a, b attest.Artifact) int { return strings.Compare(a.Name, b.Name) })
	r.Artifacts = slices.Insert(r.Artifacts, at, a)
	r.States = slices.Insert(r.States, at, state)
}
