package monitor

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/translog"
)

// spellingFormat is the first policy format that guarantees that signers compare the
// spellings of a file name. Spellings are different names in the log that users see as the
// same file of the same version (docs/spec/git-backend.md, "Names"). Under an earlier
// format, an honest signer may have decided different contents under two spellings.
const spellingFormat = 5

// examineSpellings returns a [NameTwice] alarm if [translog.Follower.CheckSpelling] refuses
// a file of the decision d, in the log entry at index, because another spelling of its name
// has other content. It returns nil if d is nil or its policy is older than spellingFormat.
func (a *auditor) examineSpellings(index int64, d *translog.DecisionFact) []Alarm {
	if d == nil {
		return nil
	}
	r, known := a.follower.Release(d.Release)
	if !known || r.Policy.Format() < spellingFormat {
		return nil
	}
	for _, artifact := range d.Artifacts {
		if err := a.follower.CheckSpelling(d.Release, artifact.Name, artifact.SHA256); err != nil {
			twice := alarm(NameTwice, fmt.Sprintf("entry %d", index), "log entry %d: decision about %s: %v", index, a.describeRelease(d.Release), err)
			return []Alarm{twice.withEntry(index, d.Release)}
		}
	}
	return nil
}
