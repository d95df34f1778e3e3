package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/oldkey"
	"github.com/reprosign/reprosign/internal/setup"
	"github.com/reprosign/reprosign/internal/signingkey"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/ceremony"
)

// hsmFlags name files with the passphrases of a NetHSM, or the PIN of another device. For an empty
// name the person is asked.
type hsmFlags struct{ admin, unlock, namespace, pin string }

// deviceFlags defines the flags for the NetHSM's own administrator.
func (f *hsmFlags) deviceFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.admin, "hsm-admin-passphrase", "", "file with the passphrase of the NetHSM's user admin")
	cmd.Flags().StringVar(&f.unlock, "hsm-unlock-passphrase", "", "file with the unlock passphrase for a new NetHSM")
}

// netHSM connects package setup with a NetHSM, and with the person who knows its passphrases.
type netHSM struct {
	*app

	files hsmFlags
}

// Trust implements [setup.Driver]. If nothing is given, the person confirms the device's certificate.
func (n netHSM) Trust(ctx context.Context, url, given string) (string, error) {
	if given != "" {
		if _, err := nethsm.ParseTrust(given); err != nil {
			return "", failure.Usagef("--hsm-trust: %w", err)
		}
		return given, nil
	}
	if !n.interactive() {
		return "", failure.Usagef("--hsm-trust is required to authenticate the NetHSM at %s: sha256: and the digest of its TLS certificate", url)
	}
	trust, err := nethsm.Identify(ctx, url)
	if err != nil {
		return "", err
	}
	n.print("The NetHSM presents the TLS certificate %v. Compare it with the one on the device.", trust)
	same, err := confirm(ctx, "Is it the same?", "no")
	if !same {
		return "", cmp.Or(err, errors.New("the NetHSM's certificate was not confirmed; nothing was created"))
	}
	return trust.String(), nil
}

// CheckID implements [setup.Driver].
func (netHSM) CheckID(id string) error { return key.CheckID(id) }

// Prepare implements [setup.Driver].
func (n netHSM) Prepare(ctx context.Context, in setup.Installation) (setup.HSM, error) {
	trust, err := nethsm.ParseTrust(in.HSMTrust)
	if err != nil {
		return nil, err
	}
	d := ceremony.Device{
		URL: in.HSMURL(), Trust: trust, Namespace: in.HSMNamespace(), Step: n.step, Record: record(in.SignerState()),
		NamespaceAdmin: nethsm.PassphraseFile(in.HSMNamespaceAdmin()), Operator: nethsm.PassphraseFile(in.HSMOperator()),
	}
	d.Unlock, d.Administrator = n.devicePassphrases(ctx)
	if in.HSM == setup.SoftwareHSM { // nobody unlocks it, so one passphrase is enough
		d.Administrator = nethsm.PassphraseFile(in.HSMAdmin())
		d.Unlock = d.Administrator
	}
	return asHSM(ceremony.Hold(ctx, d))
}

// Open implements [setup.Driver].
func (n netHSM) Open(ctx context.Context, s *setup.Signer) (setup.HSM, error) {
	users, err := n.users(ctx, s, false)
	if err != nil {
		return nil, err
	}
	return asHSM(ceremony.Enter(users))
}

// prepareFor is [netHSM.Prepare] for the device and the user that a signer's settings name.
func (n netHSM) prepareFor(ctx context.Context, settings string) error {
	s, err := setup.ReadSigner(settings)
	if err != nil {
		return err
	}
	d := ceremony.Device{URL: s.NetHSM.URL, Namespace: ceremony.Namespace(s.NetHSM.User), Step: n.step}
	if d.Namespace == "" || d.OperatorName() != s.NetHSM.User {
		return failure.Usagef("nethsm.user is %q in the signer's settings; set it to NAMESPACE~signer, such as releases~signer", s.NetHSM.User)
	}
	users, err := n.users(ctx, s, true)
	if err != nil {
		return err
	}
	if _, err := users.AdminPassphrase(); err != nil {
		return err
	}
	d.Trust, d.Operator, d.NamespaceAdmin = users.Operator.Trust, users.Operator.Passphrase, users.AdminPassphrase
	d.Unlock, d.Administrator = n.devicePassphrases(ctx)
	held, err := ceremony.Hold(ctx, d)
	if err == nil {
		held.Close()
	}
	return err
}

func (n netHSM) step(what string) { n.say("HSM", what) }

// record returns the function that records the signatures of a new key. Without a state directory
// the signer has never run, and a monitor's first look at the count explains them.
func record(state signingkey.State) func(id, purpose string) error {
	return func(id, purpose string) error {
		if err := state.Record(id, purpose, time.Now()); !errors.Is(err, signingkey.ErrNoState) {
			return err
		}
		return nil
	}
}

// devicePassphrases returns functions that read the files, or ask at the terminal, once each.
func (n netHSM) devicePassphrases(ctx context.Context) (unlock, admin ceremony.Passphrase) {
	isNew := false // only a new device needs the unlock passphrase, and it needs that one first
	unlock = sync.OnceValues(func() (string, error) {
		isNew = true
		text, err := readPassphrase(ctx, n.files.unlock, "--hsm-unlock-passphrase", "New unlock passphrase of the NetHSM", isNew)
		return string(text), err
	})
	admin = sync.OnceValues(func() (string, error) {
		text, err := readPassphrase(ctx, n.files.admin, "--hsm-admin-passphrase", "Passphrase of the NetHSM's user admin", isNew)
		return string(text), err
	})
	return unlock, admin
}

// users returns the users of the signer's namespace. Passphrases that are in no file are asked
// for, twice if they are new.
func (n netHSM) users(ctx context.Context, s *setup.Signer, isNew bool) (ceremony.Users, error) {
	trust, err := nethsm.ParseTrust(s.NetHSM.Trust)
	if err != nil {
		return ceremony.Users{}, failure.Advise(err, "this is nethsm.trust in the signer's settings")
	}
	operator := s.OperatorPassphrase()
	if _, err := os.Stat(operator); errors.Is(err, fs.ErrNotExist) { // it may be an encrypted credential
		operator = ""
	}
	// Now, because a request would time out while a person types.
	secret, err := readPassphrase(ctx, operator, "nethsm.passphrase", "Passphrase of the HSM's user "+s.NetHSM.User, isNew)
	if err != nil {
		return ceremony.Users{}, err
	}
	return ceremony.Users{
		Operator: nethsm.Config{URL: s.NetHSM.URL, Trust: trust, User: s.NetHSM.User, Passphrase: func() (string, error) { return string(secret), nil }},
		AdminPassphrase: sync.OnceValues(func() (string, error) {
			question := "Passphrase of the HSM's user " + ceremony.Namespace(s.NetHSM.User) + "~admin"
			text, err := readPassphrase(ctx, cmp.Or(n.files.namespace, s.AdminPassphrase()), "--namespace-passphrase", question, isNew)
			return string(text), err
		}),
		Step: n.step, Record: record(s.State),
	}, nil
}

// openNetHSM is a NetHSM as a [setup.HSM].
type openNetHSM struct{ *ceremony.Held }

func asHSM(held *ceremony.Held, err error) (setup.HSM, error) {
	if err != nil {
		return nil, err
	}
	return openNetHSM{held}, nil
}

// Import implements [setup.HSM].
func (o openNetHSM) Import(ctx context.Context, id string, old *oldkey.Key) error {
	return o.Held.Import(ctx, id, old, false)
}
