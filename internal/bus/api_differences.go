package bus

import (
	"context"
	"fmt"
	"net/url"

	"github.com/reprosign/reprosign/attest"
)

// Differences describes where the builds of a release differ, and the known causes. It is
// available only after the release's embargo, the time during which its digests are secret.
type Differences struct {
	Builds []BuildOf `json:"builds"` // one for each rebuilder, sorted by its name
	// Files are the artifacts that differ. Alike is the number of artifacts that do not.
	Files []DifferingFile `json:"files"`
	Alike int             `json:"alike"`
	// NotCompared explains why differing files have no comparison, or none yet, and what
	// the user can do.
	NotCompared string `json:"notCompared,omitzero"`
	// Environment compares the build machines, as the signed statements describe them. Rows
	// that differ come first.
	Environment []EnvironmentRow `json:"environment"`

	// Cause summarizes the differences, such as "Only the build id differs." It is empty
	// while no cause is known. Advice is the remedy, if one is known. It is in lower case,
	// has commands between backquotes, and has no final period.
	Cause  string `json:"cause,omitzero"`
	Advice string `json:"advice,omitzero"`
	// CauseCode is the builddiff.CauseKind of Cause, or [CodeOther] for an unknown kind. It is
	// empty unless Cause comes from a comparison. Commands and the dashboard print this
	// struct as JSON without the code, so the code travels in the [StatusReply] instead.
	CauseCode Code `json:"-"`
	// RetryUseless is true if the same request would probably end in the same way again.
	RetryUseless bool `json:"retryUseless,omitzero"`
	// Pending is true while a comparison is expected soon.
	Pending bool `json:"pending,omitzero"`
	// Packages refers to the list of the build environment's packages, if the coordinators
	// have it. Each line of the list has name, version, architecture and archive. A
	// snapshot follows the archive after an @.
	Packages *LogOf `json:"packages,omitzero"`
}

// Differences returns why the builds of a release differ. It returns nil during the
// embargo.
func (c *Conn) Differences(ctx context.Context, release attest.Digest) (*Differences, error) {
	reply, err := c.Status(ctx, StatusRequest{Release: release, Differences: true, Details: true})
	if reply.Differences != nil {
		reply.Differences.CauseCode = reply.CauseCode
	}
	return reply.Differences, err
}

// BuildOf summarizes one rebuilder's signed statement about its build.
type BuildOf struct {
	Rebuilder string         `json:"rebuilder"`
	Operator  string         `json:"operator"`
	View      string         `json:"view"` // how the statement counts, such as agreeing or differing; as in [VoteStatus]
	Outcome   attest.Outcome `json:"outcome"`
	Statement attest.Digest  `json:"statement"`
	Log       *LogOf         `json:"log,omitzero"` // if the coordinators have it
	// BuildInfo is the build's .buildinfo or .BUILDINFO, if the coordinators have it. No
	// signed statement covers it, so it cannot be verified.
	BuildInfo *LogOf `json:"buildInfo,omitzero"`
}

// LogOf refers to a text that the coordinators store, such as the end of a build log.
type LogOf struct {
	SHA256 attest.Digest `json:"sha256"`
	Size   int64         `json:"size"`
	URL    string        `json:"url,omitzero"` // on the dashboard
}

// DifferingFile is an artifact that some builds lack, or whose content differs between
// builds or from the file that the publisher has already published.
type DifferingFile struct {
	Name     string        `json:"name"`
	Versions []FileVersion `json:"versions"`
	// Absent lists the rebuilders whose builds gave files, but none of this name.
	Absent      []string       `json:"absent,omitzero"`
	Comparisons []ComparisonOf `json:"comparisons,omitzero"`
}

// FileVersion is a version of an artifact. The first one, A, is the agreed one or, if
// there is none, the one that most rebuilders built.
type FileVersion struct {
	Letter     string        `json:"letter"` // A, B, C …
	SHA256     attest.Digest `json:"sha256"`
	Size       int64         `json:"size"`
	Rebuilders []string      `json:"rebuilders"`
	Published  bool          `json:"published,omitzero"` // the publisher has published it; possibly no rebuilder built it
	// Stored is true if anybody can download this version. That requires that the
	// publisher's own build of the release is public.
	Stored bool   `json:"stored,omitzero"`
	URL    string `json:"url,omitzero"` // on the dashboard
}

// ComparisonOf describes the output of diffoscope for two versions of a file. It is a
// diagnostic aid from a single rebuilder, not evidence.
type ComparisonOf struct {
	Number  int    `json:"number"`
	First   string `json:"first"`            // the letter of a version
	Second  string `json:"second"`           // the letter of a version
	Outcome string `json:"outcome,omitzero"` // empty until it is made
	MadeBy  string `json:"madeBy,omitzero"`  // the rebuilder
	Head    string `json:"head,omitzero"`    // the first lines of the output
	Size    int64  `json:"size,omitzero"`    // of the whole text
	URL     string `json:"url,omitzero"`     // of the whole text, on the dashboard
	Cause   string `json:"cause,omitzero"`   // one sentence about what the text shows
}

// EnvironmentRow is one property of the build machines.
type EnvironmentRow struct {
	Name    string   `json:"name"`
	Differs bool     `json:"differs"`
	Values  []string `json:"values"` // in the order of the builds; "" if a statement lacks the property
}

// Link sets the URL fields of the texts and downloadable files in d to their paths on a
// dashboard (docs/reference/http.md).
func (d *Differences) Link(release attest.Digest) {
	at := "/releases/" + release.String()
	if d.Packages != nil {
		d.Packages.URL = at + "/environment"
	}
	for _, b := range d.Builds {
		if b.Log != nil {
			b.Log.URL = at + "/logs/" + url.PathEscape(b.Rebuilder)
		}
		if b.BuildInfo != nil {
			b.BuildInfo.URL = at + "/files/" + b.BuildInfo.SHA256.String()
		}
	}
	for _, f := range d.Files {
		for i := range f.Versions {
			if v := &f.Versions[i]; v.Stored {
				v.URL = at + "/files/" + v.SHA256.String()
			}
		}
		for i := range f.Comparisons {
			if c := &f.Comparisons[i]; c.Size > 0 {
				c.URL = fmt.Sprintf("%s/comparisons/%d", at, c.Number)
			}
		}
	}
}
