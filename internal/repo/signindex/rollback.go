package signindex

import (
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/verdict"
)

// statementDelay is the maximum time to wait until the admins' statements for a rollback
// have reached the signer through the log. These statements withdraw a bad version of a
// package, and permit the index to offer the previous version again.
const statementDelay = 6 * time.Minute

// Find returns the indexes of one repository that match n and that the publisher may
// request. If several match, it prefers those that are published in dir, which may be "".
// The result is one index, or two that can share a directory (see
// [Target.CanShareDirectoryWith]). Any other ambiguity is an error.
func Find(c *publisher.Client, n Name, dir string) ([]Target, error) {
	all, err := AllowedIndexes(c, "", n)
	if err != nil {
		return nil, err
	}
	found := all.Prefer(func(t Target) bool { return t.IsPublishedIn(dir) })
	if len(found) == 2 && found[0].CanShareDirectoryWith(found[1]) {
		return found, nil
	}
	if err := found.RequireSuite("the repository"); err != nil {
		return nil, err
	}
	target, err := found.Single("the repository")
	return []Target{target}, err
}

// RequireSuite returns a usage error if ts are the repositories of several suites, and the
// user should choose one with --suite (see [Targets.suitesOfPairs]). subject describes
// the repository in the message.
func (ts Targets) RequireSuite(subject string) error {
	suites := ts.suitesOfPairs()
	if len(suites) < 2 {
		return nil
	}
	return failure.Advise(failure.Usagef("%s could be that of %s", subject, words.Count(len(suites), "suite")),
		"choose one: --suite %s", strings.Join(suites, ", or --suite "))
}

// suitesOfPairs returns the names of the suites in ts if --suite is the right flag to
// choose among ts, and nil otherwise. That is the case if the indexes of each suite form
// one repository, and at least one suite has a pair of indexes, such as apt and rpm in one
// directory. With --index, a command would miss the second index of that pair.
func (ts Targets) suitesOfPairs() []string {
	var suites []string
	for _, t := range ts {
		ofOtherRepositories := ts.Filter(func(other Target) bool {
			return other.Suite.Name == t.Suite.Name && other.Name() != t.Name() && !t.CanShareDirectoryWith(other)
		})
		if len(ofOtherRepositories) > 0 {
			return nil
		}
		if !slices.Contains(suites, t.Suite.Name) {
			suites = append(suites, t.Suite.Name)
		}
	}
	if len(suites) == len(ts) {
		return nil
	}
	return suites
}

// CanShareDirectoryWith reports whether t and other belong to the same suite, and have
// formats that can be served from one directory, as apt and rpm can.
func (t Target) CanShareDirectoryWith(other Target) bool {
	return t.Suite.Name == other.Suite.Name && indexformat.CanShareDirectory(t.Index.Format, other.Index.Format)
}

// IsPublishedIn reports whether package publish has written the index into dir. It returns
// false if dir is "".
func (t Target) IsPublishedIn(dir string) bool { return dir != "" && t.IsIn(dir) }

// awaitsAdmins reports whether the signer may have refused a rollback only because it has not yet read what the admins signed.
func (q *Request) awaitsAdmins(s *bus.IndexStatus) bool {
	return q.Origin != nil && refusesPackages(s) && q.Origin.AwaitsAllOf(verdict.Parse(s.Verdict).Problems)
}

// findAdded returns the local path, as the user passed it, of the added package with the
// same base name as file. It returns "" if the publication does not add that package.
func (q *Request) findAdded(file string) string {
	if q.Origin == nil {
		return ""
	}
	return q.Origin.Added[path.Base(file)]
}

// findWithdrawnAdded returns the local path of an added package that v refuses as
// withdrawn, or "" if there is none.
func (q *Request) findWithdrawnAdded(v *verdict.Verdict) string {
	for _, p := range v.Problems {
		if added := q.findAdded(p.Path); p.Kind == verdict.Withdrawn && added != "" {
			return added
		}
	}
	return ""
}

// findPackagesToRollBack returns the arguments for a reprosign rollback command for the
// entries of [Request.findRefusedEntries]: NAME=VERSION for a withdrawn package, and
// the file or package name for an older version. v may be nil.
func (q *Request) findPackagesToRollBack(v *verdict.Verdict) []string {
	withdrawn, older := q.findRefusedEntries(v)
	var packages []string
	for _, e := range withdrawn {
		packages = append(packages, e.Name+"="+e.Version)
	}
	for _, e := range older {
		packages = append(packages, q.nameOlderFile(e))
	}
	slices.Sort(packages)
	return slices.Compact(packages)
}

// findRefusedEntries returns the entries that the signer's verdict v refuses and that a
// rollback could fix: those that are withdrawn, and those whose version is too low. It
// omits an older version if a rollback is about to allow it, or if the index also lists a
// higher version of that package. v may be nil.
func (q *Request) findRefusedEntries(v *verdict.Verdict) (withdrawn, older []repoindex.Entry) {
	if v == nil || v.Refused == 0 {
		return nil, nil
	}
	// The result is only used for advice, so errors are ignored.
	_ = q.index.Packages(func(e repoindex.Entry) error {
		i := v.Problems.Index(e.File)
		if i < 0 || e.Irregular != "" { // An irregular name must not become an argument.
			return nil
		}
		kind := v.Problems[i].Kind
		// A withdrawn file that this run adds on top of a published index (q.Continues) has
		// reached no client, and needs no rollback.
		if kind == verdict.Withdrawn && (q.Continues == nil || q.findAdded(e.File) == "") {
			withdrawn = append(withdrawn, e)
		}
		if kind == verdict.Older && !q.Origin.awaits(e.File) {
			older = append(older, e)
		}
		return nil
	})
	return withdrawn, q.index.withoutOutranked(older)
}

// withoutOutranked removes from entries each package of which x also lists a higher
// version. A user who adds such a file wants to offer both versions, so a rollback, which
// withdraws the higher version, would be the wrong advice.
func (x *Index) withoutOutranked(entries []repoindex.Entry) []repoindex.Entry {
	_ = x.Packages(func(other repoindex.Entry) error { // The caller has read the index already.
		entries = slices.DeleteFunc(entries, func(e repoindex.Entry) bool {
			sharesClients := x.Format.ShareClients(e.Architecture, other.Architecture)
			return e.Name == other.Name && sharesClients && x.Format.CompareVersions(other.Version, e.Version) > 0
		})
		return nil
	})
	return entries
}

// nameOlderFile returns the path of an entry's file, or the name of its package if the file is not on this machine.
func (q *Request) nameOlderFile(e repoindex.Entry) string {
	if added := q.findAdded(e.File); added != "" {
		return added
	}
	root := q.index.Root
	if q.Origin != nil {
		root = q.Origin.Dir
	}
	if stored := filepath.Join(root, e.File); osfile.Exists(stored) {
		return stored
	}
	return e.Name
}

// adviseRollback adds to refusal the command that rolls back packages, unless a caller
// gives that advice.
func (q *Request) adviseRollback(refusal error, packages []string) error {
	if q.Origin != nil {
		return refusal // The caller advises one command for all indexes.
	}
	return AdviseRollback(refusal, q.rollbackCommand(packages...))
}

// AdviseRollback adds to refusal the advice to run the given rollback command.
func AdviseRollback(refusal error, command string) error {
	return failure.Advise(refusal, "if the newest published version is bad, an admin runs `%s`, which withdraws that version and goes back", command)
}

func (q *Request) rollbackCommand(packages ...string) string {
	command := append([]string{"rollback"}, packages...)
	if q.Origin != nil {
		command = slices.Concat(command, q.Origin.Name.Flags(), q.Origin.Place)
	} else {
		command = append(command, q.IndexName.Flags()...)
	}
	return q.Invocation.Here(command...)
}

// Stored returns all versions of the named packages that the repository in dir stores for
// the index, whether or not they are listed.
func (t Target) Stored(dir string, packages []string) ([]repodir.Package, error) {
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return nil, err
	}
	return repodir.Stored(dir, format.Name, t.PublishedAs(format), packages)
}

// ReadPackage describes a package file, with the entry that package publish would give it in the index.
func (t Target) ReadPackage(file string) (repodir.Package, error) {
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return repodir.Package{}, err
	}
	return repodir.ReadPackage(format.Name, t.PublishedAs(format), file)
}
