package publisher

import (
	"io"
	"io/fs"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// committedTrust is the trust file in the directory from which a tag builds the keyring package.
const committedTrust = "keyring/trust.json"

// warnOfOldKeyring warns if the admins have changed the keys of a suite's index since the project
// committed its keyring. Users who miss a new key get no more updates once the old key is removed.
func (p Progress) warnOfOldKeyring(project fs.FS, current *policy.Version, suiteName string) {
	exported, err := readCommittedPolicy(project)
	if err != nil || exported.Serial >= current.Serial { // Most projects have no such file.
		return
	}
	before, err := exported.Suite(suiteName)
	if err != nil {
		return
	}
	now, err := current.Suite(suiteName)
	if err != nil {
		return
	}
	for _, x := range before.Indexes {
		if x.Format == policy.IndexApt && !slices.Equal(indexKeys(before, x.Name), indexKeys(now, x.Name)) {
			p.Warnf("keyring/ is from policy %d, and the keys of index %s have changed since, so this release does not bring the change to your users", exported.Serial, x.Name)
			p.Hintf("have an admin run reprosign trust export, commit its keyring/, and release another version")
		}
	}
}

// WarnOfMissingTagKey warns if the policy in a project's keyring would refuse the project because of its name.
// That name may come from a Go module or from goreleaser, while the admin has named the repository.
func (p Progress) WarnOfMissingTagKey(project fs.FS, source string) {
	exported, err := readCommittedPolicy(project)
	if err != nil {
		return
	}
	var known []string
	for _, s := range exported.Suites {
		if !slices.Contains(s.Backends, attest.GitBackend) {
			continue
		}
		if !s.SignedTagsOnly || s.TagRule(source) != nil {
			return
		}
		for _, rule := range s.Tags {
			known = append(known, rule.Source)
		}
	}
	if known == nil {
		return
	}
	p.Warnf("the release is named %s, but the policy in keyring/ has tag keys only for %s", source, words.And(known))
	p.Hintf("on the server, run: reprosign policy edit --tag-key %s=FILE --key ADMINKEY; if the other name was a mistake, add --remove-tag-rule with that name, "+
		"and run trust export with a new directory", words.Shell(source))
}

// readCommittedPolicy does not verify the policy, because it serves only for a warning.
func readCommittedPolicy(project fs.FS) (policy.Policy, error) {
	file, err := project.Open(committedTrust)
	if err != nil {
		return policy.Policy{}, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, evidence.MaxTrust))
	if err != nil {
		return policy.Policy{}, err
	}
	trust, err := evidence.ParseTrust(data)
	if err != nil {
		return policy.Policy{}, err
	}
	return policy.Parse(trust.Policy.Payload)
}

// indexKeys returns the sorted fingerprints of the keys that sign an index.
func indexKeys(s *policy.Suite, index string) []string {
	var fingerprints []string
	for _, c := range s.IndexCertificates(index) {
		fingerprints = append(fingerprints, c.Fingerprint)
	}
	slices.Sort(fingerprints)
	return fingerprints
}
