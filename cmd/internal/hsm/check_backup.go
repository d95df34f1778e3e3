package hsm

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/internal/operate/doctor"
	"github.com/reprosign/reprosign/internal/service/health"
)

// backups judges the age of the newest backup as doctor does, and then reads it as a restore would.
func (c *check) backups() {
	findings := []health.Finding{doctor.ExamineHSMBackup(c.Settings, time.Now())}
	if newest, err := c.Settings.HSMBackups().Newest(); err == nil {
		for _, fault := range c.backupFaults(newest.File) {
			findings = append(findings, health.Finding{Level: health.Warning, Topic: health.Backup, Text: fault, Advice: "run reprosign hsm backup"})
		}
	}
	if len(findings) > 1 && findings[0].Level == health.OK {
		findings = findings[1:]
	}
	c.report.Findings = append(c.report.Findings, findings...)
}

func (c *check) backupFaults(file string) []string {
	backup, err := hsmbackup.Read(file)
	if err != nil {
		return []string{"the last backup of the HSM cannot be used: " + err.Error()}
	}
	if backup.Time.IsZero() { // it has no description
		return nil
	}
	var faults []string
	for _, id := range slices.Compact(slices.Sorted(slices.Values(c.certified()))) {
		if !slices.Contains(backup.Keys, id) {
			faults = append(faults, fmt.Sprintf("key %s was added to the settings after the last backup of the HSM", id))
		}
	}
	return faults
}
