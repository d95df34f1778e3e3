package backup

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// maxLostTitles bounds the lost releases that are named for one index.
const maxLostTitles = 20

// recordHosts stores which indexes the published repositories in o.Evidence serve, so that
// doctor can tell what is left to do. It needs r.Lost as carryOver leaves it.
func (o RestoreOptions) recordHosts(r *Restored, chain *policy.Chain) error {
	decisions := slices.DeleteFunc(readLostDecisions(r.Lost, chain), func(d lostDecision) bool {
		return slices.Contains(r.Lost.Withdrawn, d.evidenceFile)
	})
	var uploads []served.Upload
	for _, dir := range o.Evidence {
		for _, format := range indexformat.All() {
			for _, found := range repodir.Find(dir, format.Name) {
				index, err := signindex.ReadServed(found.Current, format)
				if err != nil {
					continue // publish reports the damage.
				}
				u := served.Upload{
					Upload:  bus.Upload{Index: bus.IndexName(index.Name), Request: index.Request, HasArrived: true},
					Decided: index.Decided, Lost: titlesListedIn(found.Current, decisions),
				}
				if address := o.display(dir); address != dir {
					u.Remote = served.SafeAddress(address)
				}
				uploads = append(uploads, u)
			}
		}
	}
	return served.AddRestored(r.Public(""), uploads)
}

// titlesListedIn returns the sorted titles of the decisions about files that the index at
// path lists.
func titlesListedIn(path string, decisions []lostDecision) []string {
	listed := signindex.ReadListed(path)
	isListed := func(n attest.LostName) bool { return listed[attest.KeyOf(n.SHA256)] != "" }
	var titles []string
	for _, d := range decisions {
		if slices.ContainsFunc(d.names, isListed) {
			titles = append(titles, attest.CleanReason(d.title))
		}
	}
	slices.Sort(titles)
	titles = slices.Compact(titles)
	return titles[:min(len(titles), maxLostTitles)]
}
