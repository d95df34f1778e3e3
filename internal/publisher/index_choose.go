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

// IndexName names an index of the policy. When it is used to select indexes, an empty field
// matches any value.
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

// String returns the name as it appears in messages.
func (n IndexName) String() string { return fmt.Sprintf("index %s of suite %s", n.Index, n.Suite) }

// matches reports whether t has the name n. An empty field of n matches any value.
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

// indexTargets is a list of candidate indexes. Its methods narrow the list down, and
// describe it in messages.
type indexTargets []IndexTarget

// filter returns a new list with the indexes for which fits returns true.
func (ts indexTargets) filter(fits func(IndexTarget) bool) indexTargets {
	return slices.DeleteFunc(slices.Clone(ts), func(t IndexTarget) bool { return !fits(t) })
}

// prefer is like filter, but returns ts unchanged if no index fits.
func (ts indexTargets) prefer(fits func(IndexTarget) bool) indexTargets {
	if some := ts.filter(fits); len(some) > 0 {
		return some
	}
	return ts
}

// describeFlags returns the command-line flags that select each index, as alternatives for
// a message.
func (ts indexTargets) describeFlags() string {
	var all []string
	for _, t := range ts {
		all = append(all, "--suite "+t.Suite.Name+" --index "+t.Index.Name)
	}
	return strings.Join(all, ", or ")
}

// describeExpected returns the published name and the architecture that the policy sets for
// each index, for a message.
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

// single returns the only index in ts, which must not be empty. If there are several, it
// returns a usage error that begins with subject, which describes the file or directory.
func (ts indexTargets) single(subject string) (IndexTarget, error) {
	if len(ts) > 1 {
		return IndexTarget{}, failure.Advise(failure.Usagef("%s could be any of %d indexes", subject, len(ts)), "choose one: %s", ts.describeFlags())
	}
	return ts[0], nil
}

func (c *Client) mayRequest(t IndexTarget) bool { return slices.Contains(t.Index.Publishers, c.Name) }

// allowedIndexes returns the indexes that match format and n, and that the publisher may
// request. An empty format matches any index. If there is no such index, it returns an
// error with advice.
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

// ChooseIndex returns the policy's entry for the index file x. It considers the indexes
// that match n and that the publisher may request. It narrows them down by the name of x
// (the Codename or Suite of a Release file, or the file name of a database), and by the
// evidence of an earlier signature beside x.
//
// It returns an error if no index fits, or more than one. That error does not contain the
// path of x, because hooks pass the path of a temporary copy.
func (c *Client) ChooseIndex(x *Index, n IndexName) (IndexTarget, error) {
	all, err := c.allowedIndexes(x.format.Name, n)
	if err != nil {
		return IndexTarget{}, err
	}
	// Only rpm sets SignerReadsPackages. Its index has no name, so only earlier evidence
	// can tell which index x is.
	if x.format.SignerReadsPackages {
		return all.prefer(x.wasSignedAs()).single("repomd.xml")
	}
	// A pacman database does not contain its name.
	if x.format.Unnamed {
		return chooseForDatabase(x, all, n.Index != "")
	}
	return chooseForRelease(x, all)
}

// chooseForRelease selects from candidates the index for the apt Release file x, by its
// Codename and Suite.
func chooseForRelease(x *Index, candidates indexTargets) (IndexTarget, error) {
	codename := x.parsed.Codename
	suite := x.parsed.Suite
	isCalled := x.parsed.IsCalled
	found := candidates.filter(func(t IndexTarget) bool { return isCalled(t.Index.PublishedAs) }).
		prefer(func(t IndexTarget) bool { return t.Index.PublishedAs == codename })
	if len(found) == 0 {
		// Fall back to the indexes without published_as, even if their names do not match.
		// The signer catches a wrong guess if the index was signed before, because it
		// refuses a Release file whose name differs from that of its predecessor.
		found = candidates.filter(func(t IndexTarget) bool { return t.Index.PublishedAs == "" }).
			prefer(func(t IndexTarget) bool { return isCalled(t.Suite.Name) }).
			prefer(func(t IndexTarget) bool { return isCalled(t.Index.Name) }).
			prefer(func(t IndexTarget) bool { return t.Suite.Name == codename || t.Index.Name == codename })
	}
	if len(found) == 0 {
		return IndexTarget{}, failure.Advise(failure.Newf(failure.Denied, "the Release file is for %q, but %s", cmp.Or(codename, suite), candidates.describeExpected()),
			ownIndexAdvice, "distribution")
	}
	return found.prefer(x.wasSignedAs()).single(fmt.Sprintf("the Release file of %q", cmp.Or(codename, suite)))
}

// chooseForDatabase selects from candidates the index for the pacman database x. It does
// not guess, because the signer cannot see the name of a database and would not detect a
// mistake. isNamedByUser is true if the user has passed the name of the index.
func chooseForDatabase(x *Index, candidates indexTargets, isNamedByUser bool) (IndexTarget, error) {
	listing, err := x.readDatabase()
	if err != nil {
		return IndexTarget{}, err
	}
	_, name, _ := splitName(x.path, packagesKind)
	architectures := listing.Architectures()
	// Exclude the indexes whose published name or architecture, if set, contradicts x.
	possible := candidates.filter(func(t IndexTarget) bool {
		architecture := t.Index.Architecture
		return cmp.Or(t.Index.PublishedAs, name) == name && !slices.ContainsFunc(architectures, func(a string) bool { return a != cmp.Or(architecture, a) })
	})
	description := strings.Join(append([]string{"database " + name}, architectures...), " for ")
	if len(possible) == 0 {
		return IndexTarget{}, failure.Advise(failure.Newf(failure.Denied, "this is %s, but %s", description, candidates.describeExpected()), ownIndexAdvice, "database")
	}
	wasSignedAs := x.wasSignedAs()
	// Require a positive sign: the user has named the index, or it has the database's name.
	// Failing that, accept an index as which x was signed before.
	found := possible.filter(func(t IndexTarget) bool { return isNamedByUser || cmp.Or(t.Index.PublishedAs, t.Index.Name) == name })
	if len(found) == 0 {
		found = possible.filter(wasSignedAs)
	}
	if len(found) == 0 {
		return IndexTarget{}, failure.Advise(failure.Usagef("this is %s, and no index of the policy has this name", description),
			"if it is one of these, choose it: %s; otherwise "+ownIndexAdvice, possible.describeFlags(), "database")
	}
	// Break a tie by architecture, then by an earlier signature, and then in favor of an
	// index that sets "published_as".
	return found.prefer(func(t IndexTarget) bool { return slices.Contains(architectures, t.Index.Architecture) }).
		prefer(wasSignedAs).prefer(func(t IndexTarget) bool { return t.Index.PublishedAs != "" }).single(description)
}

// wasSignedAs returns a predicate that reports whether evidence stored beside x is about
// the given index.
func (x *Index) wasSignedAs() func(IndexTarget) bool {
	dir, name, _ := splitName(x.path, packagesKind)
	places := []string{x.format.EvidencePath(x.path)}
	if x.format.FilesDatabase {
		places = append(places, dir+name+packagesKind+indexformat.EvidenceEnding)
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

// readEvidence parses the index evidence at path, and the request in it. It verifies
// nothing.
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
