package sealed

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

const (
	// MaxHolders is the largest number of holders of a file.
	MaxHolders = 64
	// MaxKeys is the largest number of keys of a holder.
	MaxKeys = 16
)

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)

// Holder is a person who has one share: a part of the key of a sealed file, which is
// encrypted to that person's public keys.
type Holder struct {
	Name string
	// Keys are public keys in the syntax of age recipients, without comments. Any one of
	// them can decrypt the share.
	Keys []string
}

// Group defines who can open a file: any Threshold of the Holders.
type Group struct {
	Threshold int
	Holders   []Holder
}

// Check returns a usage error if the threshold or a holder is invalid, or if a name or a
// key occurs twice. It does not parse the keys.
func (g Group) Check() error {
	if len(g.Holders) == 0 || len(g.Holders) > MaxHolders {
		return failure.Usagef("a sealed file requires 1 to %d holders, not %d", MaxHolders, len(g.Holders))
	}
	if g.Threshold < 1 || g.Threshold > len(g.Holders) {
		return failure.Usagef("the threshold is %d; with %s it must be from 1 to %d", g.Threshold, words.Count(len(g.Holders), "holder"), len(g.Holders))
	}
	owners := map[string]string{}
	for i, h := range g.Holders {
		if err := h.check(); err != nil {
			return failure.New(failure.Usage, err)
		}
		if slices.ContainsFunc(g.Holders[:i], func(other Holder) bool { return strings.EqualFold(other.Name, h.Name) }) {
			return failure.Advise(failure.Usagef("the holder %s is named twice", h.Name), "put all keys of one holder into one file")
		}
		for _, key := range h.Keys {
			if other, taken := owners[key]; taken {
				return failure.Usagef("%s and %s have the same key, %s, so one person would hold two shares", other, h.Name, DescribeKey(key))
			}
			owners[key] = h.Name
		}
	}
	return nil
}

func (h Holder) check() error {
	if !validName.MatchString(h.Name) {
		return fmt.Errorf("%.70q is not valid as a holder's name: use up to 64 of A-Z, a-z, 0-9 and . _ @ -, and begin with a letter or digit", h.Name)
	}
	if len(h.Keys) == 0 || len(h.Keys) > MaxKeys {
		return fmt.Errorf("%s has %d keys; a holder requires 1 to %d", h.Name, len(h.Keys), MaxKeys)
	}
	for _, key := range h.Keys {
		// The sealed file stores each key on a line that begins with "key ".
		if len("key "+key) > maxLine || strings.ContainsFunc(key, isControl) {
			return fmt.Errorf("a key of %s is too long or not one line", h.Name)
		}
	}
	return nil
}

// Names returns the names of the holders, in their order.
func (g Group) Names() []string {
	names := make([]string, len(g.Holders))
	for i, h := range g.Holders {
		names[i] = h.Name
	}
	return names
}

// Holder returns the holder with the name.
func (g Group) Holder(name string) (Holder, error) {
	i := slices.Index(g.Names(), name)
	if i < 0 {
		return Holder{}, failure.Usagef("%.70q is not a holder; the holders are %s", name, strings.Join(g.Names(), ", "))
	}
	return g.Holders[i], nil
}

// Equal reports whether both have the same threshold, holders and keys, in any order.
func (g Group) Equal(other Group) bool {
	return g.Threshold == other.Threshold && slices.Equal(g.members(), other.members())
}

func (g Group) members() []string {
	var all []string
	for _, h := range g.Holders {
		for _, key := range h.Keys {
			all = append(all, h.Name+" "+key)
		}
	}
	slices.Sort(all)
	return all
}

// String returns a text such as "2 of first, second, third".
func (g Group) String() string {
	return fmt.Sprintf("%d of %s", g.Threshold, strings.Join(g.Names(), ", "))
}
