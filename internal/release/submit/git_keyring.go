package submit

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/keyring"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold"
)

// checkKeyring checks the keyring/ directory in tree, the project's files. reprosign trust
// export writes that directory, and the project builds its keyring package from it, which
// delivers the signing keys to customers.
//
// checkKeyring refuses the request q if keyring/ would give customers a key that the
// installation does not vouch for, or a key without its extension. It warns if keyring/
// lacks a new key. It skips a commit that was requested before. Otherwise an old tag, whose
// keyring/ still has a key that was revoked since, could not be signed again.
func (c *Client) checkKeyring(ctx context.Context, q attest.Request, tree fs.FS) error {
	if !hasExportedKeyring(tree) {
		return nil
	}
	earlier, err := c.earlierReleases(ctx, q)
	if err != nil || len(earlier) > 0 {
		return err
	}
	dir, err := keyring.Read(tree)
	if err != nil {
		return refuseKeyring(fmt.Errorf("the keys for your customers cannot be checked: %w", err))
	}
	installation, err := c.signingKeys(ctx)
	if err != nil {
		return fmt.Errorf("checking the keys in keyring/: %w", err)
	}
	accepted, err := dir.Check(installation)
	if err != nil {
		return refuseKeyring(err)
	}
	owner, hasScript := keyringOwner(tree)
	// The script builds the keyring package only for another product.
	if owner != "" && policy.NormalName(owner) != policy.NormalName(q.Source) {
		return nil // This tag builds no keyring package, so the rest does not apply.
	}
	if err := c.checkExtensions(ctx, accepted); err != nil {
		return err
	}
	// The script builds the keyring package for every product.
	if hasScript && owner == "" {
		warnOfRivalKeyrings(c.Progress, c.Policy, q.Suite)
	}
	if len(accepted.Own) > 0 {
		c.Progress.Notef("dnf and zypper will also trust your own keys from %s: %s", keyring.OwnKeysFile, words.And(accepted.Own))
	}
	if len(accepted.Subkeys) > 0 {
		c.Progress.Notef("dnf and zypper will also trust these subkeys of your primary key, which no policy names: %s", words.And(accepted.Subkeys))
	}
	warnOfChangedKeys(c.Progress, tree, c.Policy, q.Suite)
	warnOfMissingKeyringRPM(c.Progress, tree)
	return nil
}

// ownerLine captures the product that an exported keyring/build builds its packages for.
var ownerLine = regexp.MustCompile(`(?m)^owner=(\S+)$`)

// keyringOwner returns the only product (source name) for which keyring/build makes
// packages. owner is empty if the script is missing, or makes them for every product, as
// the scripts of older exports do.
func keyringOwner(tree fs.FS) (owner string, hasScript bool) {
	script, err := keyring.ReadFile(tree, scaffold.KeyringScript)
	if err != nil {
		return "", false
	}
	if match := ownerLine.FindSubmatch(script); match != nil {
		return string(match[1]), true
	}
	return "", true
}

// warnOfRivalKeyrings warns if the suite's tag rules name several products, not counting
// patterns. Call it if keyring/build names no owner: each product then builds the keyring
// package, and the signer refuses the second product that builds the same version of it.
func warnOfRivalKeyrings(p publisher.Progress, current *policy.Version, suiteName string) {
	suite, err := current.Suite(suiteName)
	if err != nil {
		return
	}
	var products []string
	for _, rule := range suite.Tags {
		if !strings.HasSuffix(rule.Source, "*") {
			products = append(products, rule.Source)
		}
	}
	if len(products) < 2 {
		return
	}
	p.Warnf("this keyring/ builds the keyring package for every product, so %s cannot have the same version", words.And(products))
	p.Hintf("have an admin run reprosign trust export, and commit its keyring/ in each project")
}

// warnOfMissingKeyringRPM warns if keyring/ can build an rpm, but the project's build file
// has no step for it. A key rotation would then look complete, although no user of dnf or
// zypper has received the new key.
func warnOfMissingKeyringRPM(p publisher.Progress, tree fs.FS) {
	if _, err := fs.Stat(tree, scaffold.KeyringSpec); err != nil {
		return
	}
	buildFile, _ := keyring.ReadFile(tree, project.FileName) // A missing file has no step either.
	if scaffold.AsksForKeyringRPM(string(buildFile)) {
		return
	}
	p.Warnf("%s has no step for the keyring rpm, so this release brings no keys to dnf and zypper, and the installation page's lines for them need that package", project.FileName)
	p.Hintf("add `%s` to its command, OUTDIR/*.rpm to its outputs, and rpm to its packages; then release another version", scaffold.KeyringRPMCommand("OUTDIR"))
}

// hasExportedKeyring reports whether tree has a keyring/ that reprosign trust export wrote,
// as opposed to an unrelated directory of that name.
func hasExportedKeyring(tree fs.FS) bool {
	if _, err := readCommittedPolicy(tree); err == nil {
		return true
	}
	script, err := keyring.ReadFile(tree, scaffold.KeyringScript)
	return err == nil && scaffold.IsKeyringScript(string(script))
}

func refuseKeyring(err error) error {
	return failure.Advise(failure.New(failure.Denied, err),
		"nothing was requested, so the version is still free; see who has changed the keys with: git log -- keyring; "+
			"then have an admin run reprosign trust export, delete keyring/, commit the exported keyring/, and tag that commit")
}

// signingKeys returns the fingerprints of the certificates that any known policy has named,
// and the revocations. It requests policies and revocations from the coordinator, and
// verifies the policies against c.Trust.
func (c *Client) signingKeys(ctx context.Context) (keyring.Installation, error) {
	in := keyring.Installation{Named: map[string]bool{}}
	trust, err := c.FollowPolicies(ctx)
	if err != nil {
		return in, err
	}
	chain, err := trust.Chain()
	if err != nil {
		return in, err
	}
	for _, version := range chain.Since(0) {
		for _, suite := range version.Suites {
			for _, certificate := range suite.Certificates {
				in.Named[certificate.Fingerprint] = true
			}
		}
	}
	in.Revocations, err = c.Conn.Revocations(ctx)
	return in, err
}

// warnOfChangedKeys warns if the admins have changed the keys that a suite's customers need since
// keyring/ was exported. Customers who miss a new key get no more
// updates once the old key is removed.
func warnOfChangedKeys(p publisher.Progress, tree fs.FS, current *policy.Version, suiteName string) {
	exported, err := readCommittedPolicy(tree)
	if err != nil || exported.Serial >= current.Serial {
		return
	}
	suite, err := current.Suite(suiteName)
	if err != nil {
		return
	}
	var changed []string
	for _, x := range suite.Indexes {
		name := signindex.Name{Suite: suiteName, Index: x.Name}
		// No tag builds the keyring package for pacman.
		if x.Format != policy.IndexPacman && !slices.Equal(keyring.CustomerKeys(&exported, name), keyring.CustomerKeys(&current.Policy, name)) {
			changed = append(changed, "index "+x.Name)
		}
	}
	if changed == nil {
		return
	}
	p.Warnf("keyring/ is from policy %d, and the keys for %s have changed since, so this release does not bring the change to your users", exported.Serial, words.And(changed))
	p.Hintf("have an admin run reprosign trust export, commit its keyring/, and release another version")
}

// checkExtensions returns an error if a key in keyring/ expires earlier than the signer's
// copy of that key. Customers with such a keyring package would get no updates after that
// date, and so no later keyring package either.
func (c *Client) checkExtensions(ctx context.Context, accepted keyring.Accepted) error {
	if len(accepted.Expires) == 0 {
		return nil
	}
	findings, err := keyring.CertificateFindings(ctx, c.Client)
	if err != nil {
		return fmt.Errorf("checking the keys in keyring/: %w", err)
	}
	for _, f := range findings {
		end, expires := accepted.Expires[f.Name]
		neverExpires := f.Level == health.OK && f.Ends == 0
		if expires && (neverExpires || f.Ends > attest.At(end)) {
			err := failure.Newf(failure.Denied, "keyring/ is from before the extension of key %s, so your customers would get no updates after %s",
				f.Name, end.UTC().Format(time.DateOnly))
			return failure.Advise(err, "nothing was requested, so the version is still free; "+
				"have an admin run reprosign trust export with the extended certificate, commit the exported keyring/, and tag that commit")
		}
	}
	return nil
}

// WarnOfMissingTagKey warns if no Git suite would accept a tag of source, because the keys
// that may sign tags are listed under other names. It reads the policy in tree's keyring/.
// The names can differ if source comes from a Go module or from goreleaser, but the admin
// used the name of the repository.
func WarnOfMissingTagKey(p publisher.Progress, tree fs.FS, source string) {
	exported, err := readCommittedPolicy(tree)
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

// readCommittedPolicy parses the policy of the trust file in tree's keyring/. The policy is
// not verified, so callers must not accept a key because of it.
func readCommittedPolicy(tree fs.FS) (policy.Policy, error) {
	file, err := tree.Open(keyring.TrustFile)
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
