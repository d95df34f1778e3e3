package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/outsidetag"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// maxAttempts bounds the other attempts that a page lists.
const maxAttempts = 20

// Summary is a release as the list shows it. A release is one attempt at a publisher's
// request; if it expires, the coordinator may open another.
type Summary struct {
	Release attest.Digest `json:"release"`
	Request attest.Digest `json:"request"`
	Attempt int           `json:"attempt"`
	// the number of attempts at the request so far
	Attempts int `json:"attempts"`
	// the release of the newest attempt
	Newest       attest.Digest `json:"newest"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Publisher    string        `json:"publisher"`
	State        bus.State     `json:"state"`
	// neither another state nor another attempt will come
	Final    bool              `json:"final"`
	Reason   string            `json:"reason"` // why it is in this state, as the coordinator says
	Code     policy.ReasonCode `json:"-"`
	Policy   PolicyOf          `json:"policy"`
	Opened   attest.Time       `json:"opened"`
	Deadline attest.Time       `json:"deadline"`
	Decided  attest.Time       `json:"decided,omitzero"`
	Logged   attest.Time       `json:"logged,omitzero"`
	Signed   attest.Time       `json:"signed,omitzero"`
	Ended    attest.Time       `json:"ended,omitzero"`
	Insecure bool              `json:"insecure"`      // its policy is marked as insecure
	Part     string            `json:"part,omitzero"` // "any" or "all" if it builds only the architecture-dependent or -independent packages of a Debian source
	// Tries is the number of releases of the same source, version, suite, architecture and
	// part, whether they are attempts at one request or have different recipes. Try is this
	// release's position among them, from 1.
	Try   int `json:"try,omitzero"`
	Tries int `json:"tries,omitzero"`
	// Comparison says whether two builds agree, once the decision is public.
	Comparison pkgstatus.Comparison `json:"comparison,omitzero"`
	// Votes is set only in lists that were requested with votes=true. It is a pointer so
	// that Summary stays comparable.
	Votes *[]Vote `json:"votes,omitzero"`
}

// PolicyOf is the rule for the decision on a release.
type PolicyOf struct {
	Serial    uint64        `json:"serial"`
	Digest    attest.Digest `json:"digest"`
	Threshold int           `json:"threshold"` // operators that must agree
	Operators int           `json:"operators"` // operators invited
}

// Release holds the contents of the page about a release.
type Release struct {
	Schema string `json:"schema"`
	Summary

	Head      string `json:"head"`      // the state in a few words
	Sentence  string `json:"sentence"`  // the reason, to be shown after Head
	Reason    string `json:"reason"`    // repeats Summary.Reason; programs should read it instead of Sentence
	Disclosed bool   `json:"disclosed"` // the embargo, during which the digests are secret, is over
	// the files were not public during the builds, so no vote can be a copy
	Blind bool `json:"blind"`
	// the request has a claim: the digests of the publisher's own build
	Claimed  bool          `json:"claimed"`
	Insecure bool          `json:"insecure"`
	Level    *policy.Level `json:"level,omitzero"` // what the policy signs and which safeguards it lacks; nil unless Insecure
	// its policy requires too few independent witnesses
	Unwitnessed bool     `json:"unwitnessed"`
	Missing     []string `json:"missing,omitzero"` // rebuilders that have not answered, while the release is open
	Builds      []Build  `json:"builds,omitzero"`  // groups of equal builds, after the embargo
	// the file that the parameter "file" names
	Asked *AskedFile    `json:"askedFile,omitzero"`
	Named string        `json:"namedByPublisher,omitzero"` // a warning if only the request, and not the file, states its name and version
	Git   *evidence.Git `json:"git,omitzero"`
	// why it may be signed: "quorum" once the decision is logged
	Ground     string      `json:"ground,omitzero"`
	Votes      []Vote      `json:"votes"`
	Artifacts  []Artifact  `json:"artifacts,omitzero"`
	Decision   *DecisionOf `json:"decision,omitzero"`
	Anchor     *AnchorOf   `json:"anchor,omitzero"`
	Complaints []Complaint `json:"complaints,omitzero"`
	Evidence   string      `json:"evidence,omitzero"` // URL of the bundle
	Attempted  []Summary   `json:"otherAttempts,omitzero"`
	// AllTries lists the newest releases that Tries counts, at most mostTries, oldest
	// first. It is empty if this release is the only one.
	AllTries []Summary `json:"allTries,omitzero"`
	// AsPublished names the agreed files that equal files which the publisher has already
	// published.
	AsPublished []string `json:"asPublished,omitzero"`
	// Differences is set after the embargo, if a build differs or failed.
	Differences *bus.Differences `json:"differences,omitzero"`
	// Diagnosis says who differs from whom, after the embargo.
	Diagnosis bus.Diagnosis `json:"diagnosis,omitzero"`
	// NextStep is advice for a release that ended unsigned or rests on a stolen key.
	// Commands are between backquotes.
	NextStep string `json:"nextStep,omitzero"`
	// WithdrawnFile describes a withdrawal in force that covers one of the release's files.
	WithdrawnFile string `json:"withdrawnFile,omitzero"`

	Columns      []string `json:"-"` // artifacts in the vote matrix
	More         int      `json:"-"` // artifacts that the matrix leaves out
	EvidenceName string   `json:"-"` // file name of the bundle for downloads
	Stuck        bool     `json:"-"` // it cannot reach its threshold unless somebody acts
	Absent       []string `json:"-"` // rebuilders that it waits for, and that have no agent online
	Absence      string   `json:"-"` // a phrase that names Absent; see [coordinator.Absence]
	Failed       bool     `json:"-"` // it ended because the source failed to build
	FailedBy     string   `json:"-"` // if Failed, a rebuilder whose failed build has a log
	LogEnd       string   `json:"-"` // the last lines of its log

	published attest.Artifacts // the files of a public claim

	Outside *outsidetag.Outside `json:"outsideTag,omitzero"` // set only for a release from Git
}

// Vote is a rebuilder's row in the vote matrix.
type Vote struct {
	Rebuilder string      `json:"rebuilder"`
	Operator  string      `json:"operator"`
	View      policy.View `json:"view"`
	At        attest.Time `json:"at,omitzero"`
	// Statement and Set are the digests of the rebuilder's statement and of its set of
	// files. They are zero during the embargo.
	Statement attest.Digest `json:"statement,omitzero"`
	Set       attest.Digest `json:"set,omitzero"`
	Build     string        `json:"build,omitzero"`     // letter of its group of equal builds
	Cause     attest.Cause  `json:"cause,omitzero"`     // why it could not build, if its agent reported that
	Now       Doing         `json:"now,omitzero"`       // the rebuilder's activity, while its vote is pending
	Artifacts []Cell        `json:"artifacts,omitzero"` // in the order of the columns
}

// DecisionOf says where a decision is in the log.
type DecisionOf struct {
	Digest   attest.Digest `json:"digest"`
	Index    int64         `json:"index"`
	TreeSize int64         `json:"treeSize"` // of the first checkpoint that covers it
	Entry    string        `json:"entry"`    // URL
	Bundle   string        `json:"bundle"`   // URL of the entry bundle
}

// Artifact is an artifact of a decision, with its signatures.
type Artifact struct {
	attest.Artifact

	Signatures []Signature       `json:"signatures"`
	Derived    attest.Derivation `json:"derived,omitzero"` // the kind of value computed from the file, such as an rpm header, that the rebuilders also voted on
}

// Signature is an OpenPGP signature of an artifact.
type Signature struct {
	Certificate string               `json:"certificate"` // fingerprint of its signing key
	Kind        attest.SignatureKind `json:"kind"`
	Release     attest.Digest        `json:"release"` // release whose decision the signature names
	Made        attest.Time          `json:"made"`
	Binary      string               `json:"binary"`  // URL
	Armored     string               `json:"armored"` // URL
}

func summarize(v *coordinator.View) Summary {
	return Summary{
		Release: v.Release, Request: v.Request, Attempt: v.Attempt, Attempts: v.Attempts, Newest: v.Newest,
		Suite: v.Suite, Source: v.Source, Version: v.Version, Architecture: v.Architecture, Publisher: v.Publisher,
		State: v.State, Final: v.Final, Reason: v.Reason, Code: v.Code,
		Policy: PolicyOf{v.PolicySerial, v.Policy, v.Threshold, v.Operators},
		Opened: v.Opened, Deadline: v.Deadline, Decided: v.DecidedAt, Logged: v.LoggedAt, Signed: v.SignedAt, Ended: v.EndedAt,
	}
}

// release loads the page of a release. If the ID in a page's URL is the digest of a
// request, it redirects to the queue or to that request's release.
func (b *Board) release(r *http.Request) (any, error) {
	id, err := digestIn(r, "id")
	if err != nil {
		return nil, err
	}
	v, err := b.reader.View(r.Context(), id)
	if errors.Is(err, coordinator.ErrNotFound) && kindOf(r.URL.Path) == kindPage {
		return b.pageOfRequest(r.Context(), id)
	}
	if err != nil {
		return nil, err
	}
	rules, err := b.policies.byDigest(r.Context(), v.Policy)
	if err != nil {
		return nil, err
	}
	request, err := b.requestOf(r.Context(), v)
	if err != nil {
		return nil, err
	}
	summaries, err := b.summaries(r.Context(), []*coordinator.View{v})
	if err != nil {
		return nil, err
	}
	out := Release{
		Schema: "reprosign.release.v1", Summary: summaries[0], Head: headOf(v), Sentence: sentenceOf(v), Reason: v.Reason, Disclosed: v.Disclosed, Blind: v.Blind, Claimed: v.Claimed,
		WithdrawnFile: v.WithdrawnFile,
		Insecure:      rules.Insecure, Unwitnessed: !rules.Witnessed(), Git: evidence.GitOf(rules, request),
		Diagnosis: v.Diagnosis,
		Level:     ifInsecure(rules, policy.LevelOfSuite(rules, v.Suite, !rules.Witnessed())),
	}
	if hasEarlierSignature(v) {
		out.Blind = false
	}
	out.Outside = outsidetag.Of(request.Recipe)
	// The files of builds and claims, and complaints, are public only after the embargo.
	var sets map[attest.Digest]attest.Artifacts
	if v.Disclosed {
		if sets, err = b.reader.Sets(r.Context(), id); err != nil {
			return nil, err
		}
		if out.published, err = b.reader.Published(r.Context(), id); err != nil {
			return nil, err
		}
		if out.Complaints, err = b.complaintsOf(r.Context(), id); err != nil {
			return nil, err
		}
	}
	out.Votes, out.Columns, out.More = voteMatrix(v, sets, out.published...)
	out.Builds = groupBuilds(out.Votes)
	// For an open release, show what the missing rebuilders are doing.
	if v.State == bus.StateBuilding || v.State == bus.StateHeld {
		out.Missing = pendingRebuilders(out.Votes)
		work, err := b.reader.Work(r.Context())
		if err != nil {
			return nil, err
		}
		addActivity(id, out.Votes, work)
		now := attest.At(time.Now())
		out.Stuck, out.Absent = v.Stuck(work, now)
		out.Absence = absenceOf(out, work, now)
	}
	if out.Asked, err = askedFile(r, v, sets, out.published); err != nil {
		return nil, err
	}
	// After the embargo, explain the builds that differ or failed. addFailure and
	// nextStep use out.Differences.
	if v.Disclosed && slices.ContainsFunc(v.Votes, differsOrFailed) {
		if out.Differences, err = b.differencesOf(r.Context(), v); err != nil {
			return nil, err
		}
		if err := b.addFailure(r.Context(), &out); err != nil {
			return nil, err
		}
	}
	out.NextStep, out.AsPublished = nextStep(v, out.Git != nil, out.Differences), asPublished(v, out.published)
	// For a logged release, link to the decision and to its anchor, the decision's entry in
	// an external transparency log.
	if v.LogIndex >= 0 {
		bundleIndex, width := v.LogIndex>>translog.TileHeight, int(v.LogIndex%translog.TileWidth)+1
		out.Decision = &DecisionOf{
			Digest: v.Decision, Index: v.LogIndex, TreeSize: v.TreeSize, Entry: fmt.Sprintf("/log/%d", v.LogIndex),
			Bundle: "/" + translog.EntriesPath(bundleIndex, width),
		}
		out.Ground = string(attest.GroundQuorum)
		out.Named = namedByPublisher(request, v)
		if out.Anchor, err = b.anchorOf(r.Context(), id); err != nil {
			return nil, err
		}
	}
	for _, a := range v.Artifacts {
		artifact := artifactOf(id, a)
		artifact.Derived = derivedFrom(a.Name, v, sets)
		out.Artifacts = append(out.Artifacts, artifact)
	}
	if v.HasEvidence {
		out.Evidence = fmt.Sprintf("/api/v1/releases/%v/evidence", id)
		out.EvidenceName = evidenceName(v)
	}
	if out.Attempted, err = b.otherAttempts(r.Context(), v); err != nil {
		return nil, err
	}
	if out.Tries > 1 {
		out.AllTries, err = b.triesOf(r.Context(), v)
	}
	return out, err
}

// otherAttempts returns the other releases among the newest maxAttempts releases of v's
// request, newest first.
func (b *Board) otherAttempts(ctx context.Context, v *coordinator.View) ([]Summary, error) {
	if v.Attempts <= 1 {
		return nil, nil
	}
	all, err := b.listed(ctx, coordinator.Filter{Request: v.Request}, maxAttempts)
	return slices.DeleteFunc(all, func(s Summary) bool { return s.Release == v.Release }), err
}

// differsOrFailed reports whether a rebuilder has answered with anything other than the
// agreed files.
func differsOrFailed(v coordinator.VoteView) bool {
	return v.View != policy.ViewAgrees && v.View != policy.ViewPending
}

// asPublished returns the names of the agreed files that equal those of a public claim.
// In such a claim, the publisher names files that it has already published.
func asPublished(v *coordinator.View, claimFiles attest.Artifacts) []string {
	var names []string
	claimed := digests(claimFiles)
	for _, a := range v.Artifacts {
		// The claim is public if the builds were not blind. If it has no list of files,
		// it is about the whole set, and every agreed file counts.
		if v.Claimed && !v.Blind && (len(claimFiles) == 0 || claimed[a.Name] == a.SHA256) {
			names = append(names, a.Name)
		}
	}
	return names
}

// Step is an event of a release.
type Step struct {
	What string
	At   attest.Time
}

// Timeline returns the events of the release in order. It includes the deadline until the
// release is decided or has ended.
func (r Release) Timeline() []Step {
	var steps []Step
	add := func(what string, at attest.Time) {
		if !at.IsZero() {
			steps = append(steps, Step{what, at})
		}
	}
	add("Opened", r.Opened)
	add("Decided", r.Decided)
	add("In the log", r.Logged)
	add("Signed", r.Signed)
	add("Ended", r.Ended)
	if r.Decided.IsZero() && r.Ended.IsZero() {
		add("Deadline", r.Deadline)
	}
	return steps
}

// hasEarlierSignature reports whether a file of v was signed on the decision about another
// release. That decision has made the file's digests public, so v is not shown as blind.
func hasEarlierSignature(v *coordinator.View) bool {
	for _, a := range v.Artifacts {
		for _, s := range a.Signatures {
			if s.Release != v.Release {
				return true
			}
		}
	}
	return false
}

// headOf returns the headline for the state of v. A release is one attempt at a request; if
// it fails and is not final, another attempt follows.
func headOf(v *coordinator.View) string {
	switch v.State {
	case bus.StateSigned:
		return "Signed"
	case bus.StateAgreed:
		return "Agreed"
	case bus.StateLogged:
		return "Decided"
	case bus.StateBuilding:
		return "Waiting"
	case bus.StateHeld:
		return "Held"
	case bus.StateConflict, bus.StateExpired:
		if !v.Final {
			return "This attempt ended"
		}
		return "Not signed"
	case bus.StateWithdrawn:
		return "Withdrawn"
	case bus.StateStolen:
		return "Rests on a stolen key"
	default:
		return string(v.State)
	}
}

// sentenceOf returns the sentence that follows the headline. It is the reason that the
// coordinator gives, without a prefix that would repeat the headline. The dashboard does
// not evaluate the votes again.
func sentenceOf(v *coordinator.View) string {
	return strings.TrimPrefix(v.Reason, "withdrawn: ") + "."
}

// nextStep returns advice for a release that rests on a stolen key, or that was the last
// attempt at its request and ended in a conflict or expired. For other releases it returns
// "". git is true for a release from a Git tag, and found describes how the builds differ;
// it may be nil.
func nextStep(v *coordinator.View, git bool, found *bus.Differences) string {
	if v.State == bus.StateStolen {
		return reason.AfterTheft
	}
	// There is no advice if the release can still change, if it is not the newest
	// attempt, or if it ended neither in a conflict nor by expiry.
	if !v.Final || v.Newest != v.Release || v.State != bus.StateConflict && v.State != bus.StateExpired {
		return ""
	}
	return reason.Ended{Release: v.Release, Reason: v.Reason, Code: v.Code, Diagnosis: v.Diagnosis, Git: git, Differences: found}.NextStep()
}

// These limit the end of a failed build's log that the page of a release shows.
const (
	tailLines = 20
	tailBytes = 4 << 10
)

// addFailure sets r.Failed if the release ended in a conflict because its build failed and
// no rebuilder could build it. If the log of a failed build is available, it then also sets
// r.FailedBy and r.LogEnd.
func (b *Board) addFailure(ctx context.Context, r *Release) error {
	r.Failed = r.State == bus.StateConflict && reason.Ended{Reason: r.Reason, Code: r.Code, Differences: r.Differences}.BuildFailed()
	if !r.Failed {
		return nil
	}
	i := slices.IndexFunc(r.Differences.Builds, func(b bus.BuildOf) bool { return b.Outcome == attest.BuildFailed && b.Log != nil })
	if i < 0 {
		return nil
	}
	r.FailedBy = r.Differences.Builds[i].Rebuilder
	log, err := b.reader.BuildLog(ctx, r.Release, r.FailedBy)
	if errors.Is(err, coordinator.ErrNotFound) { // it was removed just now
		return nil
	}
	r.LogEnd = tail(log)
	return err
}

// tail returns the last lines of a log, without control characters.
func tail(log []byte) string {
	lines := strings.Split(strings.TrimSpace(string(log[max(0, len(log)-tailBytes):])), "\n")
	lines = lines[max(0, len(lines)-tailLines):]
	for i, line := range lines {
		if line != "" {
			lines[i] = attest.CleanReason(strings.ReplaceAll(line, "\t", "    "))
		}
	}
	return strings.Join(lines, "\n")
}

// requestOf reads the publisher's request for the release v from the log. It returns the
// zero value if the published log does not hold the request, because the entry is too new
// or was written by an old version.
func (b *Board) requestOf(ctx context.Context, v *coordinator.View) (attest.Request, error) {
	body, err := b.reader.Body(ctx, v.Request)
	if errors.Is(err, coordinator.ErrNotFound) {
		return attest.Request{}, nil
	}
	if err != nil {
		return attest.Request{}, err
	}
	e, err := attest.ParseEnvelope(body)
	if err != nil {
		return attest.Request{}, err
	}
	return attest.ParseRequest(e.Payload)
}

// gitOf returns the tag and the commit of a release. It returns nil if the release is not
// from Git, or if [Board.requestOf] finds no request.
func (b *Board) gitOf(ctx context.Context, v *coordinator.View) (*evidence.Git, error) {
	request, err := b.requestOf(ctx, v)
	if err != nil || request.Recipe.Backend != attest.GitBackend {
		return nil, err
	}
	rules, err := b.policies.byDigest(ctx, v.Policy)
	if err != nil {
		return nil, err
	}
	return evidence.GitOf(rules, request), nil
}

// namedByPublisher returns a warning if only the publisher vouches for the source name or
// version of a file of the decided release v, as [evidence.NamedByPublisher] defines it. It
// returns "" otherwise, and for the zero request.
func namedByPublisher(request attest.Request, v *coordinator.View) string {
	if request.Recipe.Backend == "" {
		return ""
	}
	artifacts := make(attest.Artifacts, len(v.Artifacts))
	for i, a := range v.Artifacts {
		artifacts[i] = a.Artifact
	}
	// Drop the label "named by the publisher: ", and keep the explanation.
	_, why, _ := strings.Cut(evidence.NamedByPublisher(request.Recipe.Backend, artifacts), ": ")
	return why
}

// mostTries bounds the tries that the page of a release lists. Tries are releases that
// build the same thing: they have the same suite, source, version, architecture and part
// (Debian's "any" or "all" packages).
const mostTries = 100

// summaries converts views into the rows that a list of releases shows.
func (b *Board) summaries(ctx context.Context, views []*coordinator.View) ([]Summary, error) {
	all := make([]Summary, len(views))
	if len(views) == 0 {
		return all, nil
	}
	ids := make([]attest.Digest, len(views))
	for i, v := range views {
		ids[i] = v.Release
	}
	parts, err := b.reader.Parts(ctx, ids)
	if err != nil {
		return nil, err
	}
	tries, err := b.reader.Tries(ctx, ids)
	if err != nil {
		return nil, err
	}
	compared, err := b.reader.Reproductions(ctx, ids)
	if err != nil {
		return nil, err
	}
	for i, v := range views {
		s := summarize(v)
		s.Comparison = compared[v.Release].Comparison
		s.Part = parts[v.Release]
		s.Try = 1 + slices.Index(tries[v.Release], v.Release)
		s.Tries = len(tries[v.Release])
		if s.Insecure, err = b.marks.insecure(ctx, v.Policy); err != nil {
			return nil, err
		}
		all[i] = s
	}
	return all, nil
}

// listed returns the summaries of at most limit releases that match f, newest first.
func (b *Board) listed(ctx context.Context, f coordinator.Filter, limit int) ([]Summary, error) {
	views, err := b.reader.Releases(ctx, f, limit)
	if err != nil {
		return nil, err
	}
	return b.summaries(ctx, views)
}

// triesOf returns the last mostTries tries of the same build as v, oldest first. v itself
// counts as a try. The result is empty if v is the only one.
func (b *Board) triesOf(ctx context.Context, v *coordinator.View) ([]Summary, error) {
	tries, err := b.reader.Tries(ctx, []attest.Digest{v.Release})
	ids := tries[v.Release]
	if err != nil || len(ids) <= 1 {
		return nil, err
	}
	views, err := b.reader.ReleasesOf(ctx, ids[max(0, len(ids)-mostTries):])
	if err != nil {
		return nil, err
	}
	all, err := b.summaries(ctx, views)
	slices.SortFunc(all, func(a, b Summary) int { return a.Try - b.Try })
	return all, err
}

// Complaint is a rebuilder's public proof that the decision on a release left out its
// statement, although the coordinator had signed a receipt for that statement. See
// [attest.Complaint].
type Complaint struct {
	Rebuilder string      `json:"rebuilder"`
	Operator  string      `json:"operator"`
	Sentence  string      `json:"sentence"`
	At        attest.Time `json:"at"` // when the coordinator stored it
	// Index is the complaint's position in the log.
	Index     int64  `json:"index"`
	Entry     string `json:"entry"`     // URL of the log entry
	Complaint string `json:"complaint"` // URL of the signed complaint
	Receipt   string `json:"receipt"`   // URL of the receipt that confirms the statement
	Statement string `json:"statement"` // URL of the statement that the decision omits
}

func (b *Board) complaintsOf(ctx context.Context, release attest.Digest) ([]Complaint, error) {
	all, err := b.reader.Complaints(ctx, release)
	if err != nil {
		return nil, err
	}
	var out []Complaint
	for _, c := range all {
		out = append(out, Complaint{
			Rebuilder: c.Rebuilder, Operator: c.Operator, Sentence: describeComplaint(c), At: c.At, Index: c.LogIndex,
			Entry:     fmt.Sprintf("/log/%d", c.LogIndex),
			Complaint: fmt.Sprintf("/body/%v", c.Complaint), Receipt: fmt.Sprintf("/body/%v", c.Receipt), Statement: fmt.Sprintf("/body/%v", c.Statement),
		})
	}
	return out, nil
}

// describeComplaint says in one sentence what a rebuilder complains about.
func describeComplaint(c coordinator.ComplaintView) string {
	// A rebuilder's statement is a vote, or a report that its build failed.
	what := "report"
	if c.Vote {
		what = "vote"
	}
	return fmt.Sprintf("%s of %s complains that this decision leaves out its %s, although a signed receipt of the coordinator confirms that it is counted.",
		c.Rebuilder, c.Operator, what)
}
