package publish

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// restoreReview compares the site's index with the last signed index, which a restore adopts.
type restoreReview struct {
	restoreComparison

	step *Step
}

// suspectTheft explains why a restore needs a confirmation.
const suspectTheft = "if nobody in your project has made these changes, a publisher's key or CI's secret may be stolen (docs/operate/stolen-key.md)"

// planRestore plans the reset of s to the last signed index, without the withdrawn packages, and
// says how that index differs from the site's. A publisher's key is enough to get an index signed,
// so a restore could publish the index of a thief. If it would make doubtful changes, planRestore
// adds it to p.doubtful.
func (p *Plan) planRestore(s *Step) error {
	if err := s.checkRestorable(); err != nil {
		return err
	}
	adopted := cmp.Or(s.Unserved, s.Served)
	for _, e := range adopted.Entries() {
		if s.isWithdrawn(e) {
			s.Drop = append(s.Drop, e)
		}
	}
	if s.Last.IsSigned {
		p.reviewRestore(s, adopted)
	}
	for _, e := range s.Drop {
		withdrawal := s.Withdrawn[e.SHA256]
		s.say.Warnf("%s %s is not restored, because %s has withdrawn it: %s", e.Name, e.Version, withdrawal.By, withdrawal.Reason)
	}
	return nil
}

func (p *Plan) reviewRestore(s *Step, adopted *Listing) {
	name := s.PublishedAs(s.Format)
	summaryOf := func(l *Listing) indexSummary {
		return indexSummary{repodir.FieldsUnder(name, l.fields()), l.Entries()}
	}
	r := &restoreReview{step: s, restoreComparison: restoreComparison{
		format: s.Format, name: name, served: summaryOf(s.Served), signed: summaryOf(adopted),
		setFields: lastOfEach(s.fields), removed: s.change.Remove, withdrawn: s.Withdrawn,
	}}
	for _, added := range s.packages {
		r.added = append(r.added, repoindex.Entry{Name: added.Name, Version: added.Version, Architecture: added.Architecture})
	}
	r.show()
	if len(r.concerns()) > 0 {
		p.doubtful = append(p.doubtful, r)
	}
}

// checkRestorable refuses a restore if there is no index to restore, or if the last signed index
// fails verification. It also keeps a coordinator from passing off an old index as the last.
func (s *Step) checkRestorable() error {
	switch {
	case !s.Last.IsSigned && s.Served == nil:
		return failure.Advise(failure.Usagef("%v was never signed, so there is nothing to restore", s.Name()), "to start the repository, leave out --restore")
	case !s.lacksLast():
		return nil
	case s.Unserved == nil:
		return s.signedFault
	case s.signedFault != nil:
		return s.adviseUnrestorable(s.signedFault, "publish from a current copy of the repository, such as the web server's copy, or publish all your packages into an empty directory")
	case s.Served == nil || s.Served.Decided <= s.Unserved.Decided:
		return nil
	}
	err := publisher.Refusedf("the index in %v was signed at %v, but the coordinator's last signed index at %v; nothing was restored", s.place, s.Served.Decided, s.Unserved.Decided)
	if s.wrongPlace != nil {
		return s.place.adviseAnother(err)
	}
	return failure.Advise(err, "ask the coordinator's operator why it has lost the later index; to continue from this directory, pass --supersede in place of --restore")
}

// adviseUnrestorable adds advice to err, the reason why the last signed index cannot be
// restored. It uses adviceIfNoIndex if the site has no index of its own.
func (s *Step) adviseUnrestorable(err error, adviceIfNoIndex string) error {
	switch {
	case s.Served == nil:
		return failure.Advise(err, "%s", adviceIfNoIndex)
	case s.wrongPlace != nil:
		return s.place.adviseAnother(err)
	}
	return failure.Advise(err, "to ignore the last signed index, and continue the index in %v, pass --supersede in place of --restore", s.place)
}

// lastOfEach returns fields without those that a later field of the same name overrides.
func lastOfEach(fields []deb822.Field) deb822.Paragraph {
	var kept deb822.Paragraph
	for _, f := range slices.Backward(fields) {
		if !kept.Has(f.Name) {
			kept = append(kept, f)
		}
	}
	return kept
}

// show reports the differences between the two indexes, in at most three notes of bounded
// length.
func (r *restoreReview) show() {
	notef := r.step.say.Notef
	name := r.step.Name()
	place := r.step.place.String()
	if r.step.Served == nil {
		if packages := r.adopted(); len(packages) > 0 {
			notef("%s has no readable %v; the restore lists %s: %s", place, name, words.Count(len(packages), "package"), describeEntries(packages))
		}
		if changes := r.changedFields(); len(changes) > 0 {
			notef("the last signed %v sets %s", name, describeFields(changes, false))
		}
		return
	}
	if changes := r.changedFields(); len(changes) > 0 {
		notef("compared with %s, the last signed %v changes %s", place, name, describeFields(changes, true))
	}
	if coming := onlyIn(r.signed.packages, r.served.packages); len(coming) > 0 {
		notef("compared with %s, the last signed %v adds %s", place, name, describeEntries(coming))
	}
	if going := onlyIn(r.served.packages, r.signed.packages); len(going) > 0 {
		notef("compared with %s, the last signed %v lacks %s", place, name, describeEntries(going))
	}
}

// concerns describes the changes that need a confirmation: changed fields, lost versions,
// new pre-releases, and a last signed index that cannot be compared with anything.
func (r *restoreReview) concerns() []string {
	var concerns []string
	if r.step.Served == nil {
		concerns = append(concerns, "clients would get whatever was signed last, because "+r.step.place.String()+" has no index to compare with")
	}
	if changes := r.adoptedFields(); r.step.Served != nil && len(changes) > 0 {
		concerns = append(concerns, "clients would see a change of "+describeFields(changes, true))
	}
	if lost := r.lostVersions(); len(lost) > 0 {
		concerns = append(concerns, "clients would lose "+describeEntries(lost)+" without an admin's signature")
	}
	if prereleases := r.adoptedPrereleases(); len(prereleases) > 0 {
		concerns = append(concerns, "clients would get the pre-release "+describeEntries(prereleases))
	}
	return concerns
}

// describeFields lists the changes as `Origin to "new"`, or, if withServed is true, as
// `Origin from "old" to "new"`.
func describeFields(changes []fieldChange, withServed bool) string {
	texts := make([]string, len(changes))
	for i, f := range changes {
		texts[i] = f.name
		if f.name == indexrecord.KeepField {
			texts[i] = "the number of kept versions"
		}
		if withServed {
			texts[i] += fmt.Sprintf(" from %.80q", f.served)
		}
		texts[i] += fmt.Sprintf(" to %.80q", f.signed)
	}
	return words.And(texts)
}

// describeEntries returns the names, versions and architectures of entries as a sorted,
// abbreviated list.
func describeEntries(entries []repoindex.Entry) string {
	texts := make([]string, len(entries))
	for i, e := range entries {
		texts[i] = words.Plain(fmt.Sprintf("%.80s %.80s (%.20s)", e.Name, e.Version, e.Architecture))
	}
	slices.Sort(texts)
	return signindex.AbbreviateList(slices.Compact(texts))
}
