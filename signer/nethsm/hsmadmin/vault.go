package hsmadmin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/keys/sealed"
)

// kinds are the kinds of passphrases that the sealed file holds; see [secrets].
var kinds = []Kind{Unlock, Backup, NamespaceAdmin, Admin}

// secrets is the content of the sealed file, which stores the NetHSM's administrative
// passphrases in encrypted form. The file's key is split into shares, and opening the file
// takes the shares of several holders.
type secrets struct {
	// Generations holds the passphrases that the device should have, followed by its
	// earlier passphrases. None is ever dropped, because a backup needs the passphrases
	// from when it was made.
	Generations []generation `json:"generations"`
	// Next is the group of holders who get new shares at the end of an unfinished rotation
	// (see [Device.Rotate]), or nil if no rotation is unfinished.
	Next *sealed.Group `json:"next,omitzero"`
}

// generation is a set of passphrases, at most one of each kind. A generated set is
// complete. A set that preserves passphrases from elsewhere, such as those from before
// sealing, may lack some kinds.
type generation map[Kind]string

// parseSecrets decodes the content of a sealed file. It returns false if the content is
// invalid, or its newest generation is incomplete.
func parseSecrets(data []byte) (secrets, bool) {
	var s secrets
	// The decoder's error is dropped, because it may quote a passphrase.
	if json.Unmarshal(data, &s, json.RejectUnknownMembers(true)) != nil || len(s.Generations) == 0 {
		return s, false
	}
	return s, !slices.ContainsFunc(kinds, func(k Kind) bool { return s.Generations[0][k] == "" })
}

// all returns the passphrases of a kind in the order of Generations, so the one that the
// device should have comes first.
func (s secrets) all(kind Kind) []string {
	var list []string
	for _, g := range s.Generations {
		if g[kind] != "" {
			list = append(list, g[kind])
		}
	}
	return list
}

// vault is an opened sealed file with its decoded secrets.
type vault struct {
	*sealed.Opened
	secrets
}

// newGeneration generates passphrases of 130 bits.
func newGeneration() generation {
	g := generation{}
	for _, kind := range kinds {
		g[kind] = rand.Text()
	}
	return g
}

// save writes the secrets to the sealed file, under the same shares.
func (v *vault) save(path string) error { return v.write(path, v.Update) }

// write encodes the secrets, passes them to seal for encryption, and saves the sealed file
// at path.
func (v *vault) write(path string, seal func(content []byte) error) error {
	content, err := json.Marshal(v.secrets, json.Deterministic(true))
	if err != nil {
		return errors.New("sealing the HSM's passphrases: one of them is not UTF-8") // err may quote it
	}
	defer clear(content)
	err = seal(content)
	if err == nil {
		err = v.Save(path)
	}
	if err != nil {
		return fmt.Errorf("sealing the HSM's passphrases: %w", err)
	}
	return nil
}

// createVault writes a new sealed file.
func (d *Device) createVault(s secrets, holders sealed.Group) error {
	v := &vault{secrets: s}
	err := v.write(d.place.HSMSecrets(), func(content []byte) (err error) {
		v.Opened, err = sealed.Seal("passphrases of the NetHSM for "+d.Wanted.Operator, content, holders)
		return err
	})
	if err != nil {
		return err
	}
	d.vault = v
	d.access.Sealed(d.place.HSMSecrets(), v.File)
	return nil
}

// openVault opens the sealed file with the user's shares. Later calls return the same
// vault.
func (d *Device) openVault(ctx context.Context) (*vault, error) {
	if d.vault != nil {
		return d.vault, nil
	}
	path := d.place.HSMSecrets()
	file, err := sealed.Read(path)
	if err != nil {
		return nil, err
	}
	opened, err := file.Open(ctx, d.access.Shares)
	if err != nil {
		return nil, fmt.Errorf("opening the HSM's passphrases in %s: %w", path, err)
	}
	s, ok := parseSecrets(opened.Content)
	if !ok {
		opened.Close()
		return nil, fmt.Errorf("%s does not contain the passphrases of an HSM, or a newer reprosign wrote it", path)
	}
	d.vault = &vault{opened, s}
	return d.vault, nil
}
