package nethsm

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/signer/key"
)

// This file prepares a NetHSM for a signer. It creates a namespace (a separate set of users
// and keys), an operator (the NetHSM user as which the signer signs), and keys with their
// OpenPGP certificates.
//
// Each step first checks what the device already has. So an interrupted ceremony can be run
// again, with the same passphrases.
//
// Call [Hold] first, or [Enter] if the device is prepared. Then call [Held.Certify] or
// [Held.Import] for each key.

// administrator is the user that a device has when it is provisioned.
const administrator = "admin"

// DefaultTag is the default tag of the signer's operator and its keys. An operator of the
// namespace without that tag cannot use the keys.
const DefaultTag = "releases"

// Passphrase returns a passphrase of 10 to 200 bytes. It is called only if it is needed.
type Passphrase func() (string, error)

// Ceremony describes the NetHSM to prepare, and the users to create in it.
type Ceremony struct {
	URL       string
	Trust     Trust
	Namespace string // the signer's own namespace; may be empty only if User has none
	User      string // the signer's user name; empty means NAMESPACE~signer
	Tag       string // the tag of that user and its keys; empty means [DefaultTag]

	Unlock         Passphrase // unlocks the device after a restart; needed if it is new
	Administrator  Passphrase // logs in the user admin; set on the device if it is new
	NamespaceAdmin Passphrase // logs in the namespace's administrator
	Operator       Passphrase // logs in the signer's user

	// Step is called with a progress message for each step that was done or was already
	// complete. It may be nil.
	Step func(what string)
	// Record is called before a key makes a signature, as [Users].Record describes. It may
	// be nil.
	Record func(id, purpose string) error
}

// OperatorName returns the user that the signer logs in as.
func (d Ceremony) OperatorName() string { return cmp.Or(d.User, d.Namespace+"~signer") }

func (d Ceremony) namespaceAdmin() string { return d.Namespace + "~admin" }

// Hold runs the ceremony: it provisions the device if it is new, and adds the namespace,
// its administrator and the signer's operator if they are missing. It returns the prepared
// device.
func Hold(ctx context.Context, d Ceremony) (*Held, error) {
	if d.Step == nil {
		d.Step = func(string) {}
	}
	config := func(user string, passphrase Passphrase) Config {
		return Config{URL: d.URL, Trust: d.Trust, User: user, Passphrase: passphrase}
	}
	rootAdmin, err := OpenAdmin(config(administrator, d.Administrator))
	if err != nil {
		return nil, err
	}
	defer rootAdmin.Close()
	if err := d.provision(ctx, rootAdmin); err != nil {
		return nil, err
	}
	if err := d.addNamespace(ctx, rootAdmin); err != nil {
		return nil, fmt.Errorf("adding namespace %s to the HSM: %w", d.Namespace, err)
	}
	held, err := Enter(Users{Operator: config(d.OperatorName(), d.Operator), AdminPassphrase: d.NamespaceAdmin, Step: d.Step, Record: d.Record})
	if err != nil {
		return nil, err
	}
	if err := d.addOperator(ctx, held.admin); err != nil {
		held.Close()
		return nil, fmt.Errorf("adding the signer's user to the HSM: %w", err)
	}
	return held, nil
}

// provision makes a new device operational.
func (d Ceremony) provision(ctx context.Context, rootAdmin *Admin) error {
	state, err := rootAdmin.State(ctx)
	if err != nil {
		return fmt.Errorf("asking the HSM at %s: %w", d.URL, err)
	}
	switch state {
	case "Operational":
		d.Step("the HSM is operational")
		return nil
	case "Unprovisioned":
	default:
		return fmt.Errorf("%w: the HSM at %s is in the state %s; unlock it, then run this again", key.ErrLocked, d.URL, state)
	}
	unlock, err := d.Unlock()
	if err != nil {
		return err
	}
	admin, err := d.Administrator()
	if err != nil {
		return err
	}
	if err := rootAdmin.Provision(ctx, unlock, admin, time.Now()); err != nil {
		return err
	}
	d.Step("provisioned the new HSM, with the user admin")
	return nil
}

func (d Ceremony) addNamespace(ctx context.Context, rootAdmin *Admin) error {
	// The signer's user is outside of all namespaces, so none is needed.
	if d.Namespace == "" && d.User != "" {
		return nil
	}
	namespaces, err := rootAdmin.ListNamespaces(ctx)
	if err != nil {
		return err
	}
	if slices.Contains(namespaces, d.Namespace) {
		d.Step("the HSM has namespace " + d.Namespace)
		return nil
	}
	users, err := rootAdmin.ListUsers(ctx)
	if err != nil {
		return err
	}
	// Add the administrator first: once a namespace exists, only its own administrator can
	// add users to it.
	if !slices.Contains(users, d.namespaceAdmin()) {
		passphrase, err := d.NamespaceAdmin()
		if err != nil {
			return err
		}
		if err := rootAdmin.AddUser(ctx, d.namespaceAdmin(), "administrator of the signing keys", Administrator, passphrase); err != nil {
			return err
		}
	}
	if err := rootAdmin.AddNamespace(ctx, d.Namespace); err != nil {
		return err
	}
	d.Step("added namespace " + d.Namespace + " with its administrator " + d.namespaceAdmin())
	return nil
}

func (d Ceremony) addOperator(ctx context.Context, admin *Admin) error {
	users, err := admin.ListUsers(ctx)
	if errors.Is(err, key.ErrUnauthorized) {
		return fmt.Errorf("%w: %s has another passphrase, so the namespace belongs to another installation; choose another namespace", err, d.namespaceAdmin())
	}
	if err != nil {
		return err
	}
	if !slices.Contains(users, d.OperatorName()) {
		passphrase, err := d.Operator()
		if err != nil {
			return err
		}
		if err := admin.AddUser(ctx, d.OperatorName(), "reprosign-signer", Operator, passphrase); err != nil {
			return err
		}
	}
	tag := cmp.Or(d.Tag, DefaultTag)
	if err := admin.AddUserTag(ctx, d.OperatorName(), tag); err != nil {
		return err
	}
	d.Step("the signer logs in as " + d.OperatorName() + ", who can use keys with the tag " + tag + " and no others")
	return nil
}

// testText is the first text that an imported key signs. It describes itself as a test,
// because users' tools accept the signature.
const testText = "This is a test signature by a key that was imported into a hardware security module. It stands for nothing.\n"

// Users describes two NetHSM users of a prepared namespace: the operator, as which the
// signer signs, and the administrator, who adds keys.
type Users struct {
	Operator        Config // the device's address and the signer's credentials
	Admin           string // the user who may add keys; empty means the administrator that [Hold] adds
	AdminPassphrase Passphrase

	// Step is called with a progress message for each step that was done or was already
	// complete. It may be nil.
	Step func(what string)
	// Record is called before a key makes a signature, because the device counts that
	// signature although it is in no log. If Record fails, the signature is not requested.
	// It may be nil.
	Record func(id, purpose string) error
}

// Held is a connection to a device that [Hold] has prepared, through which keys can be
// added. Close it after use.
type Held struct {
	users       Users
	admin       *Admin  // logged in as the administrator
	operatorAPI *Admin  // logged in as the operator, to read keys
	operator    *Device // logged in as the operator, to sign
}

// Enter opens a namespace that [Hold] has prepared, so that keys can be added. It sends no
// request.
func Enter(u Users) (*Held, error) {
	if u.Step == nil {
		u.Step = func(string) {}
	}
	if u.Record == nil {
		u.Record = func(string, string) error { return nil }
	}
	if u.Admin == "" {
		// The name is "namespace~admin", or just "admin" without a namespace.
		u.Admin = strings.TrimPrefix(Namespace(u.Operator.User)+"~"+administrator, "~")
	}
	u.AdminPassphrase = sync.OnceValues(u.AdminPassphrase)
	admin := u.Operator
	admin.User, admin.Passphrase = u.Admin, u.AdminPassphrase
	h := &Held{users: u}
	var err error
	if h.admin, err = OpenAdmin(admin); err != nil {
		return nil, err
	}
	if h.operatorAPI, err = OpenAdmin(u.Operator); err != nil {
		return nil, errors.Join(err, h.admin.Close())
	}
	if h.operator, err = Open(u.Operator); err != nil {
		return nil, errors.Join(err, h.admin.Close(), h.operatorAPI.Close())
	}
	return h, nil
}

// Close closes the connections to the device.
func (h *Held) Close() { _ = errors.Join(h.admin.Close(), h.operatorAPI.Close(), h.operator.Close()) }

// Namespace returns the namespace of a user on the device, "" for none.
func Namespace(user string) string {
	space, _, found := strings.Cut(user, "~")
	if !found {
		return ""
	}
	return space
}

func (h *Held) hasKey(ctx context.Context, id string) (bool, error) {
	ids, err := h.operatorAPI.ListKeys(ctx)
	return slices.Contains(ids, id), err
}

// tags returns the operator's tags, for a new key. A key with tags can be used only by
// operators that have one of them. Any operator could use a key without tags, so it is an
// error if the operator has none.
func (h *Held) tags(ctx context.Context) ([]string, error) {
	admin, operator := h.users.Admin, h.users.Operator.User
	if Namespace(admin) != Namespace(operator) {
		return nil, fmt.Errorf("administrator %q would add the key where the signer's operator %q does not see it: name an administrator of the same namespace", admin, operator)
	}
	// Get the passphrase first, so that the request does not time out while a person types.
	if _, err := h.users.AdminPassphrase(); err != nil {
		return nil, err
	}
	tags, err := h.admin.UserTags(ctx, operator)
	if err == nil && len(tags) == 0 {
		err = fmt.Errorf("operator %q has no tag, so every operator could use the key: give the operator a tag first, with reprosign hsm setup", operator)
	}
	return tags, err
}

// Certify is [Held.CertifyKey] for an Ed25519 key.
func (h *Held) Certify(ctx context.Context, id, userID string, lifetime time.Duration) (*openpgp.Certificate, error) {
	return h.CertifyKey(ctx, KeySpec{ID: id, Type: Curve25519}, userID, lifetime)
}

// CertifyKey generates a key in the device unless it exists, makes it sign its own OpenPGP
// certificate, and returns the certificate. The key gets the operator's tags, not the tags
// in spec. The device stores a copy of the certificate. A key that already has a
// certificate keeps that certificate, and keeps its type.
func (h *Held) CertifyKey(ctx context.Context, spec KeySpec, userID string, lifetime time.Duration) (*openpgp.Certificate, error) {
	id := spec.ID
	stored, err := h.EnsureKey(ctx, spec)
	if err != nil {
		return nil, err
	}
	if stored != nil {
		certificate, err := openpgp.ParseCertificate(stored)
		if err != nil {
			return nil, fmt.Errorf("key %s has a certificate in the HSM, perhaps for Secure Boot: %w; choose another id", id, err)
		}
		return certificate, nil
	}
	k, err := h.Signer(ctx, id, "certificate")
	if err != nil {
		return nil, err
	}
	certificate, err := openpgp.Certify(openpgp.NewCertificate{UserID: userID, Created: time.Now().Truncate(time.Second), Lifetime: lifetime}, k)
	if err != nil {
		return nil, fmt.Errorf("certifying key %s: %w", id, err)
	}
	if err := h.admin.PutCertificate(ctx, id, certificate.Binary()); err != nil {
		return nil, err
	}
	h.users.Step("key " + id + " signed its certificate, which the HSM counts as a signature")
	return certificate, nil
}

// EnsureKey generates a key with the operator's tags, unless the device has a key with
// spec.ID. It returns the certificate that the device stores for the key, or nil.
func (h *Held) EnsureKey(ctx context.Context, spec KeySpec) (certificate []byte, err error) {
	has, err := h.hasKey(ctx, spec.ID)
	if err != nil {
		return nil, err
	}
	if !has {
		return nil, h.generate(ctx, spec)
	}
	certificate, err = h.operatorAPI.GetCertificate(ctx, spec.ID)
	if errors.Is(err, key.ErrMisconfigured) { // the key has no certificate
		return nil, nil
	}
	if err == nil {
		h.users.Step("the HSM has key " + spec.ID + " and its certificate")
	}
	return certificate, err
}

func (h *Held) generate(ctx context.Context, spec KeySpec) (err error) {
	if spec.Tags, err = h.tags(ctx); err != nil {
		return err
	}
	if spec.Type == RSA {
		h.users.Step("generating RSA key " + spec.ID + "; this can take minutes, in which the HSM signs nothing")
	}
	if err := h.admin.GenerateKey(ctx, spec); err != nil {
		return err
	}
	h.users.Step("the HSM generated key " + spec.ID + ", which never leaves it")
	return nil
}

// Signer calls [Users].Record for one signature by the key id, and returns a signer with
// which to make that signature.
func (h *Held) Signer(ctx context.Context, id, purpose string) (crypto.Signer, error) {
	k, err := h.operator.Open(ctx, id)
	if err != nil {
		return nil, err
	}
	if err := h.users.Record(id, purpose); err != nil {
		return nil, err
	}
	return key.Signer(ctx, k), nil
}

// ImportKey imports a key into the device, with the operator's tags. The id must be unused.
func (h *Held) ImportKey(ctx context.Context, id string, private crypto.Signer) error {
	tags, err := h.tags(ctx)
	if err != nil {
		return err
	}
	return h.admin.ImportKey(ctx, KeyImport{ID: id, Private: private, Tags: tags})
}

// OldKey is an existing key, made outside the device, that [Held.Import] can import.
type OldKey interface {
	// Certificate returns the key's certificate, as users have it.
	Certificate() *openpgp.Certificate
	// Use calls use with the private key. It may prompt for a passphrase.
	Use(ctx context.Context, use func(crypto.Signer) error) error
}

// Import imports the key old into the device under id, and stores its certificate there,
// unless the device has that id already. It checks that the device's key matches the
// certificate, and signs a test text with it. Set alreadyTested if an earlier call
// succeeded: the test signature is then skipped for an existing key, because the device
// counts each signature.
func (h *Held) Import(ctx context.Context, id string, old OldKey, alreadyTested bool) error {
	existed, err := h.hasKey(ctx, id)
	if err != nil {
		return err
	}
	if !existed {
		tags, err := h.tags(ctx)
		if err != nil {
			return err
		}
		err = old.Use(ctx, func(private crypto.Signer) error {
			return h.admin.ImportKey(ctx, KeyImport{ID: id, Private: private, Tags: tags})
		})
		if err != nil {
			return err
		}
	}
	k, err := h.operator.Open(ctx, id)
	if err != nil {
		return err
	}
	c := old.Certificate()
	switch same := key.SamePublic(k.Public(), c.SigningKey()); {
	case !same && existed:
		return fmt.Errorf("key %q in the device is not %s: choose another id", id, c.Fingerprint())
	case !same:
		return fmt.Errorf("key %q: the device stored a different key from the imported key: delete it there, and do not use the device until this is understood", id)
	case existed && alreadyTested:
		return nil
	case !existed: // so that Certify never gives the key a second certificate
		if err := h.admin.PutCertificate(ctx, id, c.Binary()); err != nil {
			return err
		}
	}
	if err := h.users.Record(id, "test signature"); err != nil {
		return err
	}
	// Package openpgp verifies each signature with the certificate before it returns.
	if _, err := openpgp.SignBytes(c, key.Signer(ctx, k), []byte(testText), openpgp.Options{Created: time.Now().Truncate(time.Second)}); err != nil {
		return fmt.Errorf("testing the imported key, which stays in the device; run the command again when this is fixed: %w", err)
	}
	h.users.Step("the HSM has imported key " + id + " and signed a test text, which it counts as a signature")
	return nil
}
