package bus

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// Found is the result of a search for releases. A dashboard's JSON has the same members.
type Found struct {
	Matches []Match `json:"matches,omitzero"` // queued requests first, then releases, then requests that ended without a release
	More    bool    `json:"more,omitzero"`    // there may be matches that are not listed
	// Notes say which parts of a searched package URL (purl) excluded releases, or could
	// not be checked.
	Notes []string `json:"notes,omitzero"`
}

// Matched is the part of a release that a search has matched.
type Matched string

// Values of [Matched].
const (
	MatchedRelease Matched = "release" // its id
	MatchedRequest Matched = "request" // the digest of its request
	MatchedFile    Matched = "file"    // the SHA-256 of a file that the signer decided to sign
	MatchedOther   Matched = "other"   // the SHA-256 of a built or published file that was not agreed on
	MatchedSource  Matched = "source"  // the name of its source
	MatchedPackage Matched = "package" // the name of one of its packages
)

// Match is a release that a search has found, or a request that has no release.
type Match struct {
	By     Matched       `json:"by"`
	Digest attest.Digest `json:"digest,omitzero"` // the digest that matched
	File   string        `json:"file,omitzero"`   // the name of the file or package that matched

	Release      attest.Digest `json:"release"`
	Request      attest.Digest `json:"request"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Part         string        `json:"part,omitzero"` // "any" or "all" if it builds only the architecture-specific or the architecture-independent packages of a Debian source
	State        State         `json:"state"`
	Opened       attest.Time   `json:"opened"`
	Insecure     bool          `json:"insecure,omitzero"` // its policy is marked as insecure
	Doubtful     bool          `json:"doubtful,omitzero"` // a part of the package URL could not be checked
}

// SearchAPI is the part of a [StatusAPI] that serves [Conn.Search].
type SearchAPI interface {
	Search(ctx context.Context, text string) (Found, *Error)
}

func dispatchSearch(ctx context.Context, api SearchAPI, text string) (*Found, *Error) {
	found, err := api.Search(ctx, text)
	if err != nil {
		return nil, err
	}
	return &found, nil
}

// Search finds releases by the start of a digest, by NAME=VERSION or by a package URL.
func (c *Conn) Search(ctx context.Context, text string) (Found, error) {
	r, err := c.statusOnce(ctx, StatusRequest{Search: text})
	return required(r.Found, err, KindInternal, "the coordinator's answer has no result of the search")
}
