package setup

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// firstIndexRule returns the default rule of an installation's first index. A rule says
// which packages of an index must be rebuilt. An imported key belongs to an existing
// repository, which any rule but "report" would refuse, because none of its packages is
// rebuilt yet. A suite with tag keys gets no such exception, because it must list only
// packages from signed tags.
func firstIndexRule(importsKey, hasTagKeys bool) attest.IndexRule {
	if importsKey && !hasTagKeys {
		return attest.IndexReport
	}
	return attest.IndexAll
}

// strictestRule returns the strictest rule of the indexes in p, or "" if p has no index.
func strictestRule(p *policy.Policy) (strictest attest.IndexRule) {
	rules := attest.IndexRules() // from the weakest to the strictest
	for _, s := range p.Suites {
		for _, x := range s.Indexes {
			if slices.Index(rules, x.Rule) > slices.Index(rules, strictest) {
				strictest = x.Rule
			}
		}
	}
	return strictest
}

// checkRepository returns an error if one of the user's answers to reprosign init about the
// repository is invalid.
func (a Answers) checkRepository() error {
	if a.Repository == "" {
		if a.Rule != "" || a.PublishedAs != "" || a.Shared {
			return fmt.Errorf("--rule, --published-as and --shared require --repository %s", indexformat.Names())
		}
		return nil
	}
	names := strings.Split(a.Repository, ",")
	for i, name := range names {
		if _, err := indexformat.Lookup(policy.IndexFormat(name)); err != nil {
			return fmt.Errorf("repository: %w", err)
		}
		if slices.Contains(names[:i], name) {
			return fmt.Errorf("repository: %s is named twice", name)
		}
	}
	if a.PublishedAs != "" && a.publishedAs() == "" {
		return fmt.Errorf("an index for %s has no published name; leave out --published-as", a.Repository)
	}
	if !slices.Contains(attest.IndexRules(), a.rule()) {
		return fmt.Errorf("unknown rule %q, expected one of %v", a.Rule, attest.IndexRules())
	}
	if len(a.PublishedAs) > attest.MaxText || strings.ContainsFunc(a.PublishedAs, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return fmt.Errorf("published name %q is not one word, such as trixie or core", a.PublishedAs)
	}
	return nil
}

func (a Answers) rule() attest.IndexRule {
	return cmp.Or(attest.IndexRule(a.Rule), firstIndexRule(a.Imported, a.Git))
}

// formats returns the formats of the first suite's indexes. It skips unknown names, which
// [Answers.Check] rejects.
func (a Answers) formats() []*indexformat.Format {
	var formats []*indexformat.Format
	for name := range strings.SplitSeq(a.Repository, ",") {
		if format, err := indexformat.Lookup(policy.IndexFormat(name)); err == nil {
			formats = append(formats, format)
		}
	}
	return formats
}

// HasIndex reports whether the first suite has an index of a format.
func (a Answers) HasIndex(name policy.IndexFormat) bool {
	return slices.ContainsFunc(a.formats(), func(f *indexformat.Format) bool { return f.Name == name })
}

// Indexes returns the indexes of the first suite. Each is named after its format.
func (a Answers) Indexes() []policy.Index {
	var indexes []policy.Index
	for _, format := range a.formats() {
		x := policy.Index{Name: string(format.Name), Format: format.Name, Rule: a.rule(), Publishers: []string{publisherName}, KeepExempted: true}
		// For rpm, the signer itself compares each index entry with its package. For other
		// formats, rebuilders vote on a package's relations, such as its dependencies.
		if !format.SignerReadsPackages {
			x.Relations = true
			x.PublishedAs = a.PublishedAs
		}
		// A pacman database does not state its own name, and would otherwise be published
		// under the name of the format.
		if format.SelfContained {
			x.PublishedAs = cmp.Or(a.PublishedAs, a.Suite)
		}
		indexes = append(indexes, x)
	}
	return indexes
}

// publishedAs returns the first nonempty PublishedAs among a.Indexes, or "". That is the
// name by which clients know an index, such as trixie or core.
func (a Answers) publishedAs() (name string) {
	for _, x := range a.Indexes() {
		name = cmp.Or(name, x.PublishedAs)
	}
	return name
}

// OneKey reports whether one key signs both the files and the indexes. That is so if the
// user passed --shared. It is also so if the key is imported, and clients use the key that
// they trust for the index to verify packages too.
func (a Answers) OneKey() bool {
	verifiesPackages := func(f *indexformat.Format) bool { return f.ClientsVerifyPackages }
	return a.Shared || a.Imported && slices.ContainsFunc(a.formats(), verifiesPackages)
}

// signsRPMHeaders reports whether the first suite signs the headers of rpm packages.
func (a Answers) signsRPMHeaders() bool { return a.Git || a.HasIndex(policy.IndexRPM) }

// FilesKey returns the key that signs the files of the first suite. If clients verify only
// the index, an imported key is used for the index, and the files get a new key.
func (a Answers) FilesKey() SigningKey {
	k := suiteKey(a.Suite, a.UserID)
	k.Type = a.KeyType
	k.Imported = a.Imported && (a.Repository == "" || a.OneKey())
	if a.signsRPMHeaders() && !k.Imported { // Older versions of rpm lack Ed25519.
		k.Type = cmp.Or(k.Type, RSA4096)
	}
	return k
}

// IndexKey returns the key that signs one of [Answers.Indexes].
func (a Answers) IndexKey(x policy.Index) SigningKey {
	if a.OneKey() {
		return a.FilesKey()
	}
	k := indexKey(a.Suite, x.Name, a.UserID)
	k.Type = a.KeyType
	k.Imported = a.Imported
	if x.Format == policy.IndexRPM { // zypper imports this key into rpm's database.
		k.Type = cmp.Or(k.Type, RSA4096)
	}
	return k
}

// Keys returns the signing keys that init creates or imports, beginning with
// [Answers.FilesKey].
func (a Answers) Keys() []SigningKey {
	if !a.HasSigner() {
		return nil
	}
	keys := []SigningKey{a.FilesKey()}
	for _, x := range a.Indexes() {
		keys = append(keys, a.IndexKey(x))
	}
	return slices.Compact(keys)
}

// Repository holds the information that the owner of an index needs to configure its
// clients.
type Repository struct {
	Suite       string
	Index       policy.Index
	Certificate string // file that clients need

	ClientConfig []string // lines for the configuration of clients; nil if only reprosign trust export can write them

	// KeepsClients is true if clients that already trust the key need no change.
	KeepsClients bool
	// SharesKey is true if the key was added with --shared and already had another use in
	// the policy. The name of the file Certificate then reflects that other use.
	SharesKey bool
}

// newRepository describes the index x, which is signed with c. keyExisted is true if the
// key is not new, and signsPackages if it signs the files of the suite too.
func newRepository(suite string, x policy.Index, c Certificate, keyExisted, signsPackages bool) (Repository, error) {
	format, err := indexformat.Lookup(x.Format)
	if err != nil {
		return Repository{}, err
	}
	texts, err := instructionsFor(x.Format)
	if err != nil {
		return Repository{}, err
	}
	config := texts.clientConfig(client{suite, x, filepath.Base(c.File), c.PrimaryFingerprint(), signsPackages})
	return Repository{
		Suite: suite, Index: x, Certificate: c.File, ClientConfig: config,
		KeepsClients: keyExisted && (signsPackages || !format.ClientsVerifyPackages),
	}, nil
}

// FirstRepositories describes the indexes of an installation that is complete.
func (in Installation) FirstRepositories() ([]Repository, error) {
	var repositories []Repository
	for _, x := range in.Indexes() {
		c, err := readCertificate(in.certificateOf(in.IndexKey(x).ID))
		if err != nil {
			return nil, err
		}
		r, err := newRepository(in.Suite, x, c, in.Imported, in.OneKey())
		if err != nil {
			return nil, err
		}
		repositories = append(repositories, r)
	}
	return repositories, nil
}
