package hsmadmin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// hasUser reports whether the survey considers user to exist. A survey compares the NetHSM
// with the signer's settings, and plans the changes.
func (s *survey) hasUser(user string) bool { return slices.Contains(s.users, user) }

// assumeMissing makes the rest of the survey treat user as missing.
func (s *survey) assumeMissing(user string) {
	s.users = slices.DeleteFunc(s.users, func(u string) bool { return u == user })
}

// planUserRemovals plans the deletion of the users in RemoveUsers. The later steps of the
// survey see them as missing, and so plan to create those again that the signer needs.
func (s *survey) planUserRemovals(context.Context) error {
	for _, user := range s.RemoveUsers {
		logIn := s.Admin
		switch namespace := nethsm.Namespace(user); {
		case user == administrator || user == s.Wanted.NamespaceAdmin:
			return failure.Usagef("reprosign needs user %s; reprosign hsm rotate changes its passphrase", user)
		case namespace != "" && namespace != s.Wanted.Namespace:
			return failure.Usagef("user %s is in the namespace of another installation", user)
		case !s.hasUser(user):
			s.access.Note("the HSM has no user %s", user)
			continue
		case namespace != "" && s.hasNamespace:
			logIn = s.NamespaceAdmin
		}
		s.assumeMissing(user)
		s.addChangeAs(logIn, "the HSM has user "+user, "remove user "+user, func(ctx context.Context, c *nethsm.Admin) error { return c.DeleteUser(ctx, user) })
	}
	return nil
}

// compareNamespaceAndOperator checks that the device is provisioned, and has the signer's
// namespace (a separate group of users and keys) and the operator (the signer's user). If a
// login works, it sets s.reader, the client that lists keys and tags.
func (s *survey) compareNamespaceAndOperator(ctx context.Context) (err error) {
	// All these differences share one fix, provision, which does its work only once.
	addMissing := func(problem, change string) {
		s.found = append(s.found, Difference{Problem: problem, Change: change, Stops: true, fix: s.provision})
	}
	w := s.Wanted
	if s.isNew {
		addMissing("the HSM is not provisioned", "provision the HSM, with the user "+administrator)
	}
	if !s.hasNamespace && w.Namespace != "" {
		addMissing("namespace "+w.Namespace+" is missing", "add namespace "+w.Namespace+" with its administrator "+w.NamespaceAdmin)
	}
	if s.hasNamespace && s.asAdmin {
		s.reader, err = s.NamespaceAdmin(ctx)
		if errors.Is(err, key.ErrUnauthorized) {
			return failure.Advise(err, "name its passphrase with --namespace-passphrase; if the namespace belongs to another installation, choose another namespace")
		}
		if err != nil {
			return err
		}
	}
	if !s.hasNamespace || !s.hasUser(w.Operator) {
		addMissing("user "+w.Operator+" is missing", "add operator "+w.Operator+" with the tag "+w.Tag)
		return nil
	}
	if s.asAdmin {
		if err := s.checkRole(ctx, w.Operator, nethsm.Operator); err != nil {
			return err
		}
	}
	return s.compareOperatorLogin(ctx)
}

// checkRole returns an error if user has a role other than wanted. Setup has no fix for
// that, because the device cannot change a role. The rest of the survey then treats the
// user as missing.
func (s *survey) checkRole(ctx context.Context, user string, wanted nethsm.Role) error {
	logIn := s.Admin
	if !s.asAdmin {
		logIn = s.Operator
	}
	c, err := logIn(ctx)
	if err != nil {
		return err
	}
	role, err := c.UserRole(ctx, user)
	if err == nil && role != wanted {
		s.assumeMissing(user)
		return failure.Advise(fmt.Errorf("the HSM's user %s has the role %.40q, expected %s", user, role, wanted),
			"reprosign hsm setup --remove-user %s creates the user again", user)
	}
	return err
}

// provision provisions the device, and adds the namespace, its administrator and the
// operator. It skips whatever exists already.
func (s *survey) provision(ctx context.Context) error {
	if s.provisionDone {
		return nil
	}
	// Generate the signer's passphrase only on the first setup. If the signer had a user
	// before but has no passphrase file, it uses an encrypted credential, and the
	// passphrase must be typed. An existing user or a recorded device ID shows an earlier
	// setup. With UsersOnly, the passphrase is never generated.
	if file := s.Settings.OperatorPassphrase(); !exists(file) && !s.UsersOnly && !s.hasUser(s.Wanted.Operator) && !exists(s.place.HSMDeviceID()) {
		if err := writePrivate(file, rand.Text()+"\n"); err != nil {
			return fmt.Errorf("storing the signer's passphrase: %w", err)
		}
	}
	// Collect all passphrases first, because a request would time out while the user types.
	operator, _, err := s.operatorPassphrases(ctx, true)
	if err != nil {
		return err
	}
	// Without a namespace, the device's administrator also acts as the namespace's
	// administrator.
	namespaceAdminKind, needed := NamespaceAdmin, []Kind{NamespaceAdmin, Admin}
	if s.Wanted.Namespace == "" {
		namespaceAdminKind, needed = Admin, needed[1:]
	}
	if s.isNew {
		needed = append(needed, Unlock)
	}
	// Reuse the passphrases with which the survey has logged in, and read the others. On a
	// new device with a namespace, the order is Unlock, Admin, NamespaceAdmin.
	passphrases := map[Kind]string{Admin: s.accepted[administrator], namespaceAdminKind: s.accepted[s.Wanted.NamespaceAdmin]}
	for _, kind := range slices.Backward(needed) {
		if passphrases[kind] == "" {
			list, err := s.passphrases(ctx, kind, true)
			if err != nil {
				return err
			}
			passphrases[kind] = list[0]
		}
	}
	// nethsm.Hold makes the changes on the device. The logins that it returns are not
	// needed here.
	session, err := nethsm.Hold(ctx, nethsm.Ceremony{
		URL: s.Settings.NetHSM.URL, Trust: s.trust, Namespace: s.Wanted.Namespace, User: s.Wanted.Operator, Tag: s.Wanted.Tag, Step: s.step,
		Unlock: fixedPassphrase(passphrases[Unlock]), Administrator: fixedPassphrase(passphrases[Admin]), NamespaceAdmin: fixedPassphrase(passphrases[namespaceAdminKind]), Operator: fixedPassphrase(operator),
	})
	if err != nil {
		return err
	}
	session.Close()
	s.provisionDone = true
	return s.recordDeviceID(ctx) // creating a key later ends with a backup, which includes this ID
}

// compareOperatorLogin checks that the device accepts the signer's passphrase, and detects
// an interrupted change of that passphrase. If the login works and s.reader is still nil,
// it sets s.reader to the operator's client.
func (s *survey) compareOperatorLogin(ctx context.Context) error {
	if s.access.NewSignerPassphrase && s.asAdmin && !exists(s.Settings.OperatorPassphrase()) {
		return nil // it will be replaced, so do not prompt for the old passphrase
	}
	current, next, err := s.operatorPassphrases(ctx, false)
	if err != nil {
		return err
	}
	// next is set if the passphrase file holds both the old and the new passphrase.
	if next != "" {
		s.addChange("a change of the signer's passphrase was interrupted", "complete the change of the signer's passphrase", func(ctx context.Context) error {
			return s.finishOperatorRenewal(ctx, next)
		})
	} else {
		err = retryThrottled(ctx, func() error { return s.tryOperator(ctx, current) })
	}
	const refused = "the HSM refuses the signer's passphrase"
	switch {
	// No administrator has logged in, so the later steps read keys and tags as the operator.
	case err == nil && s.reader == nil:
		if s.reader, err = s.Operator(ctx); err != nil {
			return err
		}
		return s.checkRole(ctx, s.Wanted.Operator, nethsm.Operator)
	// Either err is nil, or the failure is not a rejection of the passphrase.
	case !errors.Is(err, key.ErrUnauthorized):
		return err
	// In these cases the device is expected to have an older passphrase: it was restored
	// from a backup, the user asked for a new passphrase, or the passphrases were replaced
	// because another server may have seen them.
	case s.Restored || s.access.NewSignerPassphrase || s.exposure.Renewed:
		s.addChange(refused, "give "+s.Wanted.Operator+" the signer's passphrase", func(ctx context.Context) error { return s.setOperatorPassphrase(ctx, current) })
	default:
		// The file may be outdated while a running signer has the right passphrase.
		// Replacing it on the device would stop that signer.
		s.addProblem(refused, "check nethsm.url, nethsm.user and nethsm.passphrase; if another signer has changed the passphrase, join again with a new invitation from that signer; "+
			"otherwise reprosign hsm setup --new-signer-passphrase sets a new passphrase")
	}
	s.markLastAsStopping()
	return nil
}

// compareBackupUser checks that the user who downloads backups exists, that its stored
// passphrase works and, with asAdmin, that it has the right role. It does nothing if
// another signer makes the backups.
func (s *survey) compareBackupUser(ctx context.Context) error {
	user, file := s.Wanted.BackupUser, s.place.HSMBackupUser()
	switch {
	case s.noBackups:
		return nil
	// The user is missing. Without asAdmin, users cannot be listed, so the passphrase file
	// stands in for the user.
	case s.asAdmin && !s.hasUser(user), !s.asAdmin && !exists(file):
		s.addChangeAs(s.Admin, "backups are not set up", "set up backups, with the user "+user, s.addBackupUser)
		return nil
	case s.asAdmin:
		if err := s.checkRole(ctx, user, nethsm.Backup); err != nil {
			return err
		}
	}
	c, err := s.BackupUser()
	if err == nil {
		// The backup role may only request backups. So list the users: a refusal because of
		// the role shows that the login worked.
		err = retryThrottled(ctx, func() error { _, err := c.ListUsers(ctx); return err })
		if errors.Is(err, key.ErrMisconfigured) {
			return nil
		}
	}
	if errors.Is(err, ErrNoBackupUser) || errors.Is(err, key.ErrUnauthorized) {
		s.addChangeAs(s.Admin, file+" does not have the passphrase of user "+user, "give user "+user+" a new passphrase", s.renewBackupUser)
		return nil
	}
	return err
}

// addBackupUser creates the backup user. It sets the backup passphrase first, so that a
// device with this user always has one.
func (d *Device) addBackupUser(ctx context.Context, admin *nethsm.Admin) error {
	if err := d.setBackupPassphrase(ctx, admin); err != nil {
		return err
	}
	passphrase, err := d.newBackupUserPassphrase()
	if err != nil {
		return err
	}
	return admin.AddUser(ctx, d.Wanted.BackupUser, "reprosign hsm backup", nethsm.Backup, passphrase)
}

// renewBackupUser gives the backup user a new passphrase.
func (d *Device) renewBackupUser(ctx context.Context, admin *nethsm.Admin) error {
	passphrase, err := d.newBackupUserPassphrase()
	if err != nil {
		return err
	}
	return admin.SetUserPassphrase(ctx, d.Wanted.BackupUser, passphrase)
}

// newBackupUserPassphrase generates a passphrase for the backup user, and overwrites that
// user's passphrase file with it. The caller must then set it on the device.
func (d *Device) newBackupUserPassphrase() (string, error) {
	passphrase := rand.Text()
	if err := writePrivate(d.place.HSMBackupUser(), passphrase+"\n"); err != nil {
		return "", fmt.Errorf("storing the passphrase of user %s: %w", d.Wanted.BackupUser, err)
	}
	return passphrase, nil
}

// setBackupPassphrase ensures that the device has a passphrase that encrypts its backups.
// It takes the passphrase from the sealed file, the encrypted store of the administrative
// passphrases, or else from a plain file, and otherwise generates one.
//
// Without a sealed file, a backup passphrase that the device already has is never replaced.
// If it differs from the passphrase in an existing file, that is an error. If it differs
// from the generated passphrase, that is only a warning, and the generated file is deleted.
func (d *Device) setBackupPassphrase(ctx context.Context, admin *nethsm.Admin) error {
	if d.isSealed() {
		return d.replacePassphrase(ctx, Backup, admin.SetBackupPassphrase)
	}
	file, generated := d.place.HSMBackupPassphrase(), d.sourceOf(Backup).file == ""
	if generated {
		if err := writePrivate(file, rand.Text()+"\n"); err != nil {
			return fmt.Errorf("storing the backup passphrase: %w", err)
		}
	}
	given, err := d.readPassphrase(ctx, Backup, false)
	if err != nil {
		return err
	}
	// If the device has no backup passphrase, "" is accepted as the current one, and
	// given[0] is set. Otherwise setting a candidate to itself tests whether the device has
	// it.
	_, err = tryEach(ctx, append([]string{""}, given...), nethsm.ErrWrongPassphrase, func(current string) error {
		return admin.SetBackupPassphrase(ctx, current, cmp.Or(current, given[0]))
	})
	switch wrong := errors.Is(err, nethsm.ErrWrongPassphrase); {
	case wrong && generated:
		d.access.Warn("the HSM has a backup passphrase already, which stays; make sure that you know it, because a restore requires it")
		delete(d.given, Backup)
		return removeDurably(file)
	case wrong:
		return failure.Advise(err, "name its current backup passphrase with --hsm-backup-passphrase")
	case err == nil && d.access.Files[Backup] == "":
		d.access.Hint("a restore of the HSM requires %s and %s; store copies elsewhere", file, cmp.Or(d.sourceOf(Unlock).file, "the unlock passphrase"))
	}
	return err
}
