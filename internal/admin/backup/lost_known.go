package backup

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// knownLoss records what a restore has found out about the log entries that its backup
// lacks. A restore that waits for the admins to sign a new policy is finished by a second
// call, which can then report the same loss without repeating --evidence.
type knownLoss struct {
	Size int64 `json:"size"` // tree size of the largest checkpoint found
	// SeenBy names the witness or evidence file that had this checkpoint.
	SeenBy   string   `json:"seenBy"`
	Evidence []string `json:"evidence"` // the arguments of --evidence, as absolute paths
	// DropPolicy keeps the second call from adopting a policy that the first has dropped.
	DropPolicy uint64 `json:"dropPolicy,omitzero"`
}

// readKnownLoss returns the knownLoss of an unfinished restore at p, or the zero value.
func readKnownLoss(p setup.Place) (known knownLoss, _ error) {
	file := workFile(p, knownLossName)
	data, err := os.ReadFile(file)
	if err != nil {
		return known, osfile.IgnoreMissing(err)
	}
	if err := json.Unmarshal(data, &known); err != nil {
		return known, fmt.Errorf("reading %s: %w", file, err)
	}
	return known, nil
}

func (o RestoreOptions) storeKnownLoss(p setup.Place, lost Lost) error {
	known := knownLoss{Size: lost.Size, SeenBy: o.display(lost.SeenBy), DropPolicy: cmp.Or(o.DropPolicy, o.droppedEarlier)}
	for _, path := range o.Evidence {
		if o.display(path) != path {
			continue // The copy of a remote does not outlive the call.
		}
		absolute, err := filepath.Abs(path)
		if err != nil {
			return err
		}
		known.Evidence = append(known.Evidence, absolute)
	}
	data, err := json.Marshal(known)
	if err != nil {
		return err
	}
	return durable.Replace(workFile(p, knownLossName), data, private)
}

// withEvidence returns given, plus the paths in k.Evidence that still exist and are not
// duplicates.
func (k knownLoss) withEvidence(given []string) []string {
	all := slices.Clone(given)
	for _, path := range k.Evidence {
		earlier, err := os.Stat(path)
		isSame := func(other string) bool {
			info, err := os.Stat(other)
			return err == nil && os.SameFile(earlier, info)
		}
		if err == nil && !slices.ContainsFunc(all, isSame) {
			all = append(all, path)
		}
	}
	return all
}

// addTo copies k's checkpoint into lost, unless lost already has one that is at least as
// large.
func (k knownLoss) addTo(lost *Lost) {
	if k.Size > lost.Size {
		lost.Size = k.Size
		lost.SeenBy = k.SeenBy
	}
}
