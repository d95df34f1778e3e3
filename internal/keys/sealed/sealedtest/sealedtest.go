// Package sealedtest plays the holders of sealed files in tests.
package sealedtest

import (
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"

	"github.com/reprosign/reprosign/internal/keys/sealed"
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
		check(tb, err)
		public := identity.Recipient().String()
		check(tb, os.WriteFile(filepath.Join(h.Dir, name+".key"), []byte(identity.String()+"\n"), 0o600))
		check(tb, os.WriteFile(filepath.Join(h.Dir, name+".pub"), []byte(public+"\n"), 0o600))
		h.Group.Holders = append(h.Group.Holders, sealed.Holder{Name: name, Keys: []string{public}})
	}
	return h
}

// Shares lets the named holders decrypt their shares of a sealed file, each into a new file.
func (h *Holders) Shares(tb testing.TB, path string, names ...string) sealed.Shares {
	tb.Helper()
	f, err := sealed.Read(path)
	check(tb, err)
	dir := tb.TempDir()
	var shares sealed.Shares
	for _, name := range names {
		key, err := sealed.ReadPrivateKey(filepath.Join(h.Dir, name+".key"), nil)
		check(tb, err)
		_, line, err := f.DecryptShare(key)
		check(tb, err)
		file := filepath.Join(dir, name+".share")
		check(tb, os.WriteFile(file, line, 0o600))
		shares.Files = append(shares.Files, file)
	}
	return shares
}

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
