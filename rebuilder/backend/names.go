package backend

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// checkName returns a build failure if the output called name has the form of a qualified
// name, or if the name that it gets in the vote is reserved for another source.
//
// A qualified name, such as hello@1.2@amd64@SHA256SUMS, identifies a file whose short name
// (SHA256SUMS) can occur in every release. Only the rebuilder may form one.
func (j Job) checkName(name, kind string) error {
	if artifactname.IsQualified(name) {
		return failuref(attest.BuildFailed, "the name of the output %q has the reserved form SOURCE@VERSION@ARCHITECTURE@NAME; rename the file", name)
	}
	return j.checkReserved(artifactname.Decided(j.request(), name, kind))
}

// qualifyNames renames the artifacts to the names that appear in the vote, see
// [artifactname.DecidedSet]. If keep is not empty, it also renames their copies in that
// directory.
func (r *Report) qualifyNames(job Job, keep string) error {
	var renamed Report
	for i, a := range artifactname.DecidedSet(job.request(), r.Artifacts) {
		renamed.insert(a, r.States[i])
		// Derived values, which the rebuilder computes from an output, have no copy to
		// rename.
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
