package hsm

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/internal/service/health"
)

// release is the major and the minor number of a firmware version.
type release [2]int

func (r release) before(other release) bool { return slices.Compare(r[:], other[:]) < 0 }

func (r release) String() string { return fmt.Sprintf("%d.%d", r[0], r[1]) }

// newestKnown is the last version that [knownFaults] was compared with.
var newestKnown = release{5, 0}

// knownFaults are those in the maker's CHANGES.md that concern a signer.
var knownFaults = []struct {
	since, fixed release
	text         string
}{
	{release{0, 0}, release{2, 0}, "it has no namespaces, and loses memory with each backup"},
	// https://github.com/Nitrokey/nethsm/issues/13
	{release{2, 0}, release{3, 0}, "removing a tag from a key copies that key out of its namespace"},
	// https://github.com/Nitrokey/nethsm-pkcs11/issues/288
	{release{3, 0}, release{3, 1}, "its RSA signatures are invalid, so the signer refuses them"},
	{release{2, 1}, release{4, 0}, "on NetHSM 2 hardware, restarts can lock the TPM that holds the device's key"},
}

// firmwareFaults reports the known faults of the device's version, which only an administrator can read.
func (c *check) firmwareFaults(ctx context.Context) error {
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
	if info.HardwareVersion == "N/A" {
		c.add(health.Note, health.Security, "the HSM is software, so whoever controls its machine can copy the keys", "")
	}
	var version release
	if _, err := fmt.Sscanf(info.SoftwareVersion, "%d.%d", &version[0], &version[1]); err != nil || newestKnown.before(version) {
		c.unchecked(fmt.Sprintf("faults of firmware %.40q, because reprosign knows only those up to %v", info.SoftwareVersion, newestKnown))
		return nil //nolint:nilerr // an unknown version is no fault
	}
	for _, fault := range knownFaults {
		if !version.before(fault.since) && version.before(fault.fixed) {
			c.add(health.Warning, health.Device, fmt.Sprintf("firmware %v has a known fault: %s", version, fault.text),
				fmt.Sprintf("run reprosign hsm backup, then update the firmware to %v or later", fault.fixed))
		}
	}
	return nil
}
