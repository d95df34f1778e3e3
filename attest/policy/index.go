package policy

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// IndexFormat is the file format of a repository index.
type IndexFormat string

// The index formats that a signer can read.
const (
	IndexApt    IndexFormat = "apt"    // a Release file with its lists of packages
	IndexPacman IndexFormat = "pacman" // a database
	IndexRPM    IndexFormat = "rpm"    // repomd.xml with its lists of packages, for dnf and zypper
)

// formatFeatures lists the optional policy members that are allowed with an index format.
type formatFeatures struct {
	validity, unchecked, architecture, relations, publishedAs bool // the fields of [Index] with these names
	// archive is true if an [Archive] may have this format. If components is true, such an
	// archive must list components; otherwise it must not.
	archive, components bool
}

// indexFormats are the formats that a policy may name. Package internal/repo/indexformat describes them.
var indexFormats = map[IndexFormat]formatFeatures{
	IndexApt:    {validity: true, unchecked: true, relations: true, publishedAs: true, archive: true, components: true},
	IndexPacman: {architecture: true, relations: true, publishedAs: true, archive: true},
	IndexRPM:    {},
}

// IndexFormats returns all formats that an [Index] may have, sorted.
func IndexFormats() []IndexFormat { return slices.Sorted(maps.Keys(indexFormats)) }

// Index describes a repository index that the suite's signers sign, and the requirements
// that it must meet. It is signed with the certificates that have the use [UseIndex] and
// name this index.
type Index struct {
	// Also lists other suites whose decisions count for the packages in this index. This
	// lets a package move from a testing suite to a stable suite without a rebuild.
	Also []string `json:"also,omitzero"`
	// Architecture is the architecture that all packages in a pacman database must have,
	// unless theirs is "any". It distinguishes databases with the same name. If it is
	// empty, a database must share an architecture with the last signed database of this
	// index, unless either has no architecture-specific packages.
	Architecture string `json:"architecture,omitzero"`
	// ExemptNames lets the index list the packages of an [attest.NameExemption] without a decision.
	ExemptNames bool        `json:"exemptNames,omitzero"`
	Format      IndexFormat `json:"format"`
	// KeepExempted extends the effect of the admins' statements about a file, unless they
	// rest on a stolen key. A file that is already listed may stay after the end of its
	// exemption (the admins' temporary permission to list it without a decision). And a
	// version that an admin has withdrawn no longer blocks lower versions.
	KeepExempted bool   `json:"keepExempted,omitzero"`
	Name         string `json:"name"`
	// PublishedAs is the name by which clients know the index: the Codename or Suite of a
	// Release file, or the name of a pacman database. If it is empty, a Release file must
	// have the same name as the previous Release file, and a database has the name of the
	// index.
	PublishedAs string   `json:"publishedAs,omitzero"`
	Publishers  []string `json:"publishers"` // who may request it
	// Relations makes the signer compare an index entry's relations, such as its
	// dependencies, with those that the rebuilders read from the package. That is not
	// possible for a package without a decision, or one that was decided before the policy
	// required this. See [attest.DeriveRelations].
	Relations bool `json:"relations,omitzero"`
	// Rule selects the packages that need a decision: none, the new ones, or all.
	Rule attest.IndexRule `json:"rule"`
	// Unchecked holds patterns ([path.Match]) for files that apt's Release file lists but
	// that may be missing from the repository that the signer reads. The content that
	// clients get for a missing file is not checked.
	Unchecked []string `json:"unchecked,omitzero"`
	// Validity is the longest time from a Release file's Date to its Valid-Until. If it is
	// set, a Release file without Valid-Until is refused. See [Index.LongestValidity].
	Validity Seconds `json:"validity,omitzero"`
}

// MaxIndexes bounds the indexes of a suite.
const MaxIndexes = 32

// usesIndexes reports whether the policy has indexes, index certificates or shared
// certificates, which require format 2.
func (p *Policy) usesIndexes() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool {
		return s.Indexes != nil || slices.ContainsFunc(s.Certificates, func(c Certificate) bool { return c.Use == UseIndex || c.Index != "" || c.Shared })
	})
}

// usesIndexIdentity reports whether any index sets PublishedAs or Architecture.
func (p *Policy) usesIndexIdentity() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool {
		return slices.ContainsFunc(s.Indexes, func(x Index) bool { return x.PublishedAs != "" || x.Architecture != "" })
	})
}

// keepsExempted reports whether one of the policy's indexes has KeepExempted.
func (p *Policy) keepsExempted() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool {
		return slices.ContainsFunc(s.Indexes, func(x Index) bool { return x.KeepExempted })
	})
}

// usesRPMIndex reports whether the policy has an index for dnf and zypper.
func (p *Policy) usesRPMIndex() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool {
		return slices.ContainsFunc(s.Indexes, func(x Index) bool { return x.Format == IndexRPM })
	})
}

// usesSeveralIndexCertificates reports whether an index has more than one certificate.
func (p *Policy) usesSeveralIndexCertificates() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool {
		return slices.ContainsFunc(s.Indexes, func(x Index) bool { return len(s.IndexCertificates(x.Name)) > 1 })
	})
}

// checkIndexes validates the indexes of s, and the certificates that sign them.
func (p Policy) checkIndexes(s *Suite) error {
	if s.Indexes != nil {
		if err := checkCount("indexes", len(s.Indexes), 1, MaxIndexes); err != nil {
			return err
		}
	}
	names := map[string]bool{}
	for i := range s.Indexes {
		x := &s.Indexes[i]
		if err := attest.CheckName(x.Name); err != nil {
			return fmt.Errorf("index: %w", err)
		}
		if names[x.Name] {
			return malformed("two indexes are named %q", x.Name)
		}
		names[x.Name] = true
		if err := p.checkIndex(s, x); err != nil {
			return fmt.Errorf("index %q: %w", x.Name, err)
		}
	}
	for _, c := range s.Certificates {
		if c.Use == UseIndex && !names[c.Index] {
			return malformed("certificate %s: index %q is not one of the suite", c.Fingerprint, clip(c.Index))
		}
	}
	for _, x := range s.Indexes {
		signing := s.IndexCertificates(x.Name)
		if len(signing) < p.minCertificates() || len(signing) > MaxIndexCertificates {
			return malformed("index %q is signed by %d certificates, must be one, or two while its key is replaced", x.Name, len(signing))
		}
		if len(signing) > 1 && signing[0].Fingerprint == signing[1].Fingerprint {
			return malformed("certificate %s is listed twice for index %q", signing[0].Fingerprint, x.Name)
		}
	}
	return nil
}

func (p Policy) checkIndex(s *Suite, x *Index) error {
	allowed, known := indexFormats[x.Format]
	if !known {
		return malformed("format %q, expected one of %v", clip(string(x.Format)), IndexFormats())
	}
	if !slices.Contains(attest.IndexRules(), x.Rule) {
		return malformed("rule %q, expected one of %v", clip(string(x.Rule)), attest.IndexRules())
	}
	if err := checkList("publisher", x.Publishers, attest.CheckName); err != nil {
		return err
	}
	for _, name := range x.Publishers {
		if _, err := p.Publisher(name); err != nil {
			return fmt.Errorf("%w: %w", attest.ErrMalformed, err)
		}
	}
	if x.Also != nil {
		if err := checkList("other suite", x.Also, attest.CheckName); err != nil {
			return err
		}
	}
	for _, name := range x.Also {
		if _, err := p.Suite(name); err != nil || name == s.Name {
			return malformed("also: %q is not another suite of the policy", clip(name))
		}
	}
	if x.Unchecked != nil {
		if err := checkList("unchecked", x.Unchecked, checkFilePattern); err != nil {
			return err
		}
	}
	if x.Validity != 0 && !allowed.validity {
		return malformed("an index for %s has no validity", x.Format)
	}
	if x.Unchecked != nil && !allowed.unchecked {
		return malformed("an index for %s has no unchecked files", x.Format)
	}
	if x.Architecture != "" && !allowed.architecture {
		return malformed("an index for %s has no architecture", x.Format)
	}
	if x.PublishedAs != "" && !allowed.publishedAs {
		return malformed("an index for %s has no published_as, because clients know it only by its URL", x.Format)
	}
	if x.Relations && !allowed.relations {
		return malformed("an index for %s has no member relations, because the signer always compares its entries with the packages", x.Format)
	}
	const most = Seconds(MaxValidity / time.Second)
	if x.Validity < 0 || x.Validity > most {
		return malformed("validity %v, 1s to %v allowed", x.Validity, most)
	}
	return x.checkIdentity()
}

// checkIdentity validates PublishedAs and Architecture, which bind the index to a
// particular published file.
func (x *Index) checkIdentity() error {
	if x.PublishedAs != "" {
		if err := checkWord(x.PublishedAs); err != nil {
			return fmt.Errorf("published_as: %w", err)
		}
	}
	if x.Architecture == "" {
		return nil
	}
	if err := checkWord(x.Architecture); err != nil {
		return fmt.Errorf("architecture: %w", err)
	}
	return nil
}

func checkFilePattern(s string) error {
	if err := checkWord(s); err != nil {
		return err
	}
	if _, err := path.Match(s, ""); err != nil {
		return malformed("%q is not a pattern of file names", clip(s))
	}
	return nil
}

// Index returns the suite's index called name.
func (s *Suite) Index(name string) (*Index, error) {
	for i := range s.Indexes {
		if s.Indexes[i].Name == name {
			return &s.Indexes[i], nil
		}
	}
	return nil, fmt.Errorf("suite %s: %w", s.Name, unknown("index", name))
}

// IndexCertificates returns the certificates that sign the named index, in the policy's
// order. There is usually one, and there are two during a key rotation. There are none if
// the suite has no such index, and there may be none while the policy has no signer.
func (s *Suite) IndexCertificates(index string) []Certificate {
	var signing []Certificate
	for _, c := range s.Certificates {
		if c.Use == UseIndex && c.Index == index {
			signing = append(signing, c)
		}
	}
	return signing
}

// IndexCertificate returns the first of [Suite.IndexCertificates].
func (s *Suite) IndexCertificate(index string) (Certificate, error) {
	if signing := s.IndexCertificates(index); len(signing) > 0 {
		return signing[0], nil
	}
	return Certificate{}, fmt.Errorf("suite %s: certificate of %w", s.Name, unknown("index", index))
}

// AdmitIndex checks that publisher may request a signature for the named index of suite,
// and returns that suite and index. The error message tells the user what to change.
func (p *Policy) AdmitIndex(publisher, suite, index string) (*Suite, *Index, error) {
	if err := p.checkHasSigner(); err != nil {
		return nil, nil, err
	}
	s, err := p.Suite(suite)
	if err != nil {
		return nil, nil, err
	}
	x, err := s.Index(index)
	if err != nil {
		return nil, nil, err
	}
	if !slices.Contains(x.Publishers, publisher) {
		return nil, nil, fmt.Errorf("publisher %q may not request index %q of suite %q; the policy lists its publishers", clip(publisher), x.Name, s.Name)
	}
	return s, x, nil
}

// MayMiss reports whether name matches a pattern in Unchecked. A Release file may list such
// a file although it is missing from the repository that the signer reads.
func (x *Index) MayMiss(name string) bool {
	return slices.ContainsFunc(x.Unchecked, func(pattern string) bool {
		match, _ := path.Match(pattern, name) // checkFilePattern has refused malformed patterns
		return match
	})
}

// LongestValidity returns the longest allowed time from a Release file's Date to its
// Valid-Until: Validity, or [MaxValidity] if that is not set.
func (x *Index) LongestValidity() Seconds {
	return cmp.Or(x.Validity, Seconds(MaxValidity/time.Second))
}

// exemptsNames reports whether any index of the suite honors exemptions by name. With such
// an exemption ([attest.NameExemption]), the admins temporarily let an index list a package
// without a decision to sign it.
func (s *Suite) exemptsNames() bool {
	return slices.ContainsFunc(s.Indexes, func(x Index) bool { return x.ExemptNames })
}

// AdmitNameExemption returns an error unless this policy allows the admins to grant
// exemption x. It verifies no signature.
//
// An index of the suite must set [Index].ExemptNames, which requires policy format 5.
// Programs that do not know exemptions by name cannot read such a policy and stop, so no
// two programs disagree about whether the exemption counts.
func (p *Policy) AdmitNameExemption(x attest.NameExemption) error {
	if x.Log != p.Log.Origin {
		return fmt.Errorf("the exemption is for the log %s, not for %s", x.Log, p.Log.Origin)
	}
	s, err := p.Suite(x.Suite)
	if err != nil {
		return err
	}
	if !s.exemptsNames() {
		return fmt.Errorf("policy %d allows no exemptions by name in suite %s; run reprosign policy edit --exempt-names on --suite %s", p.Serial, s.Name, s.Name)
	}
	return nil
}

// usesExemptNames reports whether any index honors exemptions by name.
func (p *Policy) usesExemptNames() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool { return s.exemptsNames() })
}

// AdmitRollback returns an error unless rollback r names this policy's log, and an existing
// suite and index. A rollback is the admins' permission for an index to offer an earlier
// version of a package again. AdmitRollback verifies no signature.
func (p *Policy) AdmitRollback(r attest.Rollback) error {
	if r.Log != p.Log.Origin {
		return fmt.Errorf("the rollback is for the log %s, not for %s", r.Log, p.Log.Origin)
	}
	s, err := p.Suite(r.Suite)
	if err != nil {
		return err
	}
	_, err = s.Index(r.Index)
	return err
}
