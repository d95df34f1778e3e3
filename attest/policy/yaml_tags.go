package policy

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
)

// keyBytesPerLine is how many bytes of an OpenPGP key one line of YAML holds: 76 characters of base64.
const keyBytesPerLine = 57

// tagDocument is the YAML form of a [TagRule], which lists the keys that may sign a
// source's Git tags.
type tagDocument struct {
	Source string           `json:"source"`
	Keys   []tagKeyDocument `json:"keys"`
}

// tagKeyDocument is the YAML form of a [TagKey], a key that may sign Git tags. Fingerprint
// is optional and is not part of the signed policy. Admins rely on it to recognize the key,
// so if present it must match the key.
type tagKeyDocument struct {
	Fingerprint string   `json:"fingerprint,omitzero"`
	SSH         string   `json:"ssh,omitzero"`
	OpenPGP     []string `json:"openpgp,omitzero"` // lines of base64
}

func (d tagDocument) rule() (TagRule, error) {
	rule := TagRule{Source: d.Source}
	for i, keyDocument := range d.Keys {
		key, err := keyDocument.key()
		if err != nil {
			return TagRule{}, fmt.Errorf("tag rule %q: key %d: %w", clip(d.Source), i+1, err)
		}
		rule.Keys = append(rule.Keys, key)
	}
	return rule, nil
}

func (d tagKeyDocument) key() (TagKey, error) {
	key := TagKey{SSH: d.SSH}
	if d.OpenPGP != nil {
		var err error
		key.OpenPGP, err = base64.StdEncoding.DecodeString(strings.Join(d.OpenPGP, ""))
		if err != nil {
			return TagKey{}, malformed("openpgp is not base64; add the key with reprosign policy edit --tag-key")
		}
	}
	if err := key.check(); err != nil {
		return TagKey{}, err
	}
	if d.Fingerprint != "" && d.Fingerprint != key.Fingerprint() {
		return TagKey{}, malformed("fingerprint %q does not belong to this %v", clip(d.Fingerprint), key)
	}
	return key, nil
}

func tagDocumentOf(rule TagRule) tagDocument {
	d := tagDocument{Source: rule.Source}
	for _, key := range rule.Keys {
		keyDocument := tagKeyDocument{Fingerprint: key.Fingerprint(), SSH: key.SSH}
		for line := range slices.Chunk(key.OpenPGP, keyBytesPerLine) {
			keyDocument.OpenPGP = append(keyDocument.OpenPGP, base64.StdEncoding.EncodeToString(line))
		}
		d.Keys = append(d.Keys, keyDocument)
	}
	return d
}
