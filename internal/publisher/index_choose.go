package publisher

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
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// ownIndexAdvice is the advice for a distribution or a database that the policy does not have.
const ownIndexAdvice = "each %s needs an index of its own, which the admins add with reprosign index add; " +
	"that makes a new key, unless --import-key FILE --shared names the key that users already trust"

// IndexName names an index of the policy. When an index is chosen, either part may be empty.
type IndexName struct{ Suite, Index string }

// Flags returns the flags with which a command chooses the index.
func (n IndexName) Flags() []string {
	var flags []string
	if n.Suite != "" {
		flags = append(flags, "--suite", n.Suite)
	}
	if n.Index != "" {
		flags = append(flags, "--index", n.Index)
	}
	return flags
}

// String names the index for people.
func (n IndexName) String() string { return fmt.Sprintf("index %s of suite %s", n.Index, n.Suite) }

// matches reports whether an index has those parts of the name that are not empty.
func (n IndexName) matches(t IndexTarget) bool {
	return IndexName{cmp.Or(n.Suite, t.Suite.Name), cmp.Or(n.Index, t.Index.Name)} == t.Name()
}

func indexNameOf(r attest.IndexRequest) IndexName { return IndexName{r.Suite, r.Index} }

// IndexTarget is an index of the policy.
type IndexTarget struct {
	Suite *policy.Suite
	Index *policy.Index
}

// Name returns the complete name of the index.
func (t IndexTarget) Name() IndexName { return IndexName{t.Suite.Name, t.Index.Name} }

// indexTargets are the indexes that a file may be.
type indexTargets []IndexTarget

// filter returns those that fit.
func (ts indexTargets) filter(fits func(IndexTarget) bool) indexTargets {
	return slices.DeleteFunc(slices.Clone(ts), func(t IndexTarget) bool { return !fits(t) })
}

// prefer returns those that fit, or all if none does.
func (ts indexTargets) prefer(fits func(IndexTarget) bool) indexTargets {
	if some := ts.filter(fits); len(some) > 0 {
		return some
	}
	return ts
}

// describeFlags says how a person names one of them.
func (ts indexTargets) describeFlags() string {
	var all []string
	for _, t := range ts {
		all = append(all, "--suite "+t.Suite.Name+" --index "+t.Index.Name)
	}
	return strings.Join(all, ", or ")
}

// describeExpected says which file the policy expects for each of them.
func (ts indexTargets) describeExpected() string {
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

// single returns the only index, of at least one, that a file or directory may be.
func (ts indexTargets) single(what string) (IndexTarget, error) {
	if len(ts) > 1 {
		return IndexTarget{}, failure.Advise(failure.Usagef("%s could be any of %d indexes", what, len(ts)), "choose one: %s", ts.describeFlags())
	}
	return ts[0], nil
}

func (c *Client) mayRequest(t IndexTarget) bool { return slices.Contains(t.Index.Publishers, c.Name) }

// allowedIndexes returns the indexes that the publisher may request and that a name allows: at least
// one. An empty format allows any.
func (c *Client) allowedIndexes(format policy.IndexFormat, n IndexName) (indexTargets, error) {
	if key, err := c.Policy.PublisherKey(c.Name); err != nil || key.Fingerprint() != c.Key.Fingerprint() {
		return nil, failure.Advise(failure.Newf(failure.Denied, "policy %d has no publisher %s with this key", c.Policy.Serial, c.Name), "check the settings name and key")
	}
	if n.Suite != "" && n.Index != "" {
		s, x, err := c.Policy.AdmitIndex(c.Name, n.Suite, n.Index)
		if err != nil {
			return nil, failure.Advise(failure.New(failure.Denied, err), "%s", c.missingIndexAdvice(format, n))
		}
		if format != "" && x.Format != format {
			return nil, failure.Usagef("%v is for %s, not for %s", n, x.Format, format)
		}
		return indexTargets{{s, x}}, nil
	}
	all := targetsOf(&c.Policy.Policy, format).filter(c.mayRequest).filter(n.matches)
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
		"%s", c.missingIndexAdvice(format, n))
}

// ChooseIndex returns the index of the policy that a file is. Of those that the name allows, it is
// the one that the file itself names, or else the one that the evidence beside it is about. Errors
// do not name the path, because hooks pass the path of a temporary copy.
func (c *Client) ChooseIndex(x *Index, n IndexName) (IndexTarget, error) {
	all, err := c.allowedIndexes(x.format.Name, n)
	if err != nil {
		return IndexTarget{}, err
	}
	if x.format.SignerReadsPackages {
		return all.prefer(x.wasSignedAs()).single("repomd.xml")
	}
	if x.format.Unnamed {
		return chooseForDatabase(x, all, n.Index != "")
	}
	return chooseForRelease(x, all)
}

func chooseForRelease(x *Index, all indexTargets) (IndexTarget, error) {
	codename := x.parsed.Codename
	suite := x.parsed.Suite
	isCalled := x.parsed.IsCalled
	found := all.filter(func(t IndexTarget) bool { return isCalled(t.Index.PublishedAs) }).
		prefer(func(t IndexTarget) bool { return t.Index.PublishedAs == codename })
	if len(found) == 0 {
		// One whose names do not fit may be tried: the signer refuses a Release file that has
		// another name than the one before it.
		found = all.filter(func(t IndexTarget) bool { return t.Index.PublishedAs == "" }).
			prefer(func(t IndexTarget) bool { return isCalled(t.Suite.Name) }).
			prefer(func(t IndexTarget) bool { return isCalled(t.Index.Name) }).
			prefer(func(t IndexTarget) bool { return t.Suite.Name == codename || t.Index.Name == codename })
	}
	if len(found) == 0 {
		return IndexTarget{}, failure.Advise(failure.Newf(failure.Denied, "the Release file is for %q, but %s", cmp.Or(codename, suite), all.describeExpected()),
			ownIndexAdvice, "distribution")
	}
	return found.prefer(x.wasSignedAs()).single(fmt.Sprintf("the Release file of %q", cmp.Or(codename, suite)))
}

// chooseForDatabase does not guess, because the signer cannot see the name of a database. named
// says that a person gave the name of the index.
func chooseForDatabase(x *Index, all indexTargets, named bool) (IndexTarget, error) {
	listing, err := x.readDatabase()
	if err != nil {
		return IndexTarget{}, err
	}
	_, name, _ := splitName(x.path, packagesKind)
	architectures := listing.Architectures()
	possible := all.filter(func(t IndexTarget) bool {
		want := t.Index.Architecture
		return cmp.Or(t.Index.PublishedAs, name) == name && !slices.ContainsFunc(architectures, func(a string) bool { return a != cmp.Or(want, a) })
	})
	description := strings.Join(append([]string{"database " + name}, architectures...), " for ")
	if len(possible) == 0 {
		return IndexTarget{}, failure.Advise(failure.Newf(failure.Denied, "this is %s, but %s", description, all.describeExpected()), ownIndexAdvice, "database")
	}
	wasSignedAs := x.wasSignedAs()
	found := possible.filter(func(t IndexTarget) bool { return named || cmp.Or(t.Index.PublishedAs, t.Index.Name) == name })
	if len(found) == 0 {
		found = possible.filter(wasSignedAs)
	}
	if len(found) == 0 {
		return IndexTarget{}, failure.Advise(failure.Usagef("this is %s, and no index of the policy has this name", description),
			"if it is one of these, choose it: %s; otherwise "+ownIndexAdvice, possible.describeFlags(), "database")
	}
	return found.prefer(func(t IndexTarget) bool { return slices.Contains(architectures, t.Index.Architecture) }).
		prefer(wasSignedAs).prefer(func(t IndexTarget) bool { return t.Index.PublishedAs != "" }).single(description)
}

// wasSignedAs returns a test for the index that the evidence beside the file is about.
func (x *Index) wasSignedAs() func(IndexTarget) bool {
	dir, name, ending := splitName(x.path, packagesKind)
	places := []string{x.format.EvidencePath(x.path)}
	if x.format.FilesDatabase {
		places = append(places, dir+name+packagesKind+indexformat.EvidenceEnding)
	}
	if inCopyOfOldHook(x.path) {
		places = append(places, filepath.Join(dir, "..", "current", name+packagesKind+ending+indexformat.EvidenceEnding))
	}
	if target, err := os.Readlink(x.path); err == nil {
		places = append(places, filepath.Join(dir, target)+indexformat.EvidenceEnding)
	}
	var names []IndexName
	for _, place := range places {
		if _, request, err := readEvidence(place); err == nil {
			names = append(names, indexNameOf(request))
		}
	}
	return func(t IndexTarget) bool { return slices.Contains(names, t.Name()) }
}

// readEvidence reads evidence that was verified when it was written.
func readEvidence(path string) (*evidence.IndexBundle, attest.IndexRequest, error) {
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
