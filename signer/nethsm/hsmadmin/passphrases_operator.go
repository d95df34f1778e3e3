package hsmadmin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// Operator returns a client for the signer's user on the NetHSM, which has the role
// Operator. It may prompt for the passphrase.
func (d *Device) Operator(ctx context.Context) (*nethsm.Admin, error) {
	passphrase, err := d.operatorPassphrase(ctx)
	if err != nil {
		return nil, err
	}
	return d.client(d.Wanted.Operator, passphrase)
}

// operatorPassphrase returns the signer's passphrase. While the passphrase is being
// renewed, its file holds the old and the new one, and operatorPassphrase returns the one
// that the device accepts.
func (d *Device) operatorPassphrase(ctx context.Context) (string, error) {
	current, next, err := d.operatorPassphrases(ctx, false)
	if err != nil || next == "" {
		return current, err
	}
	return tryEach(ctx, []string{current, next}, key.ErrUnauthorized, func(passphrase string) error { return d.tryOperator(ctx, passphrase) })
}

// operatorPassphrases returns the signer's current passphrase and, during a renewal, the
// next one; see [nethsm.Changing]. If there is no passphrase file, as with an encrypted
// systemd credential, it prompts for the current passphrase, twice if isNew is true.
func (d *Device) operatorPassphrases(ctx context.Context, isNew bool) (current, next string, err error) {
	if file := d.Settings.OperatorPassphrase(); exists(file) {
		return d.readOperatorFile(ctx, file)
	}
	if d.typed == "" {
		text, err := d.access.Read(ctx, "", "nethsm.passphrase", "Passphrase of the HSM's user "+d.Wanted.Operator, isNew)
		if err != nil {
			return "", "", err
		}
		d.typed = string(text)
	}
	return d.typed, "", nil
}

// tryOperator tests passphrase by logging in as the signer's user. If the device rejects
// it, the error matches [key.ErrUnauthorized].
func (d *Device) tryOperator(ctx context.Context, passphrase string) error {
	c, err := d.client(d.Wanted.Operator, passphrase)
	if err == nil {
		_, err = c.ListKeys(ctx)
	}
	return err
}

// CheckLogin tests saved, the content for the signer's passphrase file, by logging in. It
// returns an error if the device rejects the passphrase or has another TLS key. If the
// device is unavailable or locked, it only prints a warning, because the signer waits for
// the device.
func (d *Device) CheckLogin(ctx context.Context, saved []byte) error {
	candidates := input.NetHSMPassphrase(saved)
	if current, next := nethsm.SplitChanging(string(input.WholeSecret(saved))); next != "" {
		candidates = []string{current, next}
	}
	_, err := tryEach(ctx, candidates, key.ErrUnauthorized, func(passphrase string) error { return d.tryOperator(ctx, passphrase) })
	if errors.Is(err, key.ErrUnavailable) || errors.Is(err, key.ErrLocked) {
		d.access.Warn("this signer cannot sign until it can use the HSM at %s: %v", d.Settings.NetHSM.URL, err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("logging in to the HSM as %s: %w", d.Wanted.Operator, err)
	}
	return nil
}

// readOperatorFile reads the signer's passphrase file. If the content is ambiguous, for
// example because of surrounding white space, it tries the first two candidates on the
// device, and falls back to the first.
func (d *Device) readOperatorFile(ctx context.Context, file string) (current, next string, err error) {
	saved, err := config.ReadPassphraseFile(file)
	if err != nil {
		return "", "", err
	}
	current, next = nethsm.SplitChanging(string(input.WholeSecret(saved)))
	if next != "" {
		return current, next, nil
	}
	candidates := input.NetHSMPassphrase(saved)
	if len(candidates) > 1 {
		accepted, err := tryEach(ctx, candidates[:2], key.ErrUnauthorized, func(passphrase string) error { return d.tryOperator(ctx, passphrase) })
		if err == nil {
			return accepted, "", nil
		}
	}
	return candidates[0], "", nil // the user may not exist yet
}

// verifiedOperatorPassphrase returns the passphrase in the signer's file, and an error if
// the device rejects it. After a rejection the passphrase must not be replaced: the running
// signer may be using another file, and the change would lock it out.
func (d *Device) verifiedOperatorPassphrase(ctx context.Context) (string, error) {
	current, err := d.operatorPassphrase(ctx)
	if err == nil {
		err = retryThrottled(ctx, func() error { return d.tryOperator(ctx, current) })
	}
	if errors.Is(err, key.ErrUnauthorized) {
		err = failure.Advise(fmt.Errorf("logging in with %s: %w", d.Settings.OperatorPassphrase(), err), "first run reprosign hsm setup --new-signer-passphrase")
	}
	return current, err
}

// prepareRenewal checks the preconditions of [Device.renewOperator], and prompts for the
// new passphrase if the signer has no passphrase file. It changes nothing on the device or
// on disk.
func (d *Device) prepareRenewal(ctx context.Context) error {
	if exists(d.Settings.OperatorPassphrase()) {
		_, err := d.verifiedOperatorPassphrase(ctx)
		return err
	}
	if d.typedNext != "" {
		return nil
	}
	text, err := d.access.Read(ctx, "", "nethsm.passphrase", "New passphrase of the HSM's user "+d.Wanted.Operator, true)
	if err != nil {
		return err
	}
	// The login must fail: if the device accepts the passphrase, it is not new.
	switch err := retryThrottled(ctx, func() error { return d.tryOperator(ctx, string(text)) }); {
	case err == nil:
		return failure.Usagef("user %s has this passphrase already; choose a new one", d.Wanted.Operator)
	case !errors.Is(err, key.ErrUnauthorized):
		return err
	}
	d.typedNext = string(text)
	return nil
}

// renewOperator gives the signer a new passphrase. If the signer has a passphrase file,
// that file holds the old and the new passphrase until the device has the new one, so that
// the signer can log in wherever the renewal is interrupted.
func (d *Device) renewOperator(ctx context.Context) error {
	if _, err := d.NamespaceAdmin(ctx); err != nil { // fail before the signer's file is changed
		return err
	}
	file := d.Settings.OperatorPassphrase()
	if !exists(file) {
		return d.renewTypedOperator(ctx)
	}
	current, err := d.verifiedOperatorPassphrase(ctx)
	if err != nil {
		return err
	}
	next := rand.Text()
	if err := writePrivate(file, nethsm.Changing(current, next)+"\n"); err != nil {
		return fmt.Errorf("storing the signer's new passphrase: %w", err)
	}
	return d.finishOperatorRenewal(ctx, next)
}

// finishOperatorRenewal completes a renewal once the signer's file holds both passphrases.
// It sets next on the device, and then removes the old passphrase from the file. A signer
// that gets the file as a systemd credential reads it only at startup, so it is restarted
// first, or the user is told to restart it.
func (d *Device) finishOperatorRenewal(ctx context.Context, next string) error {
	if strings.HasPrefix(d.Settings.NetHSM.Passphrase, "credential:") {
		d.access.Hint("if the signer's credential is encrypted, it cannot sign until you have encrypted %s again and restarted it", d.Settings.OperatorPassphrase())
		switch err := d.Settings.Restart(ctx); {
		case errors.Is(err, setup.ErrNoService):
			d.access.Warn("restart the signer now: it reads the credential with its passphrase only when it starts")
		case err != nil:
			return fmt.Errorf("restarting the signer, which still signs with its old passphrase: %w", err)
		default:
			d.access.Note("a running signer restarts, because it reads its credentials only when it starts")
		}
	}
	if err := d.setOperatorPassphrase(ctx, next); err != nil {
		return err
	}
	if err := writePrivate(d.Settings.OperatorPassphrase(), next+"\n"); err != nil {
		return fmt.Errorf("removing the signer's old passphrase: %w", err)
	}
	d.access.Step("the signer has a new passphrase")
	d.access.Hint("if further signers use this NetHSM, they cannot sign until they join again with a new invitation")
	return nil
}

// renewTypedOperator renews the passphrase of a signer that has no passphrase file. The
// user types the new passphrase, and must store it in the signer's credential.
func (d *Device) renewTypedOperator(ctx context.Context) error {
	if err := d.prepareRenewal(ctx); err != nil {
		return err
	}
	if err := d.setOperatorPassphrase(ctx, d.typedNext); err != nil {
		return failure.Advise(err, "the device may have taken the new passphrase; if the signer no longer signs, put the new passphrase into its credential")
	}
	d.typed = d.typedNext
	d.access.Warn("the signer cannot sign until you have put the new passphrase into its credential and restarted it")
	return nil
}

func (d *Device) setOperatorPassphrase(ctx context.Context, passphrase string) error {
	admin, err := d.NamespaceAdmin(ctx)
	if err != nil {
		return err
	}
	if err := d.markBackupDue(); err != nil {
		return err
	}
	return admin.SetUserPassphrase(ctx, d.Wanted.Operator, passphrase)
}
