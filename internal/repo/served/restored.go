package served

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
)

// A restore runs while the coordinator is stopped, and its database may have an older schema.
// So it leaves the indexes that it has found in a file beside the coordinator's policy.
const (
	restoredFile = "served.json"
	maxFile      = 16 << 20 // bytes
	fileMode     = 0o644
)

// Upload is one entry of the coordinators' record of hosts.
type Upload struct {
	bus.Upload `json:",inline"`

	// These are set only for an index that a restore has found on its host.
	Decided attest.Time `json:"decided,omitzero"`
	Lost    []string    `json:"lost,omitempty"` // as in [bus.HostRecord]
}

// ReadRestored returns the indexes that [AddRestored] has stored in directory, if any.
func ReadRestored(directory string) ([]Upload, error) {
	path := filepath.Join(directory, restoredFile)
	var uploads []Upload
	data, err := userfile.ReadFile(path, maxFile)
	if err == nil {
		err = json.Unmarshal(data, &uploads)
	}
	if osfile.IgnoreMissing(err) != nil {
		return nil, fmt.Errorf("reading %s, which serves only for advice and may be deleted: %w", path, err)
	}
	return uploads, nil
}

// AddRestored stores in directory the indexes that a restore has found on their hosts. They
// replace what an earlier restore has stored about the same indexes.
func AddRestored(directory string, found []Upload) error {
	if len(found) == 0 {
		return nil
	}
	earlier, _ := ReadRestored(directory) // A damaged file is replaced.
	earlier = slices.DeleteFunc(earlier, func(old Upload) bool {
		return slices.ContainsFunc(found, func(u Upload) bool { return u.Index == old.Index })
	})
	data, err := json.Marshal(append(earlier, found...))
	if err != nil {
		return err
	}
	return durable.Install(filepath.Join(directory, restoredFile), data, fileMode)
}
