package dashboard

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/service/health"
)

const (
	// mostNotices limits several of the lists from which the home page's notices are made.
	mostNotices = 5
	// noticeWindow is how long the home page warns of a complaint, of dissent, or of a
	// release that ended unsigned.
	noticeWindow = 7 * 24 * time.Hour
)

// Notice is a warning on a page about something that needs attention.
type Notice struct {
	// What is a short heading, such as "Stuck".
	What string `json:"what"`
	Text string `json:"text"`
	Link string `json:"link"` // URL with the details
	// Advice says what the operators have to do. Commands are in backquotes.
	Advice string `json:"advice,omitzero"`
}

// concerns holds the data that the home page's notices need besides the [overview]. It is
// cached as long as the overview.
type concerns struct {
	stuck      coordinator.Stuck
	due        []coordinator.Listed // the open releases with the nearest deadlines
	complaints []coordinator.ComplaintView
	witnesses  []WitnessRecord
	dissent    lateDissent
}

func (b *Board) concerns(ctx context.Context) (*concerns, error) {
	return b.concernsCache.get(ctx, func(ctx context.Context) (*concerns, error) {
		newest, err := b.policies.newest(ctx)
		if err != nil {
			return nil, err
		}
		work, err := b.reader.Work(ctx)
		if err != nil {
			return nil, err
		}
		c, now := &concerns{}, attest.At(time.Now())
		if c.stuck, err = coordinator.FindStuck(ctx, b.reader, newest, work, now); err != nil {
			return nil, err
		}
		if c.due, err = b.reader.NextDeadlines(ctx, mostNotices); err != nil {
			return nil, err
		}
		if c.complaints, err = b.reader.NewestComplaints(ctx, mostNotices); err != nil {
			return nil, err
		}
		if c.dissent.newest, c.dissent.count, err = b.reader.LateDissent(ctx, noticeWindow, mostNotices); err != nil {
			return nil, err
		}
		c.witnesses, err = b.witnessRecords(ctx, newest.Witnesses)
		return c, err
	})
}

// unsignedNotices returns notices for packages whose newest version was opened recently,
// and has builds that differ or failed; at most mostNotices for each of the two results. It
// leaves out releases that a health finding about a suspected machine already names.
func (b *Board) unsignedNotices(ctx context.Context, findings []health.Finding, now attest.Time) ([]Notice, error) {
	var suspected []attest.Digest
	for _, f := range findings {
		suspected = append(suspected, f.SuspectReleases()...)
	}
	var recent []coordinator.Standing
	var sources []string
	for _, result := range []coordinator.Result{coordinator.ResultDiffers, coordinator.ResultFailed} {
		found, err := b.reader.Standings(ctx, coordinator.Filter{Result: result}, mostNotices)
		if err != nil {
			return nil, err
		}
		for _, s := range found {
			if s.Opened.Add(noticeWindow) > now && !slices.Contains(suspected, s.Release) {
				recent = append(recent, s)
				sources = append(sources, s.Source)
			}
		}
	}
	if len(recent) == 0 {
		return nil, nil
	}
	published, err := b.reader.PublishedVersions(ctx, pkgstatus.PublishedFilter{Sources: sources}, maxLimit)
	if err != nil {
		return nil, err
	}
	var notices []Notice
	for _, s := range recent {
		view, err := b.reader.View(ctx, s.Release)
		if err != nil {
			return nil, err
		}
		notices = append(notices, unsignedNotice(s, reason.Short(view.Reason, view.Code), view.Diagnosis.Text, published))
	}
	return notices, nil
}

// unsignedNotice returns the notice that says why the release of s was not signed. cause
// is the short reason for a failed build, and diagnosis says who differs from whom; it
// may be empty. published has the published version of each package, the one that users
// get.
//
// The heading is "Refused" if published names the release as refused: it ended unsigned,
// and its version is later than the published one. The notice then also names the
// published version, if there is one. Otherwise the heading tells how the builds ended.
func unsignedNotice(s coordinator.Standing, cause, diagnosis string, published []pkgstatus.PublishedVersion) Notice {
	// Find the package's entry, which names the release either as published or as
	// refused. If neither, entry stays zero.
	var entry pkgstatus.PublishedVersion
	for _, v := range published {
		if v.Release == s.Release || v.Refused.Release == s.Release {
			entry = v
		}
	}
	isRefused := entry.Refused.Release == s.Release
	rating := entry.Rating
	if isRefused {
		rating = entry.Refused.Rating
	}
	what, why := "Not reproduced", "has builds that differ"
	switch {
	case s.Result == coordinator.ResultFailed:
		what, why = "Rebuild failed", "has no accepted build: "+cause
	case rating == pkgstatus.RatedPublisherDiffers:
		what, why = "Publisher's build differs", "was rebuilt, but the publisher built different files"
	}
	title := fmt.Sprintf("%s %s (%s) in %s", s.Source, s.Version, s.Architecture, s.Suite)
	n := Notice{What: what, Text: title + " " + why + ".", Link: "/releases/" + s.Release.String()}
	if !isRefused {
		return n
	}
	n.What = "Refused"
	if diagnosis == "" {
		n.Text += " It was not signed."
	} else {
		n.Text = title + " was not signed. " + diagnosis
	}
	if entry.Version != "" {
		n.Text += " The published version is " + entry.Version + "."
	}
	return n
}

// attentionNotices returns the home page's notices, apart from those of unsignedNotices.
// The health findings come first.
func attentionNotices(o *overview, c *concerns, findings []health.Finding, now attest.Time) []Notice {
	notices := []Notice{}
	add := func(what, link, format string, args ...any) {
		notices = append(notices, Notice{What: what, Text: fmt.Sprintf(format, args...), Link: link})
	}
	for _, f := range health.Merge(health.OfPolicy(o.policy, now.Time()), findings) {
		if f.ForDashboard() {
			notices = append(notices, noticeOf(f, o.policy.Serial))
		}
	}
	notices = append(notices, c.dissent.notices(o.policy)...)
	notices = append(notices, stuckNotices(c.stuck)...)
	for _, complaint := range c.complaints {
		if complaint.At.Add(noticeWindow) > now {
			about := "a release"
			if i := slices.IndexFunc(o.releases, func(r coordinator.Listed) bool { return r.Release == complaint.Release }); i >= 0 {
				about = o.releases[i].Source + " " + o.releases[i].Version
			}
			add("Complaint", "/releases/"+complaint.Release.String()+"#complaints", "%s has proved that the decision on %s leaves out one of its answers.", complaint.Operator, about)
		}
	}
	for _, r := range o.rebuilders {
		if r.Status == StatusSilent {
			add("Silent rebuilder", rebuilderURL(r.Name), "%s %s.", r.title(), r.Sentence())
		}
	}
	for _, w := range c.witnesses {
		if w.Late() {
			add("Late witness", "/log#witnesses", "%s of %s cosigned none of the last %d checkpoints.", w.Name, w.Operator, w.Checkpoints)
		}
	}
	for _, r := range c.due {
		stuck := slices.ContainsFunc(c.stuck.Releases, func(s coordinator.StuckRelease) bool { return s.Release == r.Release })
		// Warn in the last quarter of the time between the opening and the deadline. A
		// stuck release gets no such warning, because it has a notice already.
		if left := r.Deadline - min(r.Deadline, now); !stuck && 4*left < r.Deadline-r.Opened {
			add("Near deadline", "/releases/"+r.Release.String(), "%s %s (%s) needs more builds before %s.", r.Source, r.Version, r.Architecture,
				r.Deadline.Time().Format("2006-01-02 15:04 UTC"))
		}
	}
	return append(notices, dissentNotices(o, c.dissent, now)...)
}

// stuckNotices returns a short notice for each listed stuck release, and one for the rest.
func stuckNotices(stuck coordinator.Stuck) []Notice {
	var notices []Notice
	for _, r := range stuck.Releases {
		why := r.Why
		// r.Why begins with the rebuilders' names. Put the cause first, because Short may
		// keep only the first clause.
		if r.Absent {
			why = "too few rebuilders are running; " + why
		}
		text := fmt.Sprintf("%s %s (%s): %s", r.Source, r.Version, r.Architecture, reason.Short(why, r.Code))
		notices = append(notices, Notice{What: "Stuck", Text: text, Link: "/releases/" + r.Release.String()})
	}
	if more := stuck.Count - len(stuck.Releases); more > 0 {
		text := words.Plural(more, "more release is stuck.", "more releases are stuck.")
		if stuck.More {
			text = "At least " + text
		}
		notices = append(notices, Notice{What: "Stuck", Text: text, Link: "/releases?result=waiting"})
	}
	return notices
}

// dissentNotices returns up to mostNotices notices for recent releases in o that were
// accepted although some rebuilders built other files. It leaves out the releases that
// storedDissent mentions, because they have a notice already. storedDissent can be
// incomplete, because older coordinators record only late votes as dissent.
func dissentNotices(o *overview, storedDissent lateDissent, now attest.Time) []Notice {
	var notices []Notice
	for _, r := range o.releases {
		// Skip a release that was not accepted (signed or logged), or that was opened too
		// long ago.
		if r.State != bus.StateSigned && r.State != bus.StateLogged || r.Opened.Add(noticeWindow) <= now {
			continue
		}
		var dissenters []string
		for _, v := range o.votes[r.Release] {
			if v.View == policy.ViewDiffers && !slices.Contains(dissenters, v.Operator) {
				dissenters = append(dissenters, v.Operator)
			}
			// An operator has equivocated if it cast two different votes. All its
			// rebuilders then have this view, even one that built the agreed files or
			// nothing, so the text does not name a rebuilder.
			if machine := "a machine of " + v.Operator; v.View == policy.ViewEquivocated && !slices.Contains(dissenters, machine) {
				dissenters = append(dissenters, machine)
			}
		}
		if len(dissenters) > 0 && !storedDissent.mentions(r.Release) && len(notices) < mostNotices {
			text := fmt.Sprintf("%s %s (%s) was accepted, but %s built different files.", r.Source, r.Version, r.Architecture, strings.Join(dissenters, ", "))
			notices = append(notices, Notice{What: "Dissent", Text: text, Link: "/releases/" + r.Release.String()})
		}
	}
	return notices
}

// lateDissent lists recent releases that were accepted although a rebuilder voted for
// different files. The home page warns of them. See [coordinator.LateDissent].
type lateDissent struct {
	// up to mostNotices releases, the most recent dissent first
	newest []coordinator.LateDissent
	// all such releases within noticeWindow
	count int
}

// mentions reports whether release is among l.newest.
func (l lateDissent) mentions(release attest.Digest) bool {
	return slices.ContainsFunc(l.newest, func(d coordinator.LateDissent) bool { return d.Release == release })
}

// notices returns a warning for each release in l.newest, and one that counts the remaining
// releases.
func (l lateDissent) notices(rules *policy.Policy) []Notice {
	const what = "Dissent"
	var notices []Notice
	for _, d := range l.newest {
		text := fmt.Sprintf("%s %s (%s) was accepted, but %s built different files.", d.Source, d.Version, d.Architecture, words.And(operatorsIn(rules, d.Rebuilders)))
		notices = append(notices, Notice{
			What: what, Text: text, Link: "/releases/" + d.Release.String(),
			Advice: "If the agreed files may be wrong, withdraw the release.",
		})
	}
	if more := l.count - len(l.newest); more > 0 {
		notices = append(notices, Notice{What: what, Text: words.Plural(more, "more release has dissent.", "more releases have dissent."), Link: "/releases"})
	}
	return notices
}

// operatorsIn returns the operators of rebuilders, sorted and without duplicates. For a
// rebuilder that is not in rules, it returns the rebuilder's name instead.
func operatorsIn(rules *policy.Policy, rebuilders []string) []string {
	names := slices.Clone(rebuilders)
	for _, r := range rules.Rebuilders {
		if i := slices.Index(rebuilders, r.Key.Name()); i >= 0 {
			names[i] = r.Operator
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// findingsFresh is how long findings are cached before they are read again. A finding is
// the stored result of one of a coordinator's health checks. Pages show a problem as a
// [Notice], a warning with a link and advice.
const findingsFresh = 2 * time.Second

// findings returns the health findings that the coordinators have stored. On an error it
// returns nil, so that pages still work.
func (b *Board) findings(ctx context.Context) []health.Finding {
	found, err := b.findingsCache.get(ctx, func(ctx context.Context) (*[]health.Finding, error) {
		findings, err := b.reader.Findings(ctx)
		return &findings, err
	})
	if err != nil {
		b.log.DebugContext(ctx, "reading the coordinators' findings failed", slog.Any("reason", err))
		return nil
	}
	return *found
}

// stoppedNotices returns a notice for each finding of the level [health.Stopped]. These
// appear at the top of the pages.
func stoppedNotices(findings []health.Finding) []Notice {
	var notices []Notice
	for _, f := range findings {
		if f.Level == health.Stopped {
			notice := noticeOf(f, 0)
			notice.What = capitalize(health.Consequence(f))
			notice.Link = "/"
			notices = append(notices, notice)
		}
	}
	return notices
}

// noticeOf returns a finding as a notice. Findings about topics without a page of their own
// link to the policy with the given serial number. A caller that does not use that link
// passes 0.
func noticeOf(f health.Finding, serial uint64) Notice {
	if releases := f.SuspectReleases(); len(releases) > 0 {
		// A machine has built different files for these releases. The notice has no advice,
		// so that `explain --dashboard` does not print it. Its text is not capitalized,
		// because it begins with the name of a package.
		return Notice{What: "Suspected machine", Text: f.Text + ".", Link: "/releases/" + releases[0].String()}
	}
	n := Notice{What: capitalize(strings.ReplaceAll(string(f.Topic), "-", " ")), Text: capitalize(f.Text) + ".", Link: "/log"}
	if f.Advice != "" {
		n.Advice = capitalize(f.Advice) + "."
	}
	switch f.Topic {
	// these keep the link to the log
	case health.Log, health.Witness:
	case health.Index:
		n.Link = "/indexes"
	default:
		n.Link = fmt.Sprintf("/policies/%d", serial)
	}
	return n
}

// capitalize makes the first letter of text upper case, unless text begins with a path.
// Findings are in English, so that letter is one byte.
func capitalize(text string) string {
	if word, _, _ := strings.Cut(text, " "); strings.Contains(word, "/") {
		return text
	}
	first := min(1, len(text))
	return strings.ToUpper(text[:first]) + text[first:]
}

// phrase is a text and the command that follows it, if any.
type phrase struct{ Text, Command string }

// commands splits advice at the commands in backquotes. For example, "Run `ls` now" yields
// {"Run ", "ls"} and {" now", ""}.
func commands(advice string) []phrase {
	var phrases []phrase
	// The pieces alternate between text and command. The appended "" completes the last
	// pair.
	for pair := range slices.Chunk(append(strings.Split(advice, "`"), ""), 2) {
		if len(pair) == 2 {
			phrases = append(phrases, phrase{pair[0], pair[1]})
		}
	}
	return phrases
}
