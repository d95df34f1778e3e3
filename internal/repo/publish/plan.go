package publish

import (
	"cmp"
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// A Plan says what a publication does to each index of a repository. [Plan.Check] writes the
// next indexes from it, and [Plan.Execute] gets exactly these signed and delivered.
type Plan struct {
	Steps []*Step
	// Messages are the notes and warnings about the plan. [Plan.Check] prints them.
	Messages []publisher.Event
	// IsAtomic means that nothing is signed before the signer has accepted all indexes.
	IsAtomic bool

	state    *State
	doubtful []*restoreReview // the restores that the user must confirm
	drafts   []*draft         // one for each step, after Check
}

// A Step is the part of a [Plan] that is about one index. The next index begins as the served
// index, or as the last signed index in a restore. It then loses Drop, and gains Carry and the
// edit's changes.
type Step struct {
	Edit

	// Refusal, if not nil, is why this index cannot be published. The other fields are then
	// incomplete.
	Refusal error

	// Unserved is the last signed index if it has changes that the site lacks.
	Unserved *Listing
	// Supersedes means that the next index is signed even without a change, so that the site
	// has the last signed index again.
	Supersedes bool
	Fields     []deb822.Field    // are set in this order
	Drop       []repoindex.Entry // withdrawn packages
	Carry      []repoindex.Entry // packages of other jobs, which are listed if there is room
	// Rounds divides the added packages among successive indexes. It has at least one element.
	Rounds [][]addedPackage

	// SkipsOlder means that a package that is too old for the index is only worth a warning,
	// and never replaces a higher version.
	SkipsOlder bool
	// MayBeRemoved means that the files to remove may be gone already.
	MayBeRemoved bool

	// Before is the index that clients have, or nil. Left is measured against known, the
	// packages that any copy of the repository may list.
	Before *Listing
	known  []repoindex.Entry

	wrongPlace error              // set if the site has another repository
	say        publisher.Progress // adds to the plan's messages
}

// NewPlan returns the plan for edits, which must come from state. It does no I/O. A refusal that
// concerns one index is recorded in its step, so that the other index can be judged too.
func NewPlan(state *State, edits []*Edit) (*Plan, error) {
	p := &Plan{state: state}
	say := func(e publisher.Event) { p.Messages = append(p.Messages, e) }
	for _, e := range edits {
		p.Steps = append(p.Steps, &Step{Edit: *e, Refusal: e.refusal, say: say})
		// The admins sign for a rollback after the check, and that is hard to undo.
		p.IsAtomic = p.IsAtomic || e.change.IsRollback
	}
	if err := state.Site.arrange(p); err != nil {
		return nil, err
	}
	for _, s := range p.Steps {
		if s.Refusal != nil {
			continue
		}
		if err := s.findBase(); err != nil {
			return nil, err
		}
		if s.change.Restore {
			if err := p.planRestore(s); err != nil {
				return nil, err
			}
		}
		s.Refusal = s.plan()
		if s.Refusal != nil && !concernsOneIndex(s.Refusal) {
			return nil, s.Refusal
		}
	}
	return p, nil
}

// findBase sets s.Unserved, s.Before and s.known. It refuses a site that has another
// repository, or an index that cannot be replaced.
func (s *Step) findBase() error {
	s.Before = s.Served
	// An index that the server knows belongs to this repository.
	if s.Served != nil && (s.Standing.IsLost() || s.Served.Decided.IsZero()) {
		s.wrongPlace = s.checkSameRepository(s.Served.Packages)
	}
	if s.Foreign != nil {
		s.Before = &Listing{Packages: s.Foreign.Packages}
		s.wrongPlace = s.checkSameRepository(s.Foreign.Packages)
	}
	if s.wrongPlace != nil && !s.change.mayReplace() {
		return s.wrongPlace
	}
	s.known = s.Before.Entries()

	if s.lacksLast() {
		s.Unserved = s.Signed
	}
	if s.Standing.IsLost() && s.wrongPlace == nil {
		signindex.WarnOfLost(s.say, s.Name())
	}
	return nil
}

// lacksLast reports whether the last signed index has changes that the site lacks.
func (s *Step) lacksLast() bool {
	return s.Standing == served.Behind || s.Standing == served.Diverged || s.wrongPlace != nil
}

// checkSameRepository returns [ErrWrongPlace] if listed shares no package name with the last
// signed index. It passes if either is empty.
func (s *Step) checkSameRepository(listed []repoindex.Entry) error {
	signed := s.Signed.Entries()
	if len(listed) == 0 || len(signed) == 0 {
		return nil
	}
	names := byName(signed)
	if slices.ContainsFunc(listed, func(e repoindex.Entry) bool { return names[e.Name] != nil }) {
		return nil
	}
	return s.place.AdviseWrong(s.place.stalef("it has another repository, which lists %s, while %v lists %s", summarizePackages(listed), s.Name(), summarizePackages(signed)))
}

// plan fills in the rest of s, or returns why the index cannot be published.
func (s *Step) plan() error {
	// The user may have moved another tool's index away, or chosen another name.
	if s.hasForeignPool && s.Foreign == nil && s.Unserved == nil {
		s.say.Warnf("%v has packages of another tool, but no dists/%s/Release to compare with. That tool's clients get these updates only if the name, "+
			"Components, Codename, Origin and Label stay the same; --field sets the fields", s.place, s.PublishedAs(s.Format))
	}
	if err := s.site.start(s); err != nil {
		return err
	}
	s.Fields = slices.Concat(s.defaultFields(), s.Fields, s.fields)
	s.splitIntoRounds()
	return s.reviewGiven()
}

// defaultFields returns the fields that a new apt repository has unless the step sets or inherits
// others: an Origin, which is the log's name. apt refuses a repository whose Origin changes, so it
// returns nil whenever clients may know the repository without that field.
func (s *Step) defaultFields() []deb822.Field {
	isUnknownToClients := !s.Last.IsSigned && !s.hasForeignPool
	if s.Format.Name != policy.IndexApt || s.change.Restore || s.Served != nil || !isUnknownToClients && !s.Unserved.fields().Has("Origin") {
		return nil
	}
	return []deb822.Field{{Name: "Origin", Value: s.client.Policy.Log.Origin}}
}

// keepLikeOthers gives the new index of s the number of versions that the repository's other
// index keeps, so that all clients are offered the same versions. Without another index, it
// uses fallback, unless that is empty. The user's --keep takes precedence.
func (p *Plan) keepLikeOthers(s *Step, fallback string) {
	keep := fallback
	for _, other := range p.Steps {
		if other.Served != nil || other.change.Restore && other.Signed != nil {
			keep = cmp.Or(other.Served, other.Signed).fields().Get(indexrecord.KeepField)
		}
	}
	if field, err := repodir.ParseKeep(keep); err == nil && s.Format.ManyVersions && s.change.Keep == "" {
		s.fields = append(slices.Clip(s.fields), field)
	}
}

// Limits of one round. The signer reads each new rpm package, and has only 50 seconds per
// index. So many rpm packages are added in several rounds, each with its own signed index.
// These limits leave the signer enough time on a slow machine. A package above maxRoundBytes
// is the only new package of its round.
const (
	maxRoundPackages = 1000
	maxRoundBytes    = 256 << 20
)

// splitIntoRounds sets s.Rounds. The first round includes all files that are already listed.
// A rollback is a single change, so it is never split.
func (s *Step) splitIntoRounds() {
	if !s.Format.SignerReadsPackages || s.change.IsRollback {
		s.Rounds = [][]addedPackage{s.packages}
		return
	}
	isNew := func(p addedPackage) bool { return !p.isListed }
	s.Rounds = [][]addedPackage{slices.DeleteFunc(slices.Clone(s.packages), isNew)}
	// The highest version of a package comes first, so that an early round does not offer
	// clients a lower version.
	highestFirst := slices.SortedStableFunc(slices.Values(s.packages), func(a, b addedPackage) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), s.Format.CompareVersions(b.Version, a.Version))
	})
	var packages, bytes int64
	for _, p := range highestFirst {
		if p.isListed {
			continue
		}
		if packages == maxRoundPackages || packages > 0 && bytes+p.size > maxRoundBytes {
			s.Rounds = append(s.Rounds, nil)
			packages = 0
			bytes = 0
		}
		last := len(s.Rounds) - 1
		s.Rounds[last] = append(s.Rounds[last], p)
		packages++
		bytes += p.size
	}
}

// summarizePackages returns the names and versions of packages as a sorted, abbreviated
// list.
func summarizePackages(packages []repoindex.Entry) string {
	names := make([]string, len(packages))
	for i, e := range packages {
		names[i] = e.Name + " " + e.Version
	}
	slices.Sort(names)
	return signindex.AbbreviateList(slices.Compact(names))
}

func baseNamesOf(entries []repoindex.Entry) []string {
	var names []string
	for _, e := range entries {
		names = append(names, path.Base(e.File))
	}
	slices.Sort(names)
	return names
}
