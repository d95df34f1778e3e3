package hsmadmin

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/admin/doctor"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// Report is the result of [Device.Check].
type Report struct {
	// Findings has at least one entry if Check succeeds. A [Difference] from the settings
	// is at least a [health.Problem].
	Findings []health.Finding `json:"findings"`
	// Unchecked lists what could not be checked, and why.
	Unchecked []string `json:"unchecked"`
}

// checker holds the state of [Device.Check]. It embeds a [survey], the comparison of the
// NetHSM with the signer's settings that setup also makes, and adds checks of key
// permissions, firmware, the TLS key and backups.
type checker struct {
	*survey

	report Report
	about  string // the device's ID and firmware version for messages; empty if unknown
}

// Check examines the signer's NetHSM and, if this signer is responsible for them, its
// backups. It changes nothing and makes no signature. If asAdmin is true, it logs in as the
// administrator and checks more. For that it may prompt for passphrases, or for the shares
// of the key that encrypts them.
//
// Problems are returned as findings. An error means that the device could not be examined,
// for example because it is unavailable or a share is wrong.
func (d *Device) Check(ctx context.Context, asAdmin bool) (Report, error) {
	c := &checker{survey: &survey{Device: d, asAdmin: asAdmin, noBackups: !d.Settings.Administers()}}
	if err := c.checkSettings(); err != nil {
		return Report{}, failure.Usagef("the signer's configuration: %w", err)
	}
	if err := c.examineDevice(ctx); err != nil {
		return Report{}, err
	}
	if !c.noBackups {
		c.examineBackups()
	}
	return c.report, nil
}

func (c *checker) add(level health.Level, topic health.Topic, text, advice string) {
	c.report.Findings = append(c.report.Findings, health.Finding{Level: level, Topic: topic, Text: text, Advice: advice})
}

func (c *checker) addError(level health.Level, topic health.Topic, err error) {
	c.add(level, topic, err.Error(), strings.Join(failure.Advice(err), "; "))
}

func (c *checker) addUnchecked(what string) { c.report.Unchecked = append(c.report.Unchecked, what) }

// examineDevice adds the findings about the device itself. It first verifies the TLS key,
// so that no passphrase goes to an impostor. It then identifies the device, and runs the
// comparisons that the device's state allows. What it has to skip goes into
// c.report.Unchecked.
func (c *checker) examineDevice(ctx context.Context) error {
	if trusted, err := c.examineTLSKey(ctx); !trusted {
		c.addUnchecked("everything in the HSM, because it did not prove its identity")
		return err
	}
	err := c.identify(ctx)
	_, isOther := errors.AsType[*otherDeviceError](err)
	switch {
	case isOther:
		c.addError(health.Stopped, health.Device, err)
		c.addUnchecked("everything in the HSM, because it is not the expected device")
		return nil
	case errors.Is(err, key.ErrLocked):
		c.addError(health.Stopped, health.Device, err)
		c.addUnchecked("users, keys and firmware, because the HSM is not operational")
		// Reading the clock needs no login.
		return c.runSteps(ctx, c.compareClock)
	case err != nil:
		return err
	}
	if err := c.runSteps(ctx, append(c.comparisons(), c.examineKeyAccess, c.examineFirmware)...); err != nil {
		return err
	}
	if !c.asAdmin && !c.isNew {
		c.addUnchecked("the device's id, firmware and boot mode, because they require its administrator; use --share or --as-admin")
	}
	if !health.Worst(c.report.Findings).AtLeast(health.Problem) {
		text := "the HSM at " + c.Settings.NetHSM.URL + c.about + " matches the configuration"
		if len(c.report.Unchecked) > 0 {
			text += ", as far as it was checked"
		}
		c.add(health.OK, health.Device, text, "")
	}
	return nil
}

// runSteps runs each step in list, and converts its differences and its error into
// findings, so that one failure does not hide the findings of other steps. It returns an
// error only if ctx is done, the device is unavailable or locked, or the user must correct
// the command.
func (c *checker) runSteps(ctx context.Context, list ...func(context.Context) error) error {
	for _, step := range list {
		err := step(ctx)
		c.flushDifferences()
		switch {
		case err == nil:
		case ctx.Err() != nil, errors.Is(err, key.ErrUnavailable), errors.Is(err, key.ErrLocked), failure.StatusOf(err) == failure.Usage:
			return err
		default:
			c.addError(health.Problem, health.Device, err)
		}
	}
	return nil
}

// flushDifferences moves the survey's differences into the report as findings.
func (c *checker) flushDifferences() {
	for _, difference := range c.found {
		level, advice := health.Problem, difference.Advice
		if difference.Stops {
			level = health.Stopped
		}
		if difference.Change != "" {
			advice = fmt.Sprintf("reprosign hsm setup will %s", difference.Change)
		}
		c.add(level, health.Device, difference.Problem, advice)
	}
	c.found = nil
}

// examineTLSKey compares the device's TLS certificate with the fingerprints that the
// setting nethsm.trust pins, and sends no passphrase. trusted is false if the certificate
// does not match or cannot be fetched. Without TLS or pins there is nothing to compare, and
// trusted is true.
func (c *checker) examineTLSKey(ctx context.Context) (trusted bool, err error) {
	address, trust := c.Settings.NetHSM.URL, c.trust.String()
	if u, err := url.Parse(address); err == nil && u.Scheme == "http" {
		if !httpclient.IsLoopback(u) {
			c.add(health.Warning, health.Security, "the connection to the HSM is not encrypted, so passphrases can be read on the way",
				"use https in nethsm.url, and set nethsm.trust to what reprosign hsm pin shows")
		}
		return true, nil
	}
	if !isPinned(trust) {
		c.addUnchecked("whether the TLS key has changed, because nethsm.trust accepts any key that a certificate authority has certified")
		return true, nil
	}
	presented, err := nethsm.Identify(ctx, address)
	if err != nil {
		return false, failure.Advise(err, "check that the HSM is switched on and not busy generating a key; "+lostAdvice)
	}
	pins := strings.Split(trust, ",")
	if !slices.Contains(pins, presented.String()) {
		c.add(health.Stopped, health.Device, fmt.Sprintf("the TLS key or certificate at %s has changed: it is %v, and nethsm.trust has %s", address, presented, trust),
			"find out why before you change nethsm.trust, because somebody else may answer there; if the HSM was reset or replaced, see reprosign hsm restore")
		return false, nil
	}
	if others := slices.DeleteFunc(pins, func(pin string) bool { return pin == presented.String() }); len(others) > 0 {
		c.add(health.Note, health.Security, "nethsm.trust also accepts "+strings.Join(others, " and ")+", which the HSM does not present",
			"a restored HSM changes its certificate when it restarts; after that restart, keep only the TLS fingerprint that it presents")
	}
	return true, nil
}

// firmwareVersion is the major and minor number of a firmware version.
type firmwareVersion [2]int

func (r firmwareVersion) before(other firmwareVersion) bool {
	return slices.Compare(r[:], other[:]) < 0
}

func (r firmwareVersion) String() string { return fmt.Sprintf("%d.%d", r[0], r[1]) }

// newestKnown is the newest firmware version whose bugs [knownFaults] covers.
var newestKnown = firmwareVersion{5, 1}

// knownFaults lists the firmware bugs from the vendor's CHANGES.md that affect a signer.
var knownFaults = []struct {
	since, fixed firmwareVersion
	text         string
}{
	{firmwareVersion{0, 0}, firmwareVersion{2, 0}, "it has no namespaces, and loses memory with each backup"},
	// https://github.com/Nitrokey/nethsm/issues/13
	{firmwareVersion{2, 0}, firmwareVersion{3, 0}, "removing a tag from a key copies that key out of its namespace"},
	// https://github.com/Nitrokey/nethsm-pkcs11/issues/288
	{firmwareVersion{3, 0}, firmwareVersion{3, 1}, "its RSA signatures are invalid, so the signer refuses them"},
	{firmwareVersion{2, 1}, firmwareVersion{4, 0}, "on NetHSM 2 hardware, restarts can lock the TPM that holds the device's key"},
	{firmwareVersion{0, 0}, firmwareVersion{5, 1}, "an Operator can have a certificate request signed by a key whose tags it lacks"},
	{firmwareVersion{4, 0}, firmwareVersion{5, 1}, "hosts on its network can reach the device's internal ports"},
	{firmwareVersion{5, 0}, firmwareVersion{5, 1}, "it cannot complete an update over its API, so ask its maker how to update it"},
}

// examineFirmware reports the known bugs of the device's firmware version. It does nothing
// without asAdmin, because only an administrator can read the version, or if the device is
// not provisioned yet (isNew).
func (c *checker) examineFirmware(ctx context.Context) error {
	if !c.asAdmin || c.isNew {
		return nil
	}
	admin, err := c.Admin(ctx)
	if err != nil {
		return err
	}
	info, err := admin.SystemInfo(ctx)
	if err != nil {
		return err
	}
	c.about = fmt.Sprintf(" (device %.40s, firmware %.40s)", info.DeviceID, info.SoftwareVersion)
	// The software NetHSM reports this hardware version.
	if info.HardwareVersion == "N/A" {
		c.add(health.Note, health.Security, "the HSM is software, so whoever controls its machine can copy the keys", "")
	}
	var version firmwareVersion
	if _, err := fmt.Sscanf(info.SoftwareVersion, "%d.%d", &version[0], &version[1]); err != nil || newestKnown.before(version) {
		c.addUnchecked(fmt.Sprintf("faults of firmware %.40q, because reprosign knows only the faults of versions up to %v", info.SoftwareVersion, newestKnown))
		return nil //nolint:nilerr // an unknown version is no fault
	}
	for _, fault := range knownFaults {
		if !version.before(fault.since) && version.before(fault.fixed) {
			c.add(health.Warning, health.Device, fmt.Sprintf("firmware %v has a known fault: %s", version, fault.text),
				fmt.Sprintf("run reprosign hsm backup, then update the firmware to %v or later, without installing 5.0 on the way; "+
					"afterwards unlock the device once, even with unattended boot", newestKnown))
		}
	}
	return nil
}

// examineBackups checks the age of the newest backup, as doctor does, and that the backup
// is readable and lists the configured keys.
func (c *checker) examineBackups() {
	findings := []health.Finding{doctor.ExamineHSMBackup(c.Settings, time.Now())}
	if newest, err := c.Settings.HSMBackups().Newest(); err == nil {
		for _, fault := range c.backupFaults(newest.File) {
			findings = append(findings, health.Finding{Level: health.Warning, Topic: health.Backup, Text: fault, Advice: "run reprosign hsm backup"})
		}
	}
	// Drop the finding that the backup's age is fine if the backup has faults.
	if len(findings) > 1 && findings[0].Level == health.OK {
		findings = findings[1:]
	}
	c.report.Findings = append(c.report.Findings, findings...)
}

// backupFaults returns a message if the backup in file cannot be read, or else one for each
// key that has a certificate but is missing from the backup's description.
func (c *checker) backupFaults(file string) []string {
	backup, err := hsmbackup.Read(file)
	if err != nil {
		return []string{"the last backup of the HSM cannot be used: " + err.Error()}
	}
	if backup.Time.IsZero() { // it has no description
		return nil
	}
	var faults []string
	for _, id := range slices.Compact(slices.Sorted(slices.Values(c.certifiedKeyIDs()))) {
		if !slices.Contains(backup.Keys, id) {
			faults = append(faults, fmt.Sprintf("key %s was added to the configuration after the last backup of the HSM", id))
		}
	}
	return faults
}
