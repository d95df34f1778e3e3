package signindex

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// ownIndexAdvice is the advice for a distribution or a database that the policy does not have.
const ownIndexAdvice = "each %s needs an index of its own, which the admins add with reprosign index add; " +
	"that makes a new key, unless --import-key FILE --shared names the key that users already trust"

// Name names an index of the policy. When it is used to select indexes, an empty field
// matches any value.
type Name struct{ Suite, Index string }

// Flags returns the flags with which a command chooses the index.
func (n Name) Flags() []string {
	var flags []string
	if n.Suite != "" {
		flags = append(flags, "--suite", n.Suite)
	}
	if n.Index != "" {
		flags = append(flags, "--index", n.Index)
	}
	return flags
}

// String returns the name as it appears in messages.
func (n Name) String() string { return fmt.Sprintf("index %s of suite %s", n.Index, n.Suite) }

// Matches reports whether t has the name n. An empty field of n matches any value.
func (n Name) Matches(t Target) bool {
	return Name{cmp.Or(n.Suite, t.Suite.Name), cmp.Or(n.Index, t.Index.Name)} == t.Name()
}

// NameOf returns the name of the index that r requests.
func NameOf(r attest.IndexRequest) Name { return Name{r.Suite, r.Index} }

// Target is an index of the policy.
type Target struct {
	Suite *policy.Suite
	Index *policy.Index
}

// Name returns the complete name of the index.
func (t Target) Name() Name { return Name{t.Suite.Name, t.Index.Name} }

// Targets is a list of candidate indexes. Its methods narrow the list down, and
// describe it in messages.
type Targets []Target

// Filter returns a new list with the indexes for which fits returns true.
func (ts Targets) Filter(fits func(Target) bool) Targets {
	return slices.DeleteFunc(slices.Clone(ts), func(t Target) bool { return !fits(t) })
}

// Prefer is like filter, but returns ts unchanged if no index fits.
func (ts Targets) Prefer(fits func(Target) bool) Targets {
	if some := ts.Filter(fits); len(some) > 0 {
		return some
	}
	return ts
}

// describeFlags returns the command-line flags that select each index, as alternatives for
// a message.
func (ts Targets) describeFlags() string {
	var all []string
	for _, t := range ts {
		all = append(all, "--suite "+t.Suite.Name+" --index "+t.Index.Name)
	}
	return strings.Join(all, ", or ")
}

// describeExpected returns the published name and the architecture that the policy sets for
// each index, for a message.
func (ts Targets) describeExpected() string {
	var all []string
	for _, t := range ts {
		text := t.Name().String() + " is"
		if t.Index.PublishedAs != "" {
			text += fmt.Sprintf(" published as %q", t.Index.PublishedAs)
		}
		if t.Index.Architecture != "" {
			text += " for " + t.Index.Architecture
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

// Single returns the only index in ts, which must not be empty. If there are several, it
// returns a usage error that begins with subject, which describes the file or directory.
func (ts Targets) Single(subject string) (Target, error) {
	if len(ts) > 1 {
		return Target{}, failure.Advise(failure.Usagef("%s could be any of %d indexes", subject, len(ts)), "choose one: %s", ts.describeFlags())
	}
	return ts[0], nil
}

// RequestableBy returns the indexes of ts that the named publisher may request.
func (ts Targets) RequestableBy(name string) Targets {
	return ts.Filter(func(t Target) bool { return t.mayRequest(name) })
}

func (t Target) mayRequest(name string) bool { return slices.Contains(t.Index.Publishers, name) }

// AllowedIndexes returns the indexes that match format and n, and that the publisher may
// request. An empty format matches any index. If there is no such index, it returns an
// error with advice.
func AllowedIndexes(c *publisher.Client, format policy.IndexFormat, n Name) (Targets, error) {
	if key, err := c.Policy.PublisherKey(c.Name); err != nil || key.Fingerprint() != c.Key.Fingerprint() {
		return nil, failure.Advise(failure.Newf(failure.Denied, "policy %d has no publisher %s with this key", c.Policy.Serial, c.Name), "check the settings name and key")
	}
	if n.Suite != "" && n.Index != "" {
		s, x, err := c.Policy.AdmitIndex(c.Name, n.Suite, n.Index)
		if err != nil {
			return nil, failure.Advise(failure.New(failure.Denied, err), "%s", MissingIndexAdvice(c, format, n))
		}
		if format != "" && x.Format != format {
			return nil, failure.Usagef("%v is for %s, not for %s", n, x.Format, format)
		}
		return Targets{{s, x}}, nil
	}
	all := TargetsOf(&c.Policy.Policy, format).RequestableBy(c.Name).Filter(n.Matches)
	if len(all) > 0 {
		return all, nil
	}
	wanted := "index"
	if n.Index != "" {
		wanted = fmt.Sprintf("index %q", n.Index)
	} else if n.Suite != "" {
		wanted = fmt.Sprintf("index of suite %q", n.Suite)
	}
	return nil, failure.Advise(failure.Newf(failure.Denied, "policy %d has no %s for %s that %s may request", c.Policy.Serial, wanted, cmp.Or(format, policy.IndexFormat(indexformat.Names())), c.Name),
		"%s", MissingIndexAdvice(c, format, n))
}

// Choose returns the policy's entry for the index file x. It considers the indexes
// that match n and that the publisher may request. It narrows them down by the name of x
// (the Codename or Suite of a Release file, or the file name of a database), and by the
// evidence of an earlier signature beside x.
//
// It returns an error if no index fits, or more than one. That error does not contain the
// path of x, because hooks pass the path of a temporary copy.
func Choose(c *publisher.Client, x *Index, n Name) (Target, error) {
	all, err := AllowedIndexes(c, x.Format.Name, n)
	if err != nil {
		return Target{}, err
	}
	// Only rpm sets SignerReadsPackages. Its index has no name, so only earlier evidence
	// can tell which index x is.
	if x.Format.SignerReadsPackages {
		return all.Prefer(x.wasSignedAs()).Single("repomd.xml")
	}
	// A pacman database does not contain its name.
	if x.Format.Unnamed {
		return chooseForDatabase(x, all, n.Index != "")
	}
	return chooseForRelease(x, all)
}

// chooseForRelease selects from candidates the index for the apt Release file x, by its
// Codename and Suite.
func chooseForRelease(x *Index, candidates Targets) (Target, error) {
	codename := x.Parsed.Codename
	suite := x.Parsed.Suite
	isCalled := x.Parsed.IsCalled
	found := candidates.Filter(func(t Target) bool { return isCalled(t.Index.PublishedAs) }).
		Prefer(func(t Target) bool { return t.Index.PublishedAs == codename })
	if len(found) == 0 {
		// Fall back to the indexes without published_as, even if their names do not match.
		// The signer catches a wrong guess if the index was signed before, because it
		// refuses a Release file whose name differs from that of its predecessor.
		found = candidates.Filter(func(t Target) bool { return t.Index.PublishedAs == "" }).
			Prefer(func(t Target) bool { return isCalled(t.Suite.Name) }).
			Prefer(func(t Target) bool { return isCalled(t.Index.Name) }).
			Prefer(func(t Target) bool { return t.Suite.Name == codename || t.Index.Name == codename })
	}
	if len(found) == 0 {
		return Target{}, failure.Advise(failure.Newf(failure.Denied, "the Release file is for %q, but %s", cmp.Or(codename, suite), candidates.describeExpected()),
			ownIndexAdvice, "distribution")
	}
	return found.Prefer(x.wasSignedAs()).Single(fmt.Sprintf("the Release file of %q", cmp.Or(codename, suite)))
}

// chooseForDatabase selects from candidates the index for the pacman database x. It does
// not guess, because the signer cannot see the name of a database and would not detect a
// mistake. isNamedByUser is true if the user has passed the name of the index.
func chooseForDatabase(x *Index, candidates Targets, isNamedByUser bool) (Target, error) {
	listing, err := x.readDatabase()
	if err != nil {
		return Target{}, err
	}
	_, name, _ := SplitName(x.Path, PackagesKind)
	architectures := listing.Architectures()
	// Exclude the indexes whose published name or architecture, if set, contradicts x.
	possible := candidates.Filter(func(t Target) bool {
		architecture := t.Index.Architecture
		return cmp.Or(t.Index.PublishedAs, name) == name && !slices.ContainsFunc(architectures, func(a string) bool { return a != cmp.Or(architecture, a) })
	})
	description := strings.Join(append([]string{"database " + name}, architectures...), " for ")
	if len(possible) == 0 {
		return Target{}, failure.Advise(failure.Newf(failure.Denied, "this is %s, but %s", description, candidates.describeExpected()), ownIndexAdvice, "database")
	}
	wasSignedAs := x.wasSignedAs()
	// Require a positive sign: the user has named the index, or it has the database's name.
	// Failing that, accept an index as which x was signed before.
	found := possible.Filter(func(t Target) bool { return isNamedByUser || cmp.Or(t.Index.PublishedAs, t.Index.Name) == name })
	if len(found) == 0 {
		found = possible.Filter(wasSignedAs)
	}
	if len(found) == 0 {
		return Target{}, failure.Advise(failure.Usagef("this is %s, and no index of the policy has this name", description),
			"if it is one of these, choose it: %s; otherwise "+ownIndexAdvice, possible.describeFlags(), "database")
	}
	// Break a tie by architecture, then by an earlier signature, and then in favor of an
	// index that sets "published_as".
	return found.Prefer(func(t Target) bool { return slices.Contains(architectures, t.Index.Architecture) }).
		Prefer(wasSignedAs).Prefer(func(t Target) bool { return t.Index.PublishedAs != "" }).Single(description)
}

// wasSignedAs returns a predicate that reports whether evidence stored beside x is about
// the given index.
func (x *Index) wasSignedAs() func(Target) bool {
	dir, name, _ := SplitName(x.Path, PackagesKind)
	places := []string{x.Format.EvidencePath(x.Path)}
	if x.Format.FilesDatabase {
		places = append(places, dir+name+PackagesKind+indexformat.EvidenceEnding)
	}
	if target, err := os.Readlink(x.Path); err == nil {
		places = append(places, filepath.Join(dir, target)+indexformat.EvidenceEnding)
	}
	var names []Name
	for _, place := range places {
		if _, request, err := ReadEvidence(place); err == nil {
			names = append(names, NameOf(request))
		}
	}
	return func(t Target) bool { return slices.Contains(names, t.Name()) }
}

// ReadEvidence parses the index evidence at path, and the request in it. It verifies
// nothing.
func ReadEvidence(path string) (*evidence.IndexBundle, attest.IndexRequest, error) {
	data, err := userfile.ReadFile(path, evidence.MaxBundle)
	if err != nil {
		return nil, attest.IndexRequest{}, err
	}
	bundle, err := evidence.ParseIndex(data)
	if err != nil {
		return nil, attest.IndexRequest{}, err
	}
	request, err := attest.ParseIndexRequest(bundle.Request.Payload)
	return bundle, request, err
}

// PublishedAs returns the name by which clients know the index: the distribution for apt,
// the database for pacman, or the directory repodata for rpm.
func (t Target) PublishedAs(format *indexformat.Format) string {
	// The format is rpm.
	if format.SignerReadsPackages {
		return repodir.Repodata
	}
	// The format is pacman.
	if format.Unnamed {
		return cmp.Or(t.Index.PublishedAs, t.Index.Name)
	}
	return cmp.Or(t.Index.PublishedAs, t.Suite.Name)
}

// OwnerOf returns the name of the policy's index that found belongs to. It reads the name
// from found.Note, the request of a pending index, which is an index that was written but
// neither published nor discarded. Without such a request, it reads the evidence of the
// published index. It returns the zero value if neither can be read.
func OwnerOf(found repodir.Found, format *indexformat.Format) Name {
	request, err := attest.ParseIndexRequest(found.Note)
	if err != nil {
		_, request, _ = ReadEvidence(format.EvidencePath(found.Current))
	}
	return NameOf(request)
}

// IsIn reports whether dir has a repository that belongs to the index t, according to
// [OwnerOf].
func (t Target) IsIn(dir string) bool {
	format, err := indexformat.Lookup(t.Index.Format)
	return err == nil && slices.ContainsFunc(repodir.Find(dir, format.Name), func(found repodir.Found) bool {
		return OwnerOf(found, format) == t.Name()
	})
}

// FindIn returns the repository in dir that a run for t would continue, and reports whether
// there is one. A repository with t's published name also qualifies if its evidence is
// damaged. If the policy has renamed the index, the result may have the earlier name.
func (t Target) FindIn(dir string) (own repodir.Found, isThere bool) {
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return own, false
	}
	for _, found := range repodir.Find(dir, format.Name) {
		owner := OwnerOf(found, format)
		isOwn := owner == t.Name()
		if found.Name == t.PublishedAs(format) && (isOwn || owner == Name{}) {
			return found, true
		}
		if isOwn {
			own = found
			isThere = true
		}
	}
	return own, isThere
}
