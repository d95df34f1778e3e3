package setup

import (
	"fmt"
	"regexp"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// restoredPrefix matches the prefix that marks the origin (the name) of a restored log. A
// restore from a backup can end the log and begin a new one. The new origin is the old one
// preceded by the serial number of the new log's first policy, as in
// 20260102150405.log.example.org.
var restoredPrefix = regexp.MustCompile(`^(\d{14})\.`)

// RestoredOrigin returns the origin of the log that a restore begins. serial is the serial
// number of its first policy, which is a time in 14 digits, and before is the old origin.
// The prefix of an earlier restore is replaced. Witnesses recognize a restore by this form.
func RestoredOrigin(serial uint64, before string) string {
	return fmt.Sprintf("%d.%s", serial, restoredPrefix.ReplaceAllString(before, ""))
}

// BeginsRestoredLog reports whether a policy is the first of a log that a restore has begun.
func BeginsRestoredLog(p policy.Policy) bool {
	return restoredAt(&policy.Version{Policy: p}) == p.Serial
}

// restoredAt returns the serial at which a restore began the log of a policy, or 0.
func restoredAt(v *policy.Version) uint64 {
	if m := restoredPrefix.FindStringSubmatch(v.Log.Origin); m != nil {
		if serial, err := strconv.ParseUint(m[1], 10, 64); err == nil && serial <= v.Serial {
			return serial
		}
	}
	return 0
}

// endedLogs returns the log keys of the policies before the last restore. Only an old copy
// of the installation would still sign with them.
func endedLogs(policies []*policy.Version) (keys []attest.VerifierKey) {
	var last uint64
	for _, v := range policies {
		last = max(last, restoredAt(v))
	}
	for _, v := range policies {
		if v.Serial < last {
			keys = append(keys, v.Log.Key)
		}
	}
	return keys
}

// checkDescent checks that the offered policies descend from pinned, the older policy that
// the witness trusts. After the restore of an older backup they may not, and signatures
// alone do not reveal this, because serials may be skipped.
//
// If all offered policies are newer than pinned and none links to it, the gap is accepted,
// unless pinned belongs to a restored log and another restore has happened since.
func (w witnessInstall) checkDescent(pinned *policy.Version, offered *policy.Chain) error {
	oldest := offered.Oldest()
	newest := offered.Newest()
	// The offered chain contains pinned, or begins right after it.
	if _, has := offered.ByDigest(pinned.Digest); has || oldest.Previous == pinned.Digest {
		return nil
	}
	// The offered chain reaches back to the serial of pinned, but does not contain it.
	if oldest.Serial <= pinned.Serial {
		err := fmt.Errorf("policy %d does not follow from your policy %d: it is from the restore of an older backup", newest.Serial, pinned.Serial)
		err = failure.Advise(err, "only if the admins confirm that those policies are lost: replace their keys in logs of %s by %v, and copy the file to %s",
			w.Public(witnessSettings), newest.Log.Key, w.witnessFile(policyFile))
		return failure.Advise(err, "nothing was changed; ask the admins to restore again with --trust and the newest trust file")
	}
	if restoredAt(pinned) > 0 && restoredAt(newest) > pinned.Serial {
		return failure.Advise(fmt.Errorf("policy %d is from another restore, and the file does not show that it follows from your policy %d", newest.Serial, pinned.Serial),
			"nothing was changed; ask the admins for policy.json of the restored installation, which has the policies between")
	}
	return nil
}
