package setup

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// FirstRule is the rule of a new index unless somebody names another. The stricter ones would
// refuse the first index of a repository that exists, because nothing in it is rebuilt yet.
const FirstRule = attest.IndexReport

// checkRepository says which answer about the repository cannot be used.
func (a Answers) checkRepository() error {
	if a.Repository == "" {
		if a.Rule != "" || a.PublishedAs != "" || a.Shared {
			return fmt.Errorf("a rule, a published name and a shared key need a repository: %s or %s", policy.IndexApt, policy.IndexPacman)
		}
		return nil
	}
	if format := policy.IndexFormat(a.Repository); format != policy.IndexApt && format != policy.IndexPacman {
		return fmt.Errorf("repository %q is neither %s nor %s", a.Repository, policy.IndexApt, policy.IndexPacman)
	}
	if !slices.Contains(attest.IndexRules(), a.Index().Rule) {
		return fmt.Errorf("rule %q is none of %v", a.Rule, attest.IndexRules())
	}
	if len(a.PublishedAs) > attest.MaxText || strings.ContainsFunc(a.PublishedAs, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return fmt.Errorf("published name %q is not one word, such as trixie or core", a.PublishedAs)
	}
	return nil
}

// Index returns the index of the first suite. It is named after its format.
func (a Answers) Index() policy.Index {
	x := policy.Index{
		Name: a.Repository, Format: policy.IndexFormat(a.Repository), Rule: cmp.Or(attest.IndexRule(a.Rule), FirstRule),
		PublishedAs: a.PublishedAs, Publishers: []string{publisherName},
	}
	// For apt the first Release file decides, but a database would have the index's name.
	if x.Format == policy.IndexPacman {
		x.PublishedAs = cmp.Or(a.PublishedAs, a.Suite)
	}
	return x
}

// OneKey reports whether the key of the files signs the index too. Users of pacman verify
// both with the key that they trust, so an imported key must sign both.
func (a Answers) OneKey() bool {
	return a.Shared || a.Imported && policy.IndexFormat(a.Repository) == policy.IndexPacman
}

// FilesKey returns the key that signs the files of the first suite. Users of apt know only the
// key of the index, so beside an imported one the files get a new key.
func (a Answers) FilesKey() SigningKey {
	k := SuiteKey(a.Suite, a.UserID)
	k.Imported = a.Imported && (a.Repository == "" || a.OneKey())
	return k
}

// IndexKey returns the key that signs the index of the first suite.
func (a Answers) IndexKey() SigningKey {
	if a.OneKey() {
		return a.FilesKey()
	}
	k := IndexKey(a.Suite, a.Index().Name, a.UserID)
	k.Imported = a.Imported
	return k
}

// Keys returns the keys that the HSM gets.
func (a Answers) Keys() []SigningKey {
	if a.Repository == "" || a.OneKey() {
		return []SigningKey{a.FilesKey()}
	}
	return []SigningKey{a.FilesKey(), a.IndexKey()}
}

// ClientEntry returns the lines that users of an index need, who have a copy of the file with its
// certificate. Fingerprint is that of the certificate's primary key. SignsPackages says that
// the same key signs the files of the suite.
func ClientEntry(suite string, x policy.Index, file, fingerprint string, signsPackages bool) []string {
	file = filepath.Base(file)
	if x.Format == policy.IndexApt {
		return []string{fmt.Sprintf("deb [signed-by=/etc/apt/keyrings/%s] https://repo.example.org/ %s main", file, cmp.Or(x.PublishedAs, suite))}
	}
	// Unless it is told never to look, pacman refuses a package that an unknown key has signed.
	packages, why := "PackageNever", "pacman needs no other signature"
	if signsPackages {
		packages, why = "PackageOptional", "a package's own signature is checked if it has one"
	}
	return []string{
		fmt.Sprintf("# as root, once: pacman-key --add %s && pacman-key --lsign-key %s", file, fingerprint),
		"[" + cmp.Or(x.PublishedAs, x.Name) + "]",
		"# The signed database has the digest of each package; " + why + ".",
		"SigLevel = " + packages + " DatabaseRequired",
		"Server = https://repo.example.org/",
	}
}
