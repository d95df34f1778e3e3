package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/rpmswitch"
)

// shortSignaturesPage is the page of the manual that explains the switch to short
// signatures.
const shortSignaturesPage = "docs/operate/upgrade.md#short-signatures-for-old-rpm"

// OfRPMSignatures returns the health finding of one of several signers about the form of
// its signatures over rpm headers. shortFrom is the time at which it switches to short
// signatures. If that is set, the finding is [OK] and has the time as its name,
// so that [CompareRPMSignatures] can compare the signers.
func OfRPMSignatures(shortFrom attest.Time, now time.Time) Finding {
	if !shortFrom.IsZero() {
		text := "new rpm packages get short signatures"
		if now.Before(shortFrom.Time()) {
			text = fmt.Sprintf("new rpm packages wait until %v, and then get short signatures", shortFrom)
		}
		return Finding{Level: OK, Topic: RPM, Name: shortFrom.String(), Text: text}
	}
	return Finding{
		Level: Warning, Topic: RPM,
		Text:   "new rpm packages wait until all signers switch to short signatures",
		Advice: rpmswitch.Step(rpmswitch.Suggest(now).String()) + " (" + shortSignaturesPage + ")",
	}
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
		Text:   "the signers differ in short_rpm_signatures_from, so new rpm packages may wait, or get a long signature",
		Advice: rpmswitch.Step(earliest) + " (" + shortSignaturesPage + ")",
	})
}
