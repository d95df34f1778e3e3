package installed

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/client/query"
)

// applyApprovals updates the installed packages in byName from approved, the files that
// people have approved for signing without a rebuild. Only signed and withdrawn files
// count. A file matches a package by the name, version and architecture in its file name.
// It replaces the package's status, unless that status comes later in [precedence].
//
// The files are sorted newest first. They are applied in reverse, so that newer approvals
// overwrite older ones.
func applyApprovals(byName map[string][]*Package, approved []query.ApprovedFile) {
	for _, f := range slices.Backward(approved) {
		status, isRelevant := map[string]Status{"signed": Approved, "withdrawn": Withdrawn}[f.State]
		name, isPackage := packaging.ParseFileName(f.Name)
		if !isRelevant || !isPackage {
			continue
		}
		for _, p := range byName[name.Name] {
			if name.Kind != p.kind || name.Architecture != p.Architecture || !p.hasVersion(name.Version) {
				continue
			}
			if p.Status == Withdrawn && status != Withdrawn { // keep the withdrawn release or approval
				continue
			}
			p.Approval = f.ID
			p.Ground = f.Sentence
			if slices.Index(precedence, status) >= slices.Index(precedence, p.Status) {
				p.Status = status
				p.Release = attest.Digest{}
				p.Insecure = f.Insecure
			}
		}
	}
}
