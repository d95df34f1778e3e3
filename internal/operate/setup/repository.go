package setup

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// firstRule is the rule of a new index unless somebody names another. The stricter ones would
// refuse the first index of a repository that exists, because nothing in it is rebuilt yet.
const firstRule = attest.IndexReport

// usualRule returns the rule of the first index if no flag names one. With tag keys, any other rule
// than all could admit packages that come from no signed tag.
func (a Answers) usualRule() attest.IndexRule {
	if a.Git {
		return attest.IndexAll
	}
	return firstRule
}

// checkRepository says which answer about the repository cannot be used.
func (a Answers) checkRepository() error {
	if a.Repository == "" {
		if a.Rule != "" || a.PublishedAs != "" || a.Shared {
			return fmt.Errorf("--rule, --published-as and --shared require --repository %s", indexformat.Names())
		}
		return nil
	}
	if _, err := a.format(); err != nil {
		return fmt.Errorf("repository: %w", err)
	}
	if !slices.Contains(attest.IndexRules(), a.Index().Rule) {
		return fmt.Errorf("unknown rule %q, expected one of %v", a.Rule, attest.IndexRules())
	}
	if len(a.PublishedAs) > attest.MaxText || strings.ContainsFunc(a.PublishedAs, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return fmt.Errorf("published name %q is not one word, such as trixie or core", a.PublishedAs)
	}
	return nil
}

// format returns the format of the first suite's index, or an error if it has none.
func (a Answers) format() (*indexformat.Format, error) {
	return indexformat.Lookup(policy.IndexFormat(a.Repository))
}

// Index returns the index of the first suite. It is named after its format.
func (a Answers) Index() policy.Index {
	x := policy.Index{
		Name: a.Repository, Format: policy.IndexFormat(a.Repository), Rule: cmp.Or(attest.IndexRule(a.Rule), a.usualRule()),
		PublishedAs: a.PublishedAs, Publishers: []string{publisherName}, Relations: true, KeepExempted: true,
	}
	// An index that does not state its own name would otherwise be published under the format's.
	if format, err := a.format(); err == nil && format.Unnamed {
		x.PublishedAs = cmp.Or(a.PublishedAs, a.Suite)
	}
	return x
}

// OneKey reports whether the key of the files signs the index too. An imported key must sign
// both if clients verify both with the key that they trust.
func (a Answers) OneKey() bool {
	format, err := a.format()
	return a.Shared || a.Imported && err == nil && format.ClientsVerifyPackages
}

// FilesKey returns the key that signs the files of the first suite. If clients know only the
// key of the index, an imported key is for that, and the files get a new one.
func (a Answers) FilesKey() SigningKey {
	k := suiteKey(a.Suite, a.UserID)
	k.Type = a.KeyType
	k.Imported = a.Imported && (a.Repository == "" || a.OneKey())
	if a.Git && !k.Imported { // The key signs rpm headers too, and older versions of rpm lack Ed25519.
		k.Type = cmp.Or(k.Type, RSA4096)
	}
	return k
}

// IndexKey returns the key that signs the index of the first suite.
func (a Answers) IndexKey() SigningKey {
	if a.OneKey() {
		return a.FilesKey()
	}
	k := indexKey(a.Suite, a.Index().Name, a.UserID)
	k.Type = a.KeyType
	k.Imported = a.Imported
	return k
}

// Keys returns the keys that the HSM gets.
func (a Answers) Keys() []SigningKey {
	if !a.HasSigner() {
		return nil
	}
	if a.Repository == "" || a.OneKey() {
		return []SigningKey{a.FilesKey()}
	}
	return []SigningKey{a.FilesKey(), a.IndexKey()}
}

// Repository is what the owner of an index needs to know about its clients.
type Repository struct {
	Index       policy.Index
	Certificate string // file that clients need

	ClientConfig []string // lines for the configuration of clients

	// KeepsClients says that clients which trust the key need no change.
	KeepsClients bool
	// SharesKey says that the key had another use before, after which its file is named.
	SharesKey bool
}

// newRepository describes an index with its certificate. Existing says that the key is not new, and
// signsPackages that it signs the files of the suite too.
func newRepository(suite string, x policy.Index, c Certificate, existing, signsPackages bool) (Repository, error) {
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
		Index: x, Certificate: c.File, ClientConfig: config,
		KeepsClients: existing && (signsPackages || !format.ClientsVerifyPackages),
	}, nil
}

// FirstRepository describes the index of an installation that is complete and has one.
func (in Installation) FirstRepository() (Repository, error) {
	c, err := readCertificate(in.certificateOf(in.IndexKey().ID))
	if err != nil {
		return Repository{}, err
	}
	return newRepository(in.Suite, in.Index(), c, in.Imported, in.OneKey())
}
