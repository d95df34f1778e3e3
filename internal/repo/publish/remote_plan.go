package publish

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// keepOnRemote is the value of --keep for a new repository on a remote. It leaves users some versions to
// choose from, and keeps the site at a bounded size.
const keepOnRemote = "5"

// arrange drops the steps that would start an empty index.
func (r *remoteSite) arrange(p *Plan) error {
	p.IsAtomic = true
	for _, s := range p.Steps {
		// A job passes the same flags for all indexes, even for a new one.
		s.change.Restore = s.change.Restore && s.Last.IsSigned
		// The job of an old tag must displace nothing.
		s.SkipsOlder = true
		s.MayBeRemoved = r.starts > 1
	}
	p.Steps = slices.DeleteFunc(p.Steps, func(s *Step) bool {
		return s.Served == nil && !s.change.Restore && len(s.Carried)+len(s.change.Add)+len(s.change.Remove) == 0
	})
	if len(p.Steps) == 0 && !r.change.IsRollback {
		return r.errNoRepository()
	}
	for _, s := range p.Steps {
		if s.Served == nil && !s.change.Restore {
			p.keepLikeOthers(s, keepOnRemote)
		}
	}
	return nil
}

// errNoRepository returns the error for a publication that has nothing to publish on an empty
// remote. If an index was signed before, the repository is probably in another place.
func (r *remoteSite) errNoRepository() error {
	err := failure.Usagef("%v has no repository, and there is no package to add", r.address)
	if len(r.lastSigned) == 0 || r.change.Restore {
		return failure.Advise(err, "check the address, or name the packages with which to start the repository")
	}
	return r.Place().AdviseWrong(err)
}

// start continues the served index without its withdrawn packages. If that is not the last
// signed index, the step supersedes that index, and takes over only its carried packages.
func (r *remoteSite) start(s *Step) error {
	if s.Foreign != nil {
		err := fmt.Errorf("dists/%s in %v was not created by this program", s.PublishedAs(s.Format), s.place)
		return failure.Advise(err, "to replace that index once, download the repository with object-store, publish in the directory, and upload it (docs/guides/move-a-repository.md)")
	}
	if s.change.Restore {
		return nil
	}
	s.Supersedes = s.Unserved != nil
	if s.Supersedes && s.signedFault != nil && !s.change.Supersede { // Its publisher's key may be declared stolen.
		s.say.Warnf("nothing is taken over from an index that %v does not serve: %v", s.place, s.signedFault)
	}
	switch {
	case s.Served != nil:
	case s.Unserved == nil:
		s.say.Notef("starting a new repository in %v, for %v", s.place, s.Name())
	case !s.change.Supersede:
		if err := s.checkNothingIsLost(); err != nil {
			return err
		}
	}

	rollsBack := func(e repoindex.Entry) bool { return s.change.IsRollback && s.removes(e) }
	for _, e := range s.Served.Entries() {
		withdrawal, isWithdrawn := s.Withdrawn[e.SHA256]
		if !isWithdrawn {
			continue
		}
		s.Drop = append(s.Drop, e)
		if !rollsBack(e) {
			s.say.Warnf("%s leaves the repository, because %s has withdrawn it: %s", path.Base(e.File), withdrawal.By, withdrawal.Reason)
		}
	}
	s.Carry = slices.DeleteFunc(slices.Clone(s.Carried), rollsBack) // It would push out the version that is to stay.
	isAdded := func(name string) bool {
		return slices.ContainsFunc(s.packages, func(p addedPackage) bool { return filepath.Base(p.Path) == name })
	}
	if ignored := slices.DeleteFunc(baseNamesOf(s.Ignored), isAdded); len(ignored) > 0 && !s.change.IsRollback {
		s.say.Warnf("ignoring %s of the last signed %v, because %v does not have %s; if no job of yours has failed, the publisher's secret may be stolen (docs/operate/stolen-key.md#a-thiefs-index)",
			words.Count(len(ignored), "file"), s.Name(), s.place, signindex.AbbreviateList(ignored))
	}
	return nil
}

// checkNothingIsLost refuses to start a new repository on a remote without an index, if clients
// would lose a package or a field, such as Origin, of the last signed index. The index can be
// missing because another tool has replaced the branch. The step must not restore the repository
// automatically, because the last signed index may come from a stolen key.
func (s *Step) checkNothingIsLost() error {
	isCarried := filesOfEntries(s.Carried)
	lacking := slices.DeleteFunc(slices.Clone(s.Unserved.Packages), func(e repoindex.Entry) bool { return isCarried[e.File] || s.isWithdrawn(e) })
	dropped, err := s.notReplaced(lacking, append(s.Unserved.fields(), s.fields...))
	if err != nil {
		return err
	}
	var lost []string
	if len(dropped) > 0 {
		lost = append(lost, summarizePackages(dropped))
	}
	next := deb822.Paragraph(slices.Concat(s.fields, s.defaultFields()))
	for _, f := range s.Unserved.fields() {
		if f.Name != indexrecord.KeepField && next.Get(f.Name) != f.Value {
			lost = append(lost, "the field "+f.Name)
		}
	}

	if lost != nil {
		return s.place.AdviseWrong(s.place.stalef("%v is missing there, and with a new index clients would lose %s", s.Name(), words.And(lost)))
	}
	if len(s.Carried) == 0 {
		s.say.Warnf("starting a new repository in %v, although %v was signed before; check REMOTE or --remote; "+
			"if the host has lost your repository, upload the installation page again, and publish the packages that clients still need", s.place, s.Name())
	}
	return nil
}
