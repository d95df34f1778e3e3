package hsmadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// deviceKey is a key that is stored in the NetHSM.
//
// A NetHSM user with the role Operator can sign, and the signer is such a user. A namespace
// is a separate group of users and keys. Within it, tags on operators and keys determine
// who may use which key.
type deviceKey struct {
	nethsm.KeyInfo

	id string
}

// usableWith reports whether the device lets an operator with these tags use k: the key has
// no tags, or shares one with the operator.
func (k deviceKey) usableWith(tags []string) bool {
	return len(k.Tags) == 0 || slices.ContainsFunc(k.Tags, func(tag string) bool { return slices.Contains(tags, tag) })
}

func (k deviceKey) isCopyOf(other deviceKey) bool {
	return key.SamePublic(k.Public, other.Public)
}

func readKeys(ctx context.Context, c *nethsm.Admin) ([]deviceKey, error) {
	ids, err := c.ListKeys(ctx)
	if err != nil {
		return nil, err
	}
	slices.Sort(ids)
	keys := make([]deviceKey, len(ids))
	for i, id := range ids {
		keys[i].id = id
		if keys[i].KeyInfo, err = c.Key(ctx, id); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// examineKeyAccess reports keys that the signer can use but does not need, copies of its
// keys, and other users who can use its keys.
func (c *checker) examineKeyAccess(ctx context.Context) error {
	// c.reader, the client that lists keys, is nil if the namespace is missing or no login
	// worked.
	if c.reader == nil {
		if c.hasNamespace {
			c.addUnchecked("keys and tags, because no login to the signer's namespace worked")
		}
		return nil
	}
	keys, err := readKeys(ctx, c.reader)
	if err != nil {
		return err
	}
	var signerKeys, others []deviceKey
	for _, k := range keys {
		if c.Wanted.hasKey(k.id) {
			signerKeys = append(signerKeys, k)
			c.examineMechanisms(k)
		} else {
			others = append(others, k)
		}
	}
	c.reportCopies(signerKeys, others, "")
	return errors.Join(c.reportNeedlessKeys(ctx, others), c.examineOtherUsers(ctx, signerKeys), c.reportCopiesOutsideNamespace(ctx, signerKeys))
}

// examineMechanisms reports if k lacks the signing mechanism for its type, or allows
// further mechanisms.
func (c *checker) examineMechanisms(k deviceKey) {
	needed := k.Type.Mechanism()
	if needed == "" { // unsupported type; the comparison with its certificate reports that
		return
	}
	const advice = "the HSM cannot change the mechanisms of a key; a key from reprosign signer add-key has only the required mechanism"
	if !slices.Contains(k.Mechanisms, needed) {
		c.add(health.Stopped, health.Device, fmt.Sprintf("key %s lacks the mechanism %s, so it cannot sign", k.id, needed), advice)
	}
	if more := slices.DeleteFunc(slices.Clone(k.Mechanisms), func(m string) bool { return m == needed }); len(more) > 0 {
		c.add(health.Warning, health.Security, fmt.Sprintf("key %s also allows %s, which the signer does not need", k.id, strings.Join(more, ", ")), advice)
	}
}

// reportNeedlessKeys reports the keys in others that the signer's operator can use.
func (c *checker) reportNeedlessKeys(ctx context.Context, others []deviceKey) error {
	operator := c.Wanted.Operator
	if !c.hasUser(operator) {
		return nil
	}
	tags, err := c.reader.UserTags(ctx, operator)
	if err != nil {
		return err
	}
	for _, k := range others {
		if k.usableWith(tags) {
			text, advice := c.Wanted.describeNeedlessKey(k)
			c.add(health.Problem, health.Security, text, advice)
		}
	}
	return nil
}

// describeNeedlessKey returns the problem and the advice for a key that the operator can
// use, although the settings do not name it.
func (w Wanted) describeNeedlessKey(k deviceKey) (problem, advice string) {
	problem = fmt.Sprintf("operator %s can use key %s, which the configuration does not name", w.Operator, k.id)
	advice = "if nobody signs with it, run reprosign hsm setup --retire-key " + k.id + "; otherwise give the signer a namespace of its own"
	switch {
	case len(k.Tags) == 0:
		problem += ", because it has no tag"
	case !slices.Contains(k.Tags, w.Tag):
		advice = "reprosign hsm setup removes the operator's other tags"
	}
	return problem, advice
}

// reportCopies reports each key in others that has the same public key as one of
// signerKeys. Such a copy makes the same signatures, but has its own tags and signature
// counter. where is appended to the copy's name in the message.
func (c *checker) reportCopies(signerKeys, others []deviceKey, where string) {
	for _, other := range others {
		if i := slices.IndexFunc(signerKeys, other.isCopyOf); i >= 0 {
			c.add(health.Problem, health.Security, fmt.Sprintf("key %s%s is a copy of key %s, and the monitor does not count its signatures", other.id, where, signerKeys[i].id),
				"find out who could use it, and delete the copy with the HSM's own tools; if in doubt, rotate the key (docs/operate/signing-key.md)")
		}
	}
}

// reportCopiesOutsideNamespace looks for copies of signerKeys among the keys that are in no
// namespace, which requires the device's administrator. Firmware before 3.0 creates such a
// copy when a tag is removed from a key.
func (c *checker) reportCopiesOutsideNamespace(ctx context.Context, signerKeys []deviceKey) error {
	if !c.asAdmin || c.Wanted.Namespace == "" {
		return nil
	}
	admin, err := c.Admin(ctx)
	if err != nil {
		return err
	}
	outside, err := readKeys(ctx, admin)
	c.reportCopies(signerKeys, outside, " outside of the namespace")
	return err
}

// examineOtherUsers reports other users who can use or delete signerKeys. Listing users
// requires an administrator. If c.asAdmin is false, it logs in as the namespace's
// administrator, but only if that passphrase is in a plain file and there is no sealed
// (encrypted) passphrase file. Otherwise it skips the check.
func (c *checker) examineOtherUsers(ctx context.Context, signerKeys []deviceKey) error {
	logIn := c.Admin
	if !c.asAdmin {
		if c.isSealed() || c.Wanted.Namespace == "" || c.sourceOf(NamespaceAdmin).file == "" {
			c.addUnchecked("who else can use the keys, because that requires an administrator")
			return nil
		}
		logIn = c.NamespaceAdmin
	}
	admin, err := logIn(ctx)
	if err != nil {
		return err
	}
	users, err := admin.ListUsers(ctx)
	if err != nil {
		return err
	}
	slices.Sort(users)
	for _, user := range users {
		namespace := nethsm.Namespace(user)
		ours := slices.Contains([]string{administrator, c.Wanted.NamespaceAdmin, c.Wanted.Operator}, user)
		// Skip the users that the signer needs, and the users of other namespaces.
		if ours || namespace != "" && namespace != c.Wanted.Namespace {
			continue
		}
		if err := c.examineOtherUser(ctx, admin, user, signerKeys); err != nil {
			return err
		}
	}
	return nil
}

// examineOtherUser reports the access that user has to signerKeys. user is in the signer's
// namespace, or in none.
func (c *checker) examineOtherUser(ctx context.Context, admin *nethsm.Admin, user string, signerKeys []deviceKey) error {
	role, err := admin.UserRole(ctx, user)
	if err != nil {
		return err
	}
	advice := "unless it is needed, run reprosign hsm setup --remove-user " + user
	switch inside := nethsm.Namespace(user) == c.Wanted.Namespace; {
	case role == nethsm.Administrator && inside:
		c.add(health.Problem, health.Security, "user "+user+" is another administrator of the signer's keys, and can let anybody use them", advice)
	case role == nethsm.Administrator:
		c.add(health.Warning, health.Security, "user "+user+" is another administrator of the HSM, and can delete the signer's keys", advice)
	case role == nethsm.Operator && inside:
		tags, err := admin.UserTags(ctx, user)
		if err != nil {
			return err
		}
		for _, k := range signerKeys {
			if k.usableWith(tags) {
				c.add(health.Problem, health.Security, fmt.Sprintf("operator %s can sign anything with key %s", user, k.id), advice)
			}
		}
	}
	return nil
}
