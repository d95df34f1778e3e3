package hsmadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// maxClockError is how far the device's clock may be from this machine's.
const maxClockError = time.Minute

// The values of the setting nethsm.boot. With attended boot, the device needs its unlock
// passphrase after each restart.
const (
	attended   = "attended"
	unattended = "unattended"
)

// Difference is one way in which the signer's NetHSM does not match the settings.
type Difference struct {
	Problem string
	Change  string // how [Device.Setup] fixes it; empty if it cannot
	Advice  string // what the user can do if Change is empty
	Stops   bool   // the signer cannot sign, at least with one of its keys

	// fix is nil if manual action is needed, or if the fixes of other differences cover
	// this one.
	fix func(context.Context) error
}

// survey compares a NetHSM with the settings, and collects the differences in found. It
// changes nothing itself: a difference carries its fix as a function, which [Device.apply]
// calls after the whole survey has run. The fixes must be run in order.
//
// Without asAdmin it logs in as the operator, the signer's user, and reads the keys, the
// tags and the clock. With asAdmin it also reads the device's ID, the users and the boot
// mode. For that it may prompt for passphrases, or for the shares that open the sealed
// file, which stores the passphrases in encrypted form.
type survey struct {
	*Device
	SetupOptions

	asAdmin   bool
	noBackups bool // another signer makes the backups
	found     []Difference

	// The device's state. isNew means that it is not provisioned. Without asAdmin, the
	// namespace and the operator are assumed to exist.
	isNew        bool
	hasNamespace bool
	users        []string
	keyIDs       []string
	firmware     string // read only with asAdmin

	// reader is the client that lists keys and tags. It is nil if the namespace does not
	// exist yet, or no login to it worked.
	reader *nethsm.Admin
	// sealsNow is true if one of the fixes creates the sealed file.
	sealsNow bool
	// provisionDone is true once [survey.provision] has run. That function fixes several
	// differences at once, and must not run again for each.
	provisionDone bool
}

// run identifies the device and makes all comparisons. It stops at the first error.
func (s *survey) run(ctx context.Context) error {
	if err := s.checkSettings(); err != nil {
		return failure.Usagef("the signer's configuration: %w", err)
	}
	if err := s.identify(ctx); err != nil {
		return err
	}
	for _, compare := range append(s.comparisons(), s.reportUnneededKeys) {
		if err := compare(ctx); err != nil {
			return err
		}
	}
	// The device matches the settings, but an earlier change still lacks its backup.
	if len(s.found) == 0 && exists(s.place.HSMBackupDue()) && s.asAdmin {
		s.found = append(s.found, Difference{
			Problem: "the HSM was changed after its last backup", Change: "make a backup",
			fix: func(context.Context) error { return nil }, // Finish makes the backup
		})
	}
	return nil
}

// comparisons returns the steps that follow [survey.identify], in the order in which their
// fixes must run.
func (s *survey) comparisons() []func(context.Context) error {
	return []func(context.Context) error{
		s.planSealing, s.planUserRemovals, s.planUnfinishedNamespace, s.compareNamespaceAndOperator, s.planFormerPassphrases,
		s.compareClock, s.compareBootMode, s.compareBackupUser, s.compareSealedPassphrases, s.compareTagsAndKeys, s.planRetirements,
	}
}

func (s *survey) checkSettings() error {
	if boot := s.Settings.NetHSM.Boot; boot != "" && boot != attended && boot != unattended {
		return fmt.Errorf("nethsm.boot is %q, expected %s or %s", boot, attended, unattended)
	}
	if s.Wanted.Operator == "" || s.Wanted.Operator == s.Wanted.NamespaceAdmin {
		return fmt.Errorf("nethsm.user is %q; set it to NAMESPACE~signer, such as releases~signer", s.Wanted.Operator)
	}
	if err := key.CheckID(s.Wanted.Tag); err != nil {
		return fmt.Errorf("nethsm.tag: %w", err)
	}
	if s.Wanted.Tag == retiredTag {
		return fmt.Errorf("nethsm.tag is %s, which is reserved for keys that nobody may use", retiredTag)
	}
	if err := key.CheckID(s.Wanted.BackupUser); err != nil {
		return fmt.Errorf("nethsm.user: %w", err)
	}
	for _, k := range s.keys() {
		if err := key.CheckID(k.Key); err != nil {
			return fmt.Errorf("certificate %s: %w", k.File, err)
		}
		if err := setup.KeyType(k.Type).Check(); err != nil {
			return fmt.Errorf("certificate %s: %w", k.File, err)
		}
	}
	return nil
}

// keys returns the keys to compare.
func (s *survey) keys() []settings.Certificate {
	if s.UsersOnly {
		return nil
	}
	return s.Wanted.Keys
}

// addChange records a difference that setup can fix. change describes the fix, and is
// printed before fix runs.
func (s *survey) addChange(problem, change string, fix func(context.Context) error) {
	s.found = append(s.found, Difference{Problem: problem, Change: change, fix: func(ctx context.Context) error {
		s.step(change)
		return fix(ctx)
	}})
}

// addChangeAs is like [survey.addChange], but calls fix with the client that logIn returns.
func (s *survey) addChangeAs(logIn func(context.Context) (*nethsm.Admin, error), problem, change string, fix func(context.Context, *nethsm.Admin) error) {
	s.addChange(problem, change, func(ctx context.Context) error {
		c, err := logIn(ctx)
		if err != nil {
			return err
		}
		return fix(ctx, c)
	})
}

// addProblem records a difference that needs manual action.
func (s *survey) addProblem(problem, advice string) {
	s.found = append(s.found, Difference{Problem: problem, Advice: advice})
}

// markLastAsStopping marks the last difference as one that stops signing.
func (s *survey) markLastAsStopping() { s.found[len(s.found)-1].Stops = true }

// otherDeviceError indicates that a device is not the one that holds the signer's keys.
type otherDeviceError struct{ url, reason string }

func (e *otherDeviceError) Error() string {
	return fmt.Sprintf("the HSM at %s is not the expected device: %s", e.url, e.reason)
}

func (d *Device) newOtherDeviceError(format string, args ...any) error {
	err := &otherDeviceError{d.Settings.NetHSM.URL, fmt.Sprintf(format, args...)}
	if exists(d.restoringFile()) {
		return failure.Advise(err, unfinishedAdvice)
	}
	return failure.Advise(err, lostAdvice+"; to use this device anyway, run reprosign hsm setup --new-device")
}

func (d *Device) deviceID(ctx context.Context) (string, error) {
	admin, err := d.Admin(ctx)
	if err != nil {
		return "", err
	}
	info, err := admin.SystemInfo(ctx)
	return info.DeviceID, err
}

// checkExpected returns an error if a device ID is recorded and the device has a different
// one.
func (d *Device) checkExpected(ctx context.Context) error {
	expected, err := d.ExpectedID()
	if err != nil || expected == "" {
		return err
	}
	id, err := d.deviceID(ctx)
	if errors.Is(err, key.ErrUnauthorized) {
		return failure.Advise(err, "if the passphrase is right, this is not device %s: check nethsm.url", expected)
	}
	if err == nil && id != expected {
		return d.newOtherDeviceError("its id is %q, and %s has %q", id, d.place.HSMDeviceID(), expected)
	}
	return err
}

// identify reads the device's state into s. It returns an error if the device is neither
// operational nor unprovisioned. Unless NewDevice or Restored is set, it also returns an
// error if it detects that this is not the device that was set up earlier. It compares the
// device's ID only with asAdmin.
func (s *survey) identify(ctx context.Context) error {
	state, err := s.state(ctx)
	if errors.Is(err, key.ErrUnavailable) && exists(s.place.HSMDeviceID()) {
		err = failure.Advise(err, lostAdvice)
	}
	if err != nil {
		return err
	}
	s.isNew = state == unprovisioned
	if !s.isNew && state != operational {
		return s.stateError(state)
	}
	if s.asAdmin && !s.isNew {
		if err := s.readAsAdmin(ctx); err != nil {
			return err
		}
	} else if !s.isNew {
		// Only an administrator can list namespaces and users, so assume that these exist.
		s.hasNamespace, s.users = true, []string{s.Wanted.Operator}
	}

	// The remaining checks detect a device that was replaced or reset.
	if s.NewDevice || s.Restored {
		return nil
	}
	if s.isNew && exists(s.place.HSMDeviceID()) {
		return s.newOtherDeviceError("it is new or was reset, and %s shows that a device was already set up", s.place.HSMDeviceID())
	}
	// An installation from an earlier version has no recorded ID. An existing certificate
	// then shows that a device was set up before.
	if i := slices.IndexFunc(s.keys(), func(k settings.Certificate) bool { return exists(k.File) }); i >= 0 && !s.hasNamespace {
		return s.newOtherDeviceError("it does not have the key of %s", s.keys()[i].File)
	}
	return nil
}

// readAsAdmin checks the device's ID, unless another device is accepted, and reads its
// firmware version, namespaces and users.
func (s *survey) readAsAdmin(ctx context.Context) error {
	if !s.NewDevice && !s.Restored {
		if err := s.checkExpected(ctx); err != nil {
			return err
		}
	}
	admin, err := s.Admin(ctx)
	if err != nil {
		return err
	}
	info, err := admin.SystemInfo(ctx)
	if err != nil {
		return err
	}
	s.firmware = info.SoftwareVersion
	namespaces, err := admin.ListNamespaces(ctx)
	if err != nil {
		return err
	}
	s.hasNamespace = s.Wanted.Namespace == "" || slices.Contains(namespaces, s.Wanted.Namespace)
	s.users, err = admin.ListUsers(ctx)
	return err
}

func (s *survey) compareClock(ctx context.Context) error {
	if s.isNew { // provisioning sets it
		return nil
	}
	before := time.Now()
	shown, err := s.public.Clock(ctx)
	if err != nil {
		return err
	}
	// The response may have been delayed, so accept any time between the request and the
	// response.
	if shown.Before(before.Add(-maxClockError)) || shown.After(time.Now().Add(maxClockError)) {
		problem := fmt.Sprintf("the HSM's clock shows %s, and this machine's %s", shown.UTC().Format(time.RFC3339), before.UTC().Format(time.RFC3339))
		s.addChangeAs(s.Admin, problem, "set the clock", func(ctx context.Context, c *nethsm.Admin) error { return c.SetClock(ctx, time.Now()) })
	}
	return nil
}

func (s *survey) compareBootMode(ctx context.Context) error {
	wanted, actual := s.Settings.NetHSM.Boot, "not set"
	if wanted == "" || !s.asAdmin {
		return nil
	}
	if !s.isNew {
		admin, err := s.Admin(ctx)
		if err != nil {
			return err
		}
		on, err := admin.UnattendedBoot(ctx)
		if err != nil {
			return err
		}
		actual = attended
		if on {
			actual = unattended
		}
	}
	// A backup's setting for unattended boot works only on the device that made the backup,
	// so set it again after a restore.
	if actual != wanted || s.Restored && wanted == unattended {
		s.addChangeAs(s.Admin, "the HSM's boot is "+actual, "switch to "+wanted+" boot", func(ctx context.Context, c *nethsm.Admin) error {
			return c.SetUnattendedBoot(ctx, wanted == unattended)
		})
	}
	return nil
}
