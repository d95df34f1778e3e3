package coverage

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// floor is what the newest version of a package in one place must reach.
//
// Usually that is the version which the last signed index offered there. Each index was compared with
// the index before it, so that version stands for the whole history. Where it does not, the log says
// which versions the index has ever listed.
type floor struct {
	offered level        // by the last signed index
	left    level        // the highest version that has left the index; zero if the log was not asked
	unknown []attest.Key // files that have left the index in a version that the log does not know
	inDoubt bool         // a stolen key may have lowered the floor
	last    *listed      // the newest file that the last signed index offered, even if an admin has withdrawn it
}

// level is a version that clients were offered. The zero level says that there is no such version.
type level struct {
	version   string
	file      *listed // nil if only the log knows the version
	withdrawn bool
}

// levels returns the levels that a file must reach.
func (f floor) levels() []level {
	return slices.DeleteFunc([]level{f.offered, f.left}, func(l level) bool { return l.version == "" })
}

// isUnknownFor reports whether another file with an unknown version may be higher than a file.
func (f floor) isUnknownFor(p *listed) bool {
	return slices.ContainsFunc(f.unknown, func(file attest.Key) bool { return file != p.key() })
}

// floors holds what the floors of all packages in an index depend on.
type floors struct {
	*evaluation

	withdrawnByAnybody map[attest.Key]bool
	withdrawnByAdmins  map[attest.Key]bool
	inDoubt            map[string]bool // the packages about which a stolen admin key has signed something
	dropsLastOffer     bool            // see [floors.dropsWithdrawn]
}

func (e *evaluation) newFloors() *floors {
	f := &floors{evaluation: e, withdrawnByAnybody: map[attest.Key]bool{}, withdrawnByAdmins: e.log.WithdrawnByAdmins(), inDoubt: map[string]bool{}}
	f.dropsLastOffer = e.q.Index.KeepExempted
	for file := range e.withdrawn {
		f.withdrawnByAnybody[attest.KeyOf(file)] = true
	}
	for _, file := range e.log.NamedByStolenAdmins() {
		if p, known := e.log.DecidedPackage(file); known {
			f.inDoubt[p.Name] = true
		}
	}
	for name, permissions := range e.permissions {
		if slices.ContainsFunc(permissions, func(m permission) bool { return m.Stolen }) {
			f.inDoubt[name] = true
		}
	}
	return f
}

// dropsWithdrawn reports whether the files that an admin has withdrawn no longer count among the last
// files that clients were offered. Without dropsLastOffer, which keep_exempted sets, one admin can take
// clients back only to a version that was offered beside the withdrawn version.
func (f *floors) dropsWithdrawn(last []attest.Key) bool {
	isNotWithdrawn := func(file attest.Key) bool { return !f.withdrawnByAdmins[file] }
	return f.dropsLastOffer || slices.ContainsFunc(last, isNotWithdrawn)
}

// packageFloors finds the floors of one package.
type packageFloors struct {
	*floors

	name        string
	signed, now offers
	last        map[place]*listed // the newest files of the last signed index, including withdrawn files
	// The last signed index offered these versions: in each place, in any place, and in the places
	// that the package has left since.
	offered           map[place]*listed
	anywhere, vacated newestByArchitecture

	hasDropped     bool // an admin has withdrawn a file of the last signed index
	hasUnconfirmed bool // the last signed index offers a file whose version only its exemption has let pass

	past map[string]past // by architecture, see [packageFloors.pastOf]
}

// forPackage compares the offers of a package in the last signed index with its offers now.
func (f *floors) forPackage(name string, signed, now offers) *packageFloors {
	pf := &packageFloors{floors: f, name: name, signed: signed, now: now, last: map[place]*listed{}, offered: map[place]*listed{}, past: map[string]past{}}
	for _, at := range signed.places() {
		pf.last[at] = f.newestOf(signed[at])
		files := f.withoutDropped(signed[at])
		pf.hasDropped = pf.hasDropped || len(files) < len(signed[at])
		newest := f.newestOf(files)
		if newest == nil {
			continue
		}
		pf.hasUnconfirmed = pf.hasUnconfirmed || f.isUnconfirmed(newest)
		pf.offered[at] = newest
		pf.anywhere.add(f.evaluation, newest)
		if now[at] == nil {
			pf.vacated.add(f.evaluation, newest)
		}
	}
	return pf
}

// withoutDropped returns the files of one place that still hold lower versions back.
func (f *floors) withoutDropped(files []*listed) []*listed {
	var keys []attest.Key
	for _, p := range files {
		keys = append(keys, p.key())
	}
	if !f.dropsWithdrawn(keys) {
		return files
	}
	return slices.DeleteFunc(slices.Clone(files), func(p *listed) bool { return f.withdrawnByAdmins[p.key()] })
}

// isUnconfirmed reports whether a listed file may be any package in any version.
func (f *floors) isUnconfirmed(p *listed) bool {
	return f.exemptionOfFile(p).exists() && !f.isDecidedAsListed(p)
}

// floorAt returns the floor for a file in a place.
func (pf *packageFloors) floorAt(at place, p *listed) floor {
	// The clients of a place may also have read a place that the package has left. If the package is
	// new here, they may have read any other place.
	offered, wasOffered := pf.offered[at]
	others := pf.vacated
	if !wasOffered {
		others = pf.anywhere
	}
	offered = pf.newer(offered, others.newestFor(pf.evaluation, at.architecture))

	f := floor{inDoubt: pf.inDoubt[pf.name], last: pf.newer(offered, pf.last[at])}
	if offered != nil {
		f.offered = level{version: offered.called.version(), file: offered, withdrawn: pf.withdrawnByAnybody[offered.key()]}
	}
	if pf.needsPast(at, offered, p) {
		past := pf.pastOf(at.architecture)
		f.left = past.highest
		f.unknown = past.unknown
	}
	return f
}

// needsPast reports whether the file that the last signed index offered may be lower than a version
// that clients were offered before it.
func (pf *packageFloors) needsPast(at place, offered, p *listed) bool {
	if pf.inDoubt[pf.name] {
		return true
	}
	if pf.hasDropped && pf.mayBeNewlyChosen(at, p) {
		return true
	}
	// Some of these clients were offered nothing, so the package may have been removed for them.
	if pf.anywhere.byArchitecture[at.architecture] == nil && pf.anywhere.byArchitecture[every] == nil {
		return true
	}
	// An exempt file keeps its own place, but vouches for no other file.
	return pf.hasUnconfirmed && !isUnchanged(p, offered)
}

// isUnchanged reports whether two entries list the same file in the same way. earlier may be nil.
func isUnchanged(p, earlier *listed) bool {
	return p.isAs(earlier) && earlier.sha256 == p.sha256
}

// mayBeNewlyChosen reports whether some machine may choose a file that it did not choose from the last
// signed index. That is so if the file has become the newest in its place, or if another place no
// longer hides it behind a higher version.
func (pf *packageFloors) mayBeNewlyChosen(at place, p *listed) bool {
	if !isUnchanged(p, pf.last[at]) || !isUnchanged(p, pf.offered[at]) {
		return true
	}
	hides := func(other *listed) bool { return pf.newer(p, other) != p }
	for other, last := range pf.last {
		if !shareClients(other.architecture, at.architecture) {
			continue
		}
		if hides(last) && !slices.ContainsFunc(pf.now[other], hides) {
			return true
		}
	}
	return false
}

// newestByArchitecture holds the newest of some files for each architecture. The zero value has no files.
type newestByArchitecture struct {
	byArchitecture map[string]*listed
	overall        *listed
}

func (n *newestByArchitecture) add(e *evaluation, p *listed) {
	if n.byArchitecture == nil {
		n.byArchitecture = map[string]*listed{}
	}
	architecture := p.called.architecture()
	n.byArchitecture[architecture] = e.newer(n.byArchitecture[architecture], p)
	n.overall = e.newer(n.overall, p)
}

// newestFor returns the newest file that shares clients with a package for an architecture, or nil.
func (n *newestByArchitecture) newestFor(e *evaluation, architecture string) *listed {
	if architecture == every {
		return n.overall
	}
	return e.newer(n.byArchitecture[architecture], n.byArchitecture[every])
}
