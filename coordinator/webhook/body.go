package webhook

import (
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// Values of the JSON member "schema", one for each kind of notice. A notice is the message
// that is posted to a webhook receiver.
const (
	releaseSchema  = "reprosign.notice.v1"
	approvedSchema = "reprosign.approved-notice.v1"
	dissentSchema  = "reprosign.dissent-notice.v1"
)

// releaseBody is the JSON body of a notice about a release.
type releaseBody struct {
	Schema       string        `json:"schema"`
	Release      attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	State        bus.State     `json:"state"`
	Reason       string        `json:"reason,omitzero"`
	Diagnosis    bus.Diagnosis `json:"diagnosis,omitzero"`
	At           attest.Time   `json:"at"`
	Insecure     bool          `json:"insecure,omitzero"`
	Link         string        `json:"link,omitzero"`
}

// approvedBody is the JSON body of a notice about a file or tag that people have approved
// for signing without a rebuild. It has no member "state", so that a receiver that ignores
// the schema does not mistake it for a signed release.
type approvedBody struct {
	Schema   string              `json:"schema"`
	Approval attest.Digest       `json:"approval"`
	Suite    string              `json:"suite"`
	Kind     attest.ApprovedKind `json:"kind"`
	Name     string              `json:"name"`
	Source   string              `json:"source,omitzero"`
	SHA256   attest.Digest       `json:"sha256"`
	Result   bus.State           `json:"result"`
	Reason   string              `json:"reason,omitzero"`
	At       attest.Time         `json:"at"`
	Insecure bool                `json:"insecure,omitzero"`
	Link     string              `json:"link,omitzero"`
}

// dissentBody is the JSON body of a notice about dissent: a vote for other files than the
// agreed ones that did not stop the release. It has no member "state", so that a receiver
// that ignores the schema does not mistake it for a change of the release's state.
type dissentBody struct {
	Schema       string        `json:"schema"`
	Release      attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Rebuilder    string        `json:"rebuilder"`
	Operator     string        `json:"operator"`
	At           attest.Time   `json:"at"`
	Insecure     bool          `json:"insecure,omitzero"`
	Link         string        `json:"link,omitzero"`
}

// bodyOf returns the id of the release or the approval, and the body of the notice.
func (s *sender) bodyOf(n coordinator.Notice) (about attest.Digest, body any) {
	if a := n.Approved; a != nil {
		return a.Approval, approvedBody{
			Schema: approvedSchema, Approval: a.Approval, Suite: n.Suite, Kind: a.Kind, Name: a.Name, Source: n.Source, SHA256: a.SHA256,
			Result: n.State, Reason: n.Reason, At: n.At, Insecure: n.Insecure, Link: s.link("approvals", a.Approval),
		}
	}
	if d := n.Dissent; d != nil {
		return n.Release, dissentBody{
			Schema: dissentSchema, Release: n.Release, Suite: n.Suite, Source: n.Source, Version: n.Version, Architecture: n.Architecture,
			Rebuilder: d.Rebuilder, Operator: d.Operator, At: n.At, Insecure: n.Insecure, Link: s.link("releases", n.Release),
		}
	}
	return n.Release, releaseBody{
		Schema: releaseSchema, Release: n.Release, Suite: n.Suite, Source: n.Source, Version: n.Version, Architecture: n.Architecture,
		State: n.State, Reason: n.Reason, Diagnosis: n.Diagnosis, At: n.At, Insecure: n.Insecure, Link: s.link("releases", n.Release),
	}
}

// link returns the URL of the dashboard's page section/id, or "" if no dashboard is
// configured.
func (s *sender) link(section string, id attest.Digest) string {
	if s.public == nil {
		return ""
	}
	return s.public.JoinPath(section, id.String()).String()
}

// subjectOf returns a log attribute for the release or approval that n is about.
func subjectOf(n coordinator.Notice) slog.Attr {
	if n.Approved != nil {
		return slog.Any("approval", n.Approved.Approval)
	}
	return slog.Any("release", n.Release)
}
