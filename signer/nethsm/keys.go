package nethsm

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"net/http"

	"github.com/reprosign/reprosign/signer/key"
)

// Mechanism returns the NetHSM's name for the operation that a key of this type must permit
// in order to sign, such as "EdDSA_Signature". It returns "" for a type other than
// Curve25519 and RSA.
func (t KeyType) Mechanism() string { return kinds[string(t)].mechanism }

// KeyInfo describes a key in the device.
type KeyInfo struct {
	Type       KeyType
	Mechanisms []string
	Tags       []string         // if empty, every Operator of the namespace may use the key
	Public     crypto.PublicKey // nil unless the type is Curve25519 or RSA
}

// Key describes a key in the user's namespace. Operators may call it too, even for keys
// that they cannot use.
func (a *Admin) Key(ctx context.Context, id string) (KeyInfo, error) {
	about, err := a.client.describeKey(ctx, id)
	if err != nil {
		return KeyInfo{}, fmt.Errorf("reading key %q: %w", id, err)
	}
	info := KeyInfo{Type: KeyType(about.Type), Mechanisms: about.Mechanisms, Tags: about.Restrictions.Tags}
	if info.Type.Mechanism() == "" {
		return info, nil
	}
	info.Public, err = a.client.publicKey(ctx, id)
	if err != nil {
		return KeyInfo{}, fmt.Errorf("reading key %q: %w", id, err)
	}
	return info, nil
}

// RemoveKeyTag removes a tag from a key. Once a key has no tag, every Operator of the
// namespace may use it. If the key does not have the tag, the error wraps
// key.ErrMisconfigured. Never call it in a namespace with firmware before 3.0, which then
// copies the key out of the namespace.
func (a *Admin) RemoveKeyTag(ctx context.Context, id, tag string) error {
	if err := errors.Join(key.CheckID(id), key.CheckID(tag)); err != nil {
		return fmt.Errorf("removing a tag from a key: %w", err)
	}
	return a.send(ctx, request{name: "remove_key_tag", method: http.MethodDelete, path: "keys/" + id + "/restrictions/tags/" + tag}, nil)
}
