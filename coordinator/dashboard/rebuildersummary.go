package dashboard

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
)

// silentAfter is how long a release waits for a rebuilder, while others have answered
// later ones, until that rebuilder is called silent.
const silentAfter = time.Hour

// RebuilderSummary is what a rebuilder did for the newest releases of all suites.
type RebuilderSummary struct {
	Name          string          `json:"name"`
	Operator      string          `json:"operator"`
	Architectures []string        `json:"architectures,omitzero"`
	Status        RebuilderStatus `json:"status"`
	LastAnswer    attest.Time     `json:"lastAnswer,omitzero"`
	Waiting       int             `json:"waiting"`                // open releases that it has not answered
	WaitingSince  attest.Time     `json:"waitingSince,omitzero"`  // when the oldest of them was opened
	Building      int             `json:"building"`               // of them are being built now
	Seen          attest.Time     `json:"seen,omitzero"`          // when an agent last said that it is there
	Answers       int             `json:"answers"`                // of the releases counted here
	Agrees        int             `json:"agrees"`                 // these three are known once a release is decided
	Differs       int             `json:"differs"`                //
	Failed        int             `json:"failed"`                 // did not build
	Trouble       int             `json:"trouble"`                // of its machine or network
	Median        policy.Seconds  `json:"medianSeconds,omitzero"` // from the opening to the answer
	Slow          policy.Seconds  `json:"slowSeconds,omitzero"`   // 95 of 100 answers took no longer
}

// RebuilderStatus says whether a rebuilder works.
type RebuilderStatus string

// The statuses of a rebuilder.
const (
	StatusAnswers RebuilderStatus = "answers" // it has nothing to do, or has answered lately
	StatusSilent  RebuilderStatus = "silent"  // a release has waited for it for an hour, while others answered, or its agents are away
	StatusLeft    RebuilderStatus = "left"    // it is not in the newest policy
)

// summarizeRebuilders counts what each rebuilder did, by operator and name.
func summarizeRebuilders(o *overview, now attest.Time) []RebuilderSummary {
	byName := map[string]*RebuilderSummary{}
	for i := range o.policy.Rebuilders {
		r := &o.policy.Rebuilders[i]
		byName[r.Key.Name()] = &RebuilderSummary{Name: r.Key.Name(), Operator: r.Operator, Architectures: r.Architectures, Status: StatusAnswers}
	}
	took := map[string][]policy.Seconds{}
	for _, r := range o.releases { // newest first
		answered := slices.ContainsFunc(o.votes[r.Release], func(v coordinator.VoteView) bool { return !v.At.IsZero() })
		for _, v := range o.votes[r.Release] {
			s := byName[v.Rebuilder]
			if s == nil {
				s = &RebuilderSummary{Name: v.Rebuilder, Operator: v.Operator, Status: StatusLeft}
				byName[v.Rebuilder] = s
			}
			if v.At.IsZero() {
				if r.State == coordinator.Building || r.State == coordinator.Held {
					s.Waiting, s.WaitingSince = s.Waiting+1, r.Opened
				}
				if answered && s.Status == StatusAnswers && s.LastAnswer < r.Opened && now > r.Opened.Add(silentAfter) {
					s.Status = StatusSilent
				}
				continue
			}
			s.count(v)
			took[v.Rebuilder] = append(took[v.Rebuilder], policy.Seconds(v.At-min(v.At, r.Opened)))
		}
	}
	all := make([]RebuilderSummary, 0, len(byName))
	for name, s := range byName {
		s.Building, s.Seen = len(o.work[name].Building), o.work[name].Seen
		if s.Status == StatusSilent && s.Building > 0 {
			s.Status = StatusAnswers // it takes long, but it works
		}
		if s.Status == StatusAnswers && !s.Seen.IsZero() && now > max(s.Seen, s.LastAnswer).Add(silentAfter) {
			s.Status = StatusSilent
		}
		if s.Status == StatusSilent && o.work[name].OnSchedule(now) {
			s.Status = StatusAnswers // it runs from time to time, and its next run is not overdue
		}
		s.Median, s.Slow = percentiles(took[name])
		all = append(all, *s)
	}
	slices.SortFunc(all, func(a, b RebuilderSummary) int {
		return cmp.Or(cmp.Compare(a.Operator, b.Operator), cmp.Compare(a.Name, b.Name))
	})
	return all
}

func (s *RebuilderSummary) count(v coordinator.VoteView) {
	s.Answers++
	s.LastAnswer = max(s.LastAnswer, v.At)
	switch v.View {
	case policy.ViewAgrees:
		s.Agrees++
	case policy.ViewDiffers, policy.ViewEquivocated:
		s.Differs++
	case policy.ViewBuildFailed:
		s.Failed++
	case policy.ViewInfraError:
		s.Trouble++
	default: // not disclosed yet
	}
}

// percentiles returns the median and the 95th percentile, 0 of nothing.
func percentiles(values []policy.Seconds) (median, slow policy.Seconds) {
	if len(values) == 0 {
		return 0, 0
	}
	slices.Sort(values)
	const per = 100
	return values[(len(values)-1)/2], values[(len(values)-1)*95/per]
}

// silence says how long a rebuilder has not answered.
func silence(now, last attest.Time) string {
	if last.IsZero() {
		return "has not answered any of the newest releases"
	}
	return "has not answered for " + took(policy.Seconds(now-min(now, last)))
}
