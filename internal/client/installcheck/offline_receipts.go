package installcheck

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// receiptsDir has one file of [receipts] for each source of the package manager, named by
// the ID of its index.
const receiptsDir = "receipts"

// receipts is a cache that records which stored evidence has verified, so that a refresh
// need not verify all of it again to decide what to download. It is unrelated to the
// coordinator's receipts. No package passes because of a receipt: an installation always
// verifies the evidence itself.
type receipts struct {
	Conditions attest.Digest                   `json:"conditions"` // see [source.conditions]
	Evidence   map[attest.Digest]attest.Digest `json:"evidence"`   // the SHA-256 of each file's evidence
}

// conditions returns a digest of the inputs of [source.verifyPackageEvidence] other than
// the evidence. The digest also covers policyKeys, the keys that verification learns from
// the policies in the evidence. So a machine that loses these keys verifies the evidence
// again, and relearns them.
func (x *source) conditions() (attest.Digest, error) {
	r := x.owner
	trust, err := r.trust.Encode()
	if err != nil {
		return attest.Digest{}, err
	}
	var program string // identifies the executable, because another version may be stricter
	if info, err := os.Stat(r.machine.Program); err == nil {
		program = fmt.Sprint(info.Size(), info.ModTime().UnixNano())
	}
	keys := slices.Sorted(maps.Keys(r.policyKeys))
	all, err := json.Marshal([]any{program, trust, r.Settings, x.rules.Also, keys})
	return attest.SHA256(all), err
}

func (x *source) receiptsPath() string { return x.owner.path(filepath.Join(receiptsDir, x.ID)) }

// readReceipts returns the stored receipts. It returns nil if they are unreadable, or were
// made under other conditions.
func (x *source) readReceipts() map[attest.Digest]attest.Digest {
	var stored receipts
	if err := readJSON(x.receiptsPath(), &stored); err != nil {
		return nil
	}
	conditions, err := x.conditions()
	if err != nil || conditions != stored.Conditions {
		return nil
	}
	return stored.Evidence
}

// storeReceipts stores verified as the receipts of x. It does not sync the file to disk,
// because damaged receipts only cost time.
func (x *source) storeReceipts(verified map[attest.Digest]attest.Digest) error {
	conditions, err := x.conditions()
	if err != nil {
		return err
	}
	data, err := json.Marshal(receipts{conditions, verified})
	if err != nil {
		return err
	}
	if err := durable.InstallDirectory(x.owner.path(receiptsDir), 0o755); err != nil {
		return err
	}
	return os.WriteFile(x.receiptsPath(), data, 0o600)
}
