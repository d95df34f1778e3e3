// Package sealedtest simulates the holders of sealed files in tests.
package sealedtest

import (
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"

	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Holders are people with an age key each.
type Holders struct {
	Group sealed.Group
	// Dir contains NAME.key and NAME.pub for each holder.
	Dir string
}

// NewHolders makes a key for each name.
func NewHolders(tb testing.TB, threshold int, names ...string) *Holders {
	tb.Helper()
	h := &Holders{Group: sealed.Group{Threshold: threshold}, Dir: tb.TempDir()}
	for _, name := range names {
		identity, err := age.GenerateX25519Identity()
		testkit.Check(tb, err)
		public := identity.Recipient().String()
		testkit.Check(tb, os.WriteFile(filepath.Join(h.Dir, name+".key"), []byte(identity.String()+"\n"), 0o600))
		testkit.Check(tb, os.WriteFile(filepath.Join(h.Dir, name+".pub"), []byte(public+"\n"), 0o600))
		h.Group.Holders = append(h.Group.Holders, sealed.Holder{Name: name, Keys: []string{public}})
	}
	return h
}

// Shares decrypts the named holders' shares (their parts of the key) of the sealed file at
// path. It writes each to a new file, and returns these files for [sealed.File.Open].
func (h *Holders) Shares(tb testing.TB, path string, names ...string) sealed.Shares {
	tb.Helper()
	f, err := sealed.Read(path)
	testkit.Check(tb, err)
	dir := tb.TempDir()
	var shares sealed.Shares
	for _, name := range names {
		key, err := sealed.ReadPrivateKey(filepath.Join(h.Dir, name+".key"), nil)
		testkit.Check(tb, err)
		_, line, err := f.DecryptShare(key)
		testkit.Check(tb, err)
		file := filepath.Join(dir, name+".share")
		testkit.Check(tb, os.WriteFile(file, line, 0o600))
		shares.Files = append(shares.Files, file)
	}
	return shares
}
