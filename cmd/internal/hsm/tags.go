package hsm

import (
	"context"
	"crypto"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/internal/setup"
	"github.com/reprosign/reprosign/internal/signingkey"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// tagsAndKeys adds the wanted tag everywhere before it removes others, so that the signer can use
// its keys at every moment, and no key is ever without a tag. New keys come last, because they get
// the operator's tags.
func (s *survey) tagsAndKeys(ctx context.Context) (err error) {
	if s.namespace && s.reader == nil {
		return nil // the operator cannot log in
	}
	operator, tag := s.Wanted.Operator, s.Wanted.Tag
	var ids []string
	operatorTags := []string{tag}
	if s.namespace {
		if ids, err = s.reader.ListKeys(ctx); err != nil {
			return err
		}
	}
	if s.namespace && s.has(operator) {
		if operatorTags, err = s.reader.UserTags(ctx, operator); err != nil {
			return err
		}
	}
	s.addTag("operator "+operator, operatorTags, func(ctx context.Context, c *nethsm.Admin) error { return c.AddUserTag(ctx, operator, tag) })
	uncertified, err := s.compareKeys(ctx, ids)
	if err != nil {
		return err
	}
	if !s.UsersOnly { // otherwise a key may still need them
		s.removeTags("operator "+operator, operatorTags, func(ctx context.Context, c *nethsm.Admin, other string) error {
			return c.RemoveUserTag(ctx, operator, other)
		})
	}
	for _, k := range uncertified {
		s.create(k, slices.Contains(ids, k.Key))
	}
	return nil
}

func (s *survey) addTag(owner string, has []string, add func(context.Context, *nethsm.Admin) error) {
	if tag := s.Wanted.Tag; !slices.Contains(has, tag) {
		s.changeAs(s.NamespaceAdmin, owner+" lacks the tag "+tag, "give "+owner+" the tag "+tag, add)
	}
}

func (s *survey) removeTags(owner string, has []string, remove func(context.Context, *nethsm.Admin, string) error) {
	for _, other := range has {
		if other != s.Wanted.Tag {
			s.changeAs(s.NamespaceAdmin, owner+" has the tag "+other+", which the settings do not name", "remove the tag "+other+" from "+owner,
				func(ctx context.Context, c *nethsm.Admin) error { return remove(ctx, c, other) })
		}
	}
}

// compareKeys compares the keys of the settings with those of the device, which has ids. It returns
// those whose certificate is missing.
func (s *survey) compareKeys(ctx context.Context, ids []string) (uncertified []setup.HeldCertificate, err error) {
	tagged := map[string]bool{} // several certificates may name one key
	for _, k := range s.keys() {
		var info *nethsm.KeyInfo
		if slices.Contains(ids, k.Key) {
			found, err := s.reader.Key(ctx, k.Key)
			if err != nil {
				return nil, err
			}
			info = &found
		}
		if !s.matches(k, info) {
			continue
		}
		if !exists(k.File) {
			uncertified = append(uncertified, k)
		}
		if info != nil && !tagged[k.Key] {
			tagged[k.Key] = true
			s.addTag("key "+k.Key, info.Tags, func(ctx context.Context, c *nethsm.Admin) error { return c.AddKeyTag(ctx, k.Key, s.Wanted.Tag) })
			s.removeTags("key "+k.Key, info.Tags, func(ctx context.Context, c *nethsm.Admin, other string) error {
				return c.RemoveKeyTag(ctx, k.Key, other)
			})
		}
	}
	return uncertified, nil
}

// matches reports whether a key, which is nil if the device lacks it, is that of its certificate.
// If it is not, or has another type than the settings say, it notes that.
func (s *survey) matches(k setup.HeldCertificate, info *nethsm.KeyInfo) bool {
	if info != nil && k.Type != "" && typeOf(*info) != k.Type {
		s.report(fmt.Sprintf("key %s has the type %s, and the settings say %s", k.Key, typeOf(*info), k.Type),
			"correct the type; for a key of another type, add a table [[certificate]] with a new id")
		return exists(k.File) && s.matches(setup.HeldCertificate{File: k.File, Key: k.Key}, info)
	}
	if !exists(k.File) {
		return true
	}
	c, err := signingkey.Read(k.File)
	switch {
	case err != nil:
		s.report(err.Error(), "restore the published certificate of key "+k.Key)
	case info == nil && c.CheckNotRevoked() != nil: // it may well have been deleted
	case info == nil:
		s.report(fmt.Sprintf("the HSM does not have key %s of %s", k.Key, k.File),
			"reprosign hsm restore puts a backup on a new device; if the key is no longer used, remove its table [[certificate]]")
	default:
		if public, ok := info.Public.(interface{ Equal(crypto.PublicKey) bool }); ok && public.Equal(c.Certificate().SigningKey()) {
			return true
		}
		s.report(fmt.Sprintf("key %s in the HSM is not the key of %s", k.Key, k.File), "correct its table [[certificate]], or "+lostAdvice)
	}
	return false
}

// create notes a certificate that is missing.
func (s *survey) create(k setup.HeldCertificate, hasKey bool) {
	problem, change := "key "+k.Key+" is missing", "create key "+k.Key+" and "+k.File
	if hasKey {
		problem, change = "certificate "+k.File+" is missing", "write "+k.File+" for key "+k.Key
	}
	switch {
	case !hasKey && (s.Restored || exists(s.place.Revocation(k.Key))):
		s.report("the HSM does not have key "+k.Key+", and "+k.File+" is missing", "choose another id for a new key; otherwise "+lostAdvice)
	case k.UserID == "":
		s.report(problem, "if it was published, copy it back; otherwise set user_id in its table [[certificate]], or run reprosign signer add-key "+k.Key)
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
