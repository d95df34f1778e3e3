package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
)

const (
	// OldRPM describes the customers who need short signatures. Their rpm rejects a package
	// whose signature is too long, as the signatures of earlier versions of reprosign are.
	OldRPM = "customers with rpm before 4.17.1, such as on RHEL 8 and 9"
	// ShortSignaturesPage is the page of the manual that explains the switch to short
	// signatures.
	ShortSignaturesPage = "docs/operate/upgrade.md#short-signatures-for-old-rpm"
)

// OfRPMSignatures returns a signer's health finding about the form of its signatures over
// rpm headers. shortFrom is its setting short_rpm_signatures_from, the time at which it
// switches to short signatures. If that is set, the finding is [OK] and has the time as its
// name, so that [CompareRPMSignatures] can compare the signers.
func OfRPMSignatures(shortFrom attest.Time, now time.Time) Finding {
	if !shortFrom.IsZero() {
		text := "new rpm packages get short signatures"
		if now.Before(shortFrom.Time()) {
			text = fmt.Sprintf("rpm packages that are decided from %v on get short signatures", shortFrom)
		}
		return Finding{Level: OK, Topic: RPM, Name: shortFrom.String(), Text: text}
	}
	// Suggest a full hour that is one to two hours ahead. All signers must have restarted
	// by then, or they could sign one package in different forms.
	switchAt := attest.At(now.Add(2 * time.Hour).Truncate(time.Hour))
	return Finding{
		Level: Warning, Topic: RPM,
		Text: "rpm packages get long signatures, so " + OldRPM + ", cannot install them",
		Advice: "first upgrade all signers, coordinators, dashboards, publishers and monitors, also those of partners; then " + switchStep(switchAt.String()) +
			" before that time; signed packages keep their long signature, so release a new version after that time (" + ShortSignaturesPage + ")",
	}
}

func switchStep(from string) string {
	return fmt.Sprintf("set `short_rpm_signatures_from = %q` at the top of signer.toml on every signer, and restart the signers", from)
}

// CompareRPMSignatures compares the results of [OfRPMSignatures] among findings. If the
// signers have different settings, it returns a copy in which one warning replaces these
// results. Otherwise it returns findings unchanged.
func CompareRPMSignatures(findings []Finding) []Finding {
	var times []string // the switch times of the signers that have set one
	isUnset := false   // some signer has not set one
	for _, f := range findings {
		if f.Topic != RPM {
			continue
		}
		if f.Level == OK {
			times = append(times, f.Name)
		} else {
			isUnset = true
		}
	}
	if len(times) == 0 {
		return findings
	}
	earliest := slices.Min(times)
	// All signers have set the same time.
	if !isUnset && earliest == slices.Max(times) {
		return findings
	}
	others := slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return f.Topic == RPM })
	return append(others, Finding{
		Level: Warning, Topic: RPM,
		Text:   "the signers differ in short_rpm_signatures_from, so a package may get a long signature, or two different signatures",
		Advice: switchStep(earliest) + " (" + ShortSignaturesPage + ")",
	})
}
