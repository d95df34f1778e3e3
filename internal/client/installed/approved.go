package installed

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/client/query"
)

// applyApprovals records the approvals of files whose names match installed packages. The caller
// passes the newest file first.
func applyApprovals(byName map[string][]*Package, files []query.ApprovedFile) {
	for _, f := range slices.Backward(files) {
		status, isRelevant := map[string]Status{"signed": Approved, "withdrawn": Withdrawn}[f.State]
		name, isPackage := packaging.ParseFileName(f.Name)
		if !isRelevant || !isPackage {
			continue
		}
		for _, p := range byName[name.Name] {
			if name.Kind != p.kind || name.Architecture != p.Architecture || !p.hasVersion(name.Version) {
				continue
			}
			if p.Status == Withdrawn && status != Withdrawn { // keep the link to the withdrawal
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
