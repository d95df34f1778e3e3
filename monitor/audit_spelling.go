package monitor

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/translog"
)

// spellingFormat is the first policy format that guarantees that signers compare the
// different spellings of a file name. Under an earlier format, an honest signer may have
// decided two spellings.
const spellingFormat = 5

// examineSpellings reports a decision that gives a file other content under another spelling of its name.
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
