package coordinator

import "github.com/reprosign/reprosign/attest"

// IndexView is the public information about a repository index whose decision is in the
// published log.
//
// Of the Packages that it lists, a package is Covered if the log has a decision to sign its
// file and the index describes the file as that decision does. Otherwise it is Exempt if
// the admins have temporarily permitted listing it.
type IndexView struct {
	Request   attest.Digest    `json:"request"`
	Suite     string           `json:"suite"`
	Index     string           `json:"index"`
	Publisher string           `json:"publisher"`
	SHA256    attest.Digest    `json:"sha256"` // of the Release file or the database
	State     string           `json:"state"`
	Reason    string           `json:"reason"`
	Rule      attest.IndexRule `json:"rule"`
	Packages  int              `json:"packages"`
	Covered   int              `json:"covered"`
	Exempt    int              `json:"exempt"`
	Kept      int              `json:"kept"` // neither covered nor exempt, and kept from the last signed index
	LogIndex  int64            `json:"logIndex"`
	Decided   attest.Time      `json:"decided"`
	Signed    attest.Time      `json:"signed,omitzero"`
	Policy    attest.Digest    `json:"policy,omitzero"` // in force when it was decided
	Insecure  bool             `json:"insecure"`        // Policy is marked as insecure; set by the dashboard
	// Uncompared counts the covered packages whose relations (Depends and similar fields)
	// could not be compared with the index, because no rebuilder voted on them. It is set
	// only if the index compares relations.
	Uncompared int `json:"uncompared,omitzero"`
}

// Uncovered returns the number of listed packages that are neither covered nor exempt.
func (v IndexView) Uncovered() int { return v.Packages - v.Covered - v.Exempt }

// Exemption is a file that the admins permit indexes to list until the time Until, even if
// it was not rebuilt.
type Exemption struct {
	SHA256   attest.Digest `json:"sha256"`
	Reason   string        `json:"reason"`
	Until    attest.Time   `json:"until"`
	LogIndex int64         `json:"logIndex"`
}

// FileWithdrawal is an admin's withdrawal that names a file, not a release.
type FileWithdrawal struct {
	SHA256   attest.Digest `json:"sha256"`
	By       string        `json:"by"`
	Reason   string        `json:"reason"`
	LogIndex int64         `json:"logIndex"`
}
