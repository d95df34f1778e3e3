package evidencelayout

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// MaxNotices bounds a file of [Notices], in bytes.
const MaxNotices = 16 << 20

const noticesMediaType = "application/vnd.reprosign.notices.v1+json"

// Notices are statements by admins and publishers that a repository serves to its clients,
// because the files' evidence cannot show them. A withdrawal stops files, a lift cancels a
// withdrawal, and an exemption permits files that were not rebuilt. They are unverified;
// [Known.Learn] verifies them.
type Notices struct {
	Approvals   []*attest.Envelope // exemptions, and lifts of withdrawals
	Withdrawals []Withdrawal
}

// Withdrawal is a signed withdrawal together with what a client needs to find the files
// that it covers. The withdrawal of a release names no files. So it comes with the
// release's opening, which identifies the request, and with the decisions about that
// request, which list the files.
type Withdrawal struct {
	Decisions []*attest.Envelope `json:"decisions,omitempty"`
	Opening   *attest.Envelope   `json:"opening,omitzero"`
	Statement *attest.Envelope   `json:"statement"`
}

type noticesFile struct {
	Approvals   []*attest.Envelope `json:"approvals,omitempty"`
	MediaType   string             `json:"mediaType"`
	Withdrawals []Withdrawal       `json:"withdrawals,omitempty"`
}

// ParseNotices parses the output of [Notices.Encode]. Its errors wrap
// [attest.ErrMalformed].
func ParseNotices(data []byte) (Notices, error) {
	var f noticesFile
	if err := attest.UnmarshalStrict(data, MaxNotices, &f); err != nil {
		return Notices{}, fmt.Errorf("parsing notices: %w", err)
	}
	if f.MediaType != noticesMediaType {
		return Notices{}, fmt.Errorf("parsing notices: %w: media type %.80q", attest.ErrMalformed, f.MediaType)
	}
	incomplete := func(w Withdrawal) bool { return w.Statement == nil || slices.Contains(w.Decisions, nil) }
	if slices.Contains(f.Approvals, nil) || slices.ContainsFunc(f.Withdrawals, incomplete) {
		return Notices{}, fmt.Errorf("parsing notices: %w: an envelope is missing", attest.ErrMalformed)
	}
	return Notices{f.Approvals, f.Withdrawals}, nil
}

// Encode returns the file, in canonical JSON. It fails above [MaxNotices].
func (n Notices) Encode() ([]byte, error) {
	data, err := attest.MarshalCanonical(noticesFile{n.Approvals, noticesMediaType, n.Withdrawals})
	if err != nil {
		return nil, fmt.Errorf("encoding notices: %w", err)
	}
	if len(data) > MaxNotices {
		return nil, fmt.Errorf("withdrawals and exemptions have %d bytes, and clients read at most %d", len(data), MaxNotices)
	}
	return data, nil
}
