package statement

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// foundKeys are the keys that a [Reliance] names. A Reliance is a query for what depends on
// some keys, for example after their theft.
type foundKeys struct {
	// all has the verifier keys of parties, and the fingerprints of certificates and of
	// keys for Git tags.
	all        bus.ItemKeys
	publishers []string // the verifier keys of the publishers among them
	// adminsStolenIn is the serial of the first policy that declares all the admin keys
	// among them stolen. It is 0 if there is no such policy, or no admin key.
	adminsStolenIn uint64
}

// findKeys looks up names, which identify keys of any role, in all policies. An unknown key
// is an error, since an empty result would wrongly suggest that nothing depends on it.
func (c Client) findKeys(ctx context.Context, conn *bus.Conn, names []string) (foundKeys, error) {
	policies, err := allPolicies(ctx, conn)
	if err != nil {
		return foundKeys{}, err
	}
	inPolicies := fingerprintsIn(policies)
	var keys foundKeys
	var admins []attest.VerifierKey
	for _, name := range names {
		role, key, err := policyedit.FindKey(name, policies)
		if err == nil {
			c.Note("%s is the %s key %v", name, role, key)
			c.warnOfSignedPolicies(key, policies)
			keys.all.Parties = append(keys.all.Parties, key.String())
			switch role {
			case string(attest.RolePublisher):
				keys.publishers = append(keys.publishers, key.String())
			case string(attest.RoleAdmin):
				admins = append(admins, key)
			}
			continue
		}
		// name does not identify a party. Try it as a fingerprint, also without the spaces
		// and colons that tools print, or as a file. err is returned only if that fails
		// too.
		fingerprints := []string{name, strings.ToUpper(strings.NewReplacer(" ", "", ":", "").Replace(name))}
		if info, errStat := os.Stat(name); errStat == nil && !info.IsDir() {
			fingerprints = fingerprintsOfFile(name)
			err = failure.Advise(failure.Usagef("%s has no certificate and no tag key of any policy", name), "name the key of a party as ROLE:NAME")
		}
		fingerprints = slices.DeleteFunc(fingerprints, func(f string) bool { return !inPolicies[f] })
		if len(fingerprints) == 0 {
			return foundKeys{}, err
		}
		keys.all.Fingerprints = append(keys.all.Fingerprints, fingerprints...)
	}
	keys.adminsStolenIn = firstDeclaringStolen(policies, admins)
	return keys, nil
}

var errNoPolicy = errors.New("the coordinator answered without a policy")

// allPolicies returns the coordinator's policies, oldest first. It verifies no signature.
func allPolicies(ctx context.Context, conn *bus.Conn) ([]*policy.Version, error) {
	reply, err := conn.Policies(ctx, bus.PolicyRequest{})
	if err != nil {
		return nil, err
	}
	if len(reply.Policies) == 0 {
		return nil, errNoPolicy
	}
	policies := make([]*policy.Version, len(reply.Policies))
	for i, e := range reply.Policies {
		p, err := policy.Parse(e.Payload)
		if err != nil {
			return nil, err
		}
		policies[i] = &policy.Version{Policy: p, Digest: e.Digest(), Envelope: e}
	}
	return policies, nil
}

// warnOfSignedPolicies warns if key has signed any of policies.
func (c Client) warnOfSignedPolicies(key attest.VerifierKey, policies []*policy.Version) {
	var serials []string
	for _, v := range policies {
		if policyedit.HasSigned(v.Envelope, key) {
			serials = append(serials, strconv.FormatUint(v.Serial, 10))
		}
	}
	if len(serials) > 0 {
		c.Warn("it has signed these policies: %s; check what they changed, because the list does not include what these policies allowed", strings.Join(serials, ", "))
	}
}

// fingerprintsIn returns the set of the fingerprints of all certificates and tag keys in
// policies.
func fingerprintsIn(policies []*policy.Version) map[string]bool {
	all := map[string]bool{}
	for _, v := range policies {
		for i := range v.Suites {
			suite := &v.Suites[i]
			for _, c := range suite.Certificates {
				all[c.Fingerprint] = true
			}
			for _, fingerprint := range suite.SecureBoot {
				all[fingerprint] = true
			}
			for _, rule := range suite.Tags {
				for _, key := range rule.Keys {
					all[key.Fingerprint()] = true
				}
			}
		}
	}
	return all
}

// fingerprintsOfFile returns the fingerprints in file, read both as a signer's certificate
// and as keys for Git tags, because one certificate can serve as both.
func fingerprintsOfFile(file string) (all []string) {
	if fingerprint, err := signingkey.Fingerprint(file); err == nil {
		all = append(all, fingerprint)
	}
	data, err := userfile.ReadDecoded(file, openpgp.MaxKeyring)
	if err != nil {
		return all
	}
	certificates, _ := openpgp.SplitKeyring(data) // it may be another kind of file
	for _, c := range certificates {
		for _, key := range openpgp.ListKeys(c) { // with all subkeys
			all = append(all, key.Fingerprint)
		}
	}
	keys, _ := gitsource.ReadKeys(data) // the caller reports a file without keys
	for _, key := range keys {
		all = append(all, key.Fingerprint())
	}
	return all
}
