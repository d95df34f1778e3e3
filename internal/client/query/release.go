package query

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/outsidetag"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// Release is the status of a release, as commands print it in JSON. It has artifacts only
// once the signer has decided to sign them. For a request that has no release, the field
// Release equals Request.
type Release struct {
	Schema  string        `json:"schema"`
	Release attest.Digest `json:"release"`
	Request attest.Digest `json:"request"`
	Attempt int           `json:"attempt"`
	// the id of the request's newest attempt
	Newest       attest.Digest       `json:"newest"`
	Suite        string              `json:"suite"`
	Source       string              `json:"source"`
	Version      string              `json:"version"`
	Architecture string              `json:"architecture"`
	Build        string              `json:"build,omitzero"`       // "any" or "all", if one name stands for both builds of a Debian source
	Git          *evidence.Git       `json:"git,omitzero"`         // set by [DescribeFully]
	Outside      *outsidetag.Outside `json:"outside_tag,omitzero"` // build inputs that are not in the Git tag; set with Git
	Policy       Policy              `json:"policy"`
	State        bus.State           `json:"state"`
	// no later state and no further attempt will come
	Final bool `json:"final"`
	// why the logged decision permits signing
	Ground   string `json:"ground,omitzero"`
	Insecure bool   `json:"insecure,omitzero"` // the policy is marked insecure; set by [DescribeFully]
	Reason   string `json:"reason"`
	// whose builds differ
	Diagnosis bus.Diagnosis `json:"diagnosis,omitzero"`
	Opened    attest.Time   `json:"opened"`
	Deadline  attest.Time   `json:"deadline"`
	Votes     []Vote        `json:"votes"`
	Artifacts []Artifact    `json:"artifacts"`
	BuiltOnce []string      `json:"built_once,omitzero"` // artifacts that only one party has built; set by [DescribeFully]
	// nil until the decision is in the log
	Log *Log `json:"log,omitzero"`
	// These are set only by commands that explain an outcome, and only if they are known.
	Cause       string           `json:"cause,omitzero"` // the likely cause in one sentence, if files differ
	Page        string           `json:"page,omitzero"`  // URL on the dashboard
	Differences *bus.Differences `json:"-"`

	Code policy.ReasonCode `json:"-"` // Reason in structured form; may contain control characters
}

// Policy is the policy of a release, under which N of M operators must agree.
type Policy struct {
	Serial uint64        `json:"serial"`
	Digest attest.Digest `json:"digest"`
	N      int           `json:"n"`
	M      int           `json:"m"`
}

// Vote is the status of one rebuilder's vote.
type Vote struct {
	Rebuilder string `json:"rebuilder"`
	Operator  string `json:"operator"`
	// such as pending, agrees or differs
	View string `json:"view"`
	Now  string `json:"-"` // what a pending rebuilder is doing, such as building or offline
}

// Artifact is a decided file.
type Artifact struct {
	Name       string           `json:"name"`
	Kind       string           `json:"kind"`
	Size       int64            `json:"size"`
	SHA256     attest.Digest    `json:"sha256"`
	SHA512     attest.Digest512 `json:"sha512"`
	Signatures []Signature      `json:"signatures"`
	// Qualified is the file's name in votes and in the log, if that differs from Name. A
	// name that can occur in every release is extended there, as in
	// hello@1.2@amd64@SHA256SUMS.
	Qualified string `json:"qualified_name,omitzero"`
}

// Signature names a signature over an artifact.
type Signature struct {
	Fingerprint string `json:"fpr"`
	Kind        string `json:"kind"`
}

// Log is the position of a decision in the log: entry Index in a tree of Size entries.
type Log struct {
	Index int64 `json:"index"`
	Size  int64 `json:"size"`
}

// Describe converts a coordinator's status into a [Release]. Its texts go to terminals and
// pages, so their control characters are replaced here, once for all forms of output. Code
// is copied as it is.
func Describe(r *bus.ReleaseStatus) *Release {
	d := &Release{
		Schema: "reprosign/release/v1", Release: r.Release, Request: r.Request, Attempt: r.Attempt, Newest: r.Newest,
		Suite: words.Plain(r.Suite), Source: words.Plain(r.Source), Version: words.Plain(r.Version), Architecture: words.Plain(r.Architecture),
		Policy: Policy{r.PolicySerial, r.Policy, r.Threshold, r.Operators},
		State:  bus.State(words.Plain(string(r.State))), Final: r.Final, Ground: words.Plain(r.Ground), Reason: words.Plain(r.Reason), Code: r.Code,
		Diagnosis: r.Diagnosis, Opened: r.Opened, Deadline: r.Deadline,
		Votes: []Vote{}, Artifacts: []Artifact{},
	}
	cleanDiagnosis(&d.Diagnosis)
	for _, v := range r.Votes {
		d.Votes = append(d.Votes, Vote{words.Plain(v.Rebuilder), words.Plain(v.Operator), words.Plain(v.View), words.Plain(v.Now)})
	}
	for _, a := range r.Artifacts {
		doc := Artifact{Name: words.Plain(artifactname.Short(a.Name)), Kind: words.Plain(a.Kind), Size: a.Size, SHA256: a.SHA256, SHA512: a.SHA512, Signatures: []Signature{}}
		if artifactname.IsQualified(a.Name) {
			doc.Qualified = words.Plain(a.Name)
		}
		for _, s := range a.Signatures {
			doc.Signatures = append(doc.Signatures, Signature{words.Plain(s.Certificate), words.Plain(s.Kind)})
		}
		d.Artifacts = append(d.Artifacts, doc)
	}
	if r.LogIndex != nil {
		d.Log = &Log{*r.LogIndex, r.TreeSize}
	}
	return d
}

// Title names the release for people.
func (d *Release) Title() string {
	title := d.Source + " " + d.Version + " " + d.Architecture
	if d.Build != "" {
		title += ", build " + d.Build
	}
	return title + " (" + d.Suite + ")"
}

// Advice returns the next step that a user can take in the release's current state.
func (d *Release) Advice() string {
	switch {
	case d.State == bus.StateSigned:
		return fmt.Sprintf("reprosign wait %v --timeout=0 verifies the evidence here", d.Release)
	// The release depends on a key that has been declared stolen.
	case d.State == bus.StateStolen:
		return reason.AfterTheft
	case d.Newest != d.Release:
		return fmt.Sprintf("there is a newer attempt: reprosign status %v", d.Newest)
	case d.State == bus.StateQueued && d.Code.Kind == policy.ReasonPaused:
		return "an admin resumes the queue with reprosign restore --resume on the coordinator; until then, --urgent does not open it"
	case d.State == bus.StateQueued:
		return fmt.Sprintf("reprosign wait %v returns when it is signed; its publisher can move it to the front with reprosign retry %[1]v --urgent", d.Release)
	// The request has expired in the queue, before a release was opened.
	case d.Release == d.Request && d.State == bus.StateExpired:
		return "submit it again when the policy allows it"
	// More operators disagree than the policy allows.
	case d.State == bus.StateHeld:
		return fmt.Sprintf("operators disagree more than the policy allows; their results stay secret until the release has ended, so that no rebuilder can copy a result; "+
			"to end it now, run `reprosign withdraw %v --only-release --reason dissent --as publisher`; then `reprosign explain %[1]v` shows which operators differ", d.Release)
	case d.isWithdrawnWithDifferences():
		return reason.Ended{Release: d.Release, Reason: d.Reason, Withdrawn: true, Diagnosis: d.Diagnosis, Git: d.Git != nil, Differences: d.Differences}.NextStep()
	case d.State == bus.StateWithdrawn:
		return "a withdrawn release cannot be retried; submit another version, or use submit --again if the admins have lifted the withdrawal or it covers no files"
	case d.Final:
		return reason.Ended{Release: d.Release, Reason: d.Reason, Code: d.Code, Diagnosis: d.Diagnosis, Git: d.Git != nil, Differences: d.Differences}.NextStep()
	case d.State == bus.StateExpired:
		return fmt.Sprintf("another attempt follows; reprosign wait %v waits for it", d.Release)
	case d.LacksDownload():
		return fmt.Sprintf("the rebuilders try the download again; to use another URL instead, run `%s`, and submit the release with that URL", reason.WithdrawReplaced(d.Release))
	}
	return fmt.Sprintf("reprosign wait %v returns when it is signed", d.Release)
}

// isWithdrawnWithDifferences reports whether the release was withdrawn without a decision
// in the log, and its builds differ.
func (d *Release) isWithdrawnWithDifferences() bool {
	return d.State == bus.StateWithdrawn && d.Log == nil && d.Diagnosis.Kind != ""
}

// LacksDownload reports whether the release is in the state building, and its reason says
// that a rebuilder could not download an input.
func (d *Release) LacksDownload() bool {
	return d.State == bus.StateBuilding && d.Code.Download != ""
}

// EndedUnsigned reports whether the release is final, and has no signatures that can be
// relied on. It is false for an expired release that another attempt follows.
func (d *Release) EndedUnsigned() bool { return d.Final && d.State != bus.StateSigned }

// ContradictsClaim reports whether the release has ended unsigned because builds differ:
// from each other, from the publisher's claim (the digests of its own build), or from the
// published files.
func (d *Release) ContradictsClaim() bool {
	return d.EndedUnsigned() && (d.Code.Differ || d.Code.Kind == policy.ReasonClaimDiffers || d.Code.Kind == policy.ReasonPublishedDiffers)
}

// NotSigned returns the error for a release that has ended without signatures. It is never nil.
// The caller's hints follow the release's own.
func (d *Release) NotSigned(hints ...string) error {
	err := failure.New(failure.Refused, &NotSignedError{d})
	for _, hint := range slices.Backward(append(d.hints(), hints...)) { // the advice that is added last is printed first
		err = failure.Advise(err, "%s", hint)
	}
	return err
}

// hints returns the lines that explain why the release was not signed, where to find
// details, and what to do next.
func (d *Release) hints() []string {
	// A stolen key or a withdrawal explains the outcome by itself. The exception is an
	// undecided release that was withdrawn with differing builds: it gets the details below.
	if d.State == bus.StateStolen || d.State == bus.StateWithdrawn && !d.isWithdrawnWithDifferences() {
		return []string{d.Advice()}
	}
	var hints []string
	if d.Diagnosis.Text != "" {
		hints = append(hints, "who differs: "+d.Diagnosis.Text)
	}
	switch {
	case d.Cause != "":
		hints = append(hints, reason.CauseLabel(d.Cause)+": "+d.Cause)
	case d.Code.Kind == policy.ReasonClaimDiffers: // the publisher compares these files, not the rebuilders
	case d.Differences != nil && d.Differences.NotCompared != "":
		hints = append(hints, d.Differences.NotCompared)
	}
	details := cmp.Or(d.Page, "reprosign explain "+d.Release.String())
	return append(hints, "details: "+details, d.Advice())
}

// NotSignedError is the cause in [Release.NotSigned], without exit status and advice.
type NotSignedError struct{ Release *Release }

// Error implements error.
func (e *NotSignedError) Error() string {
	if e.Release.State == bus.StateStolen {
		return e.Release.Title() + " depends on a stolen key: " + e.Release.Reason
	}
	state := string(e.Release.State) + ": "                            // a withdrawal's Reason already has this prefix
	if e.Release.State == bus.StateWithdrawn && e.Release.Log != nil { // it was decided, and may have been signed
		return e.Release.Title() + " must not be used: " + state + strings.TrimPrefix(e.Release.Reason, state)
	}
	return e.Release.Title() + " will not be signed: " + state + strings.TrimPrefix(e.Release.Reason, state)
}

// DescribeFully is like [Describe], but makes further requests to set Insecure, BuiltOnce,
// Git and Outside. Like the other fields, they are not verified.
func DescribeFully(ctx context.Context, conn *bus.Conn, status *bus.ReleaseStatus) (*Release, error) {
	d := Describe(status)
	rules, err := policyOf(ctx, conn, status)
	if err != nil {
		return nil, err
	}
	d.Insecure = rules != nil && rules.Insecure
	reply, err := conn.Status(ctx, bus.StatusRequest{Release: status.Release, Task: true})
	switch {
	case err != nil:
		return nil, err
	case reply.Task == nil || reply.Task.Request == nil:
		return d, nil
	}
	request, err := attest.ParseRequest(reply.Task.Request.Payload)
	if err != nil {
		return nil, err
	}
	if request.Recipe.Backend == attest.GitBackend {
		d.Git = evidence.GitOf(rules, request)
		d.Outside = outsidetag.Of(request.Recipe)
	}
	d.findBuiltOnce(ctx, conn, request)
	return d, nil
}

// policyOf returns the policy of a release, or nil if this program cannot read it.
func policyOf(ctx context.Context, conn *bus.Conn, status *bus.ReleaseStatus) (*policy.Policy, error) {
	reply, err := conn.Policies(ctx, bus.PolicyRequest{After: status.PolicySerial - 1})
	for _, e := range reply.Policies {
		if e.Digest() != status.Policy {
			continue
		}
		if p, err := policy.Parse(e.Payload); err == nil {
			return &p, nil
		}
	}
	return nil, err
}
