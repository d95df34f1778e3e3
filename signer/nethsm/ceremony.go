package nethsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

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
