package hsmadmin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// retiredTag is the tag of keys that nobody should use. Such keys need some tag, because
// every NetHSM user with the role Operator in the namespace can use a key without tags.
const retiredTag = "retired"

// compareTagsAndKeys compares the device's keys and the operator's tags with the settings.
// The operator is the signer's user on the NetHSM. It can use a key if they share a tag, or
// if the key has no tag. compareTagsAndKeys records differences and their fixes in s.found,
// and stores the IDs of the device's keys in s.keyIDs for the later steps.
//
// The fixes add the wanted tag before they remove other tags, so that the signer does not
// lose access to its keys, and no key loses its last tag. New keys are created last,
// because they get the operator's tags.
func (s *survey) compareTagsAndKeys(ctx context.Context) (err error) {
	if s.hasNamespace && s.reader == nil {
		return nil // the operator cannot log in
	}
	operator, tag := s.Wanted.Operator, s.Wanted.Tag
	// An operator that does not exist yet will be created with this tag.
	operatorTags := []string{tag}
	if s.hasNamespace {
		if s.keyIDs, err = s.reader.ListKeys(ctx); err != nil {
			return err
		}
	}
	if s.hasNamespace && s.hasUser(operator) {
		if operatorTags, err = s.reader.UserTags(ctx, operator); err != nil {
			return err
		}
	}
	if !slices.Contains(operatorTags, tag) {
		s.addChangeAs(s.NamespaceAdmin, "operator "+operator+" lacks the tag "+tag, "give operator "+operator+" the tag "+tag,
			func(ctx context.Context, c *nethsm.Admin) error { return c.AddUserTag(ctx, operator, tag) })
	}
	uncertified, err := s.compareKeys(ctx, operatorTags)
	if err != nil {
		return err
	}
	// With UsersOnly the keys were not compared, so the operator may still need its other
	// tags to use them.
	if !s.UsersOnly {
		for _, other := range without(operatorTags, tag) {
			s.addChangeAs(s.NamespaceAdmin, "operator "+operator+" has the tag "+other+", which the configuration does not name", "remove the tag "+other+" from operator "+operator,
				func(ctx context.Context, c *nethsm.Admin) error { return c.RemoveUserTag(ctx, operator, other) })
		}
	}
	for _, k := range uncertified {
		s.planKeyCreation(k, slices.Contains(s.keyIDs, k.Key))
	}
	return nil
}

// planRetirements plans to replace the tags of each key in RetireKeys with retiredTag,
// which setup gives to no operator.
func (s *survey) planRetirements(ctx context.Context) error {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(s.RetireKeys))) {
		if s.Wanted.hasKey(id) {
			return failure.Usagef("the signer's configuration names key %s; remove its table [[certificate]] or [[secure_boot]] first", id)
		}
		if !slices.Contains(s.keyIDs, id) {
			return failure.Usagef("the HSM has no key %q to retire", id)
		}
		info, err := s.reader.Key(ctx, id)
		if err != nil {
			return err
		}
		s.addKeyTag(id, retiredTag, info.Tags)
		s.removeKeyTags(id, retiredTag, info.Tags)
	}
	return nil
}

// reportUnneededKeys reports the keys that the settings do not name, but that the operator
// could still use after setup.
func (s *survey) reportUnneededKeys(ctx context.Context) error {
	if s.UsersOnly || s.Restored {
		return nil
	}
	for _, id := range s.keyIDs {
		if s.Wanted.hasKey(id) || slices.Contains(s.RetireKeys, id) {
			continue
		}
		info, err := s.reader.Key(ctx, id)
		if err != nil {
			return err
		}
		if k := (deviceKey{info, id}); k.usableWith([]string{s.Wanted.Tag}) {
			s.addProblem(s.Wanted.describeNeedlessKey(k))
		}
	}
	return nil
}

// addKeyTag plans to give key id the tag, unless its current tags include it.
func (s *survey) addKeyTag(id, tag string, tags []string) {
	if !slices.Contains(tags, tag) {
		s.addChangeAs(s.NamespaceAdmin, "key "+id+" lacks the tag "+tag, "give key "+id+" the tag "+tag,
			func(ctx context.Context, c *nethsm.Admin) error { return c.AddKeyTag(ctx, id, tag) })
	}
}

// removeKeyTags plans to remove from key id each of its tags except keep. On firmware
// before 3.0 it records a problem instead.
func (s *survey) removeKeyTags(id, keep string, tags []string) {
	for _, other := range without(tags, keep) {
		problem := "key " + id + " has the tag " + other + ", so operators with that tag can use it"
		if major, _, _ := strings.Cut(s.firmware, "."); major == "1" || major == "2" {
			s.addProblem(problem, "update the firmware: before 3.0, removing a tag copies the key out of its namespace")
			continue
		}
		s.addChangeAs(s.NamespaceAdmin, problem, "remove the tag "+other+" from key "+id,
			func(ctx context.Context, c *nethsm.Admin) error { return c.RemoveKeyTag(ctx, id, other) })
	}
}

func without(tags []string, tag string) []string {
	return slices.DeleteFunc(slices.Clone(tags), func(t string) bool { return t == tag })
}

// compareKeys compares the configured keys with the keys in the device, and plans to
// correct their tags. It returns the keys that still need an OpenPGP certificate and have
// no other problem.
func (s *survey) compareKeys(ctx context.Context, operatorTags []string) (uncertified []settings.Certificate, err error) {
	tagged := map[string]bool{} // several certificates may name one key
	for _, k := range s.keys() {
		info, err := s.keyInfo(ctx, k.Key)
		if err != nil {
			return nil, err
		}
		if !s.matches(k, info) {
			continue
		}
		if !exists(k.File) {
			uncertified = append(uncertified, k)
		}
		// There are no tags to correct if the key has yet to be created, or was handled above.
		if info == nil || tagged[k.Key] {
			continue
		}
		tagged[k.Key] = true
		s.addKeyTag(k.Key, s.Wanted.Tag, info.Tags)
		s.removeKeyTags(k.Key, s.Wanted.Tag, info.Tags)
		if !(deviceKey{*info, k.Key}).usableWith(operatorTags) {
			// This difference needs no fix of its own, because the planned changes of tags
			// resolve it.
			s.found = append(s.found, Difference{
				Problem: "the signer cannot use key " + k.Key + ", because it has none of its tags", Change: "let the signer use key " + k.Key, Stops: true,
			})
		}
	}
	return uncertified, nil
}

// keyInfo returns the device's information on key id, or nil if the device lacks the key.
func (s *survey) keyInfo(ctx context.Context, id string) (*nethsm.KeyInfo, error) {
	if !slices.Contains(s.keyIDs, id) {
		return nil, nil
	}
	info, err := s.reader.Key(ctx, id)
	return &info, err
}

// matches checks the device's key against k's certificate and configured type, and records
// mismatches as problems. info is nil if the device lacks the key.
//
// If the certificate exists, matches reports whether the device has its key. An OpenPGP key
// without a certificate has yet to be set up, and matches unless the device has it with
// another type.
func (s *survey) matches(k settings.Certificate, info *nethsm.KeyInfo) bool {
	if slices.Contains(s.Settings.SecureBoot, settings.KeyFile{File: k.File, Key: k.Key}) {
		return s.matchesX509(k, info)
	}
	wrongType := info != nil && k.Type != "" && typeOf(*info) != setup.KeyType(k.Type)
	if wrongType {
		s.addProblem(fmt.Sprintf("key %s has the type %s, and the configuration says %s", k.Key, typeOf(*info), k.Type),
			"correct the type; for a key of another type, add a table [[certificate]] with a new id")
	}
	if !exists(k.File) {
		return !wrongType
	}
	c, err := signingkey.Read(k.File)
	switch {
	case err != nil:
		s.addProblem(err.Error(), "restore the published certificate of key "+k.Key)
	case info == nil && c.CheckNotRevoked() != nil: // a revoked key may have been deleted on purpose
		return false
	case info == nil:
		s.addProblem(fmt.Sprintf("the HSM does not have key %s of %s", k.Key, k.File),
			"reprosign hsm restore puts a backup on a new device; if the key is no longer used, remove its table [[certificate]]")
	default:
		if key.SamePublic(info.Public, c.Certificate().SigningKey()) {
			return true
		}
		s.addProblem(fmt.Sprintf("key %s in the HSM is not the key of %s", k.Key, k.File), "correct its table [[certificate]], or "+lostAdvice)
	}
	s.markLastAsStopping()
	return false
}

// planKeyCreation records the difference for a missing certificate. Its fix creates the
// certificate, and also the key unless hasKey is true. It plans no fix if the key seems to
// be lost, or k has no user ID.
func (s *survey) planKeyCreation(k settings.Certificate, hasKey bool) {
	problem, change := "key "+k.Key+" is missing", "create key "+k.Key+" and "+k.File
	if hasKey {
		problem, change = "certificate "+k.File+" is missing", "write "+k.File+" for key "+k.Key
	}
	switch {
	// The key seems to be lost: a restored device lacks it, or its revocation certificate
	// shows that it once existed.
	case !hasKey && (s.Restored || exists(s.place.Revocation(k.Key))):
		s.addProblem("the HSM does not have key "+k.Key+", and "+k.File+" is missing", "choose another id for a new key; otherwise "+lostAdvice)
	case k.UserID == "":
		s.addProblem(problem, "if it was published, copy it back; otherwise set user_id in its table [[certificate]], or run reprosign signer add-key "+k.Key)
	default:
		s.found = append(s.found, Difference{Problem: problem, Change: change, fix: func(ctx context.Context) error {
			c, err := s.Settings.CreateKey(ctx, s.Device, k, s.access.Hint)
			if err == nil {
				s.access.Step("%s has the certificate of key %s, with the fingerprint %s for the policy", c.File, k.Key, c.Fingerprint())
			}
			return err
		}})
	}
}
