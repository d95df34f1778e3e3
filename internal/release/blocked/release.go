package blocked

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// CheckRelease returns an error if the release with the given id, or one of its files, may
// no longer be signed. It applies [CheckNotWithdrawn] and [CheckTag], and revoked is as in
// CheckTag. It also refuses file names that a newer policy reserves for the holders of
// other tag keys, the keys that sign Git tags.
//
// For stolen keys that the release's decision depends on, see [Decision.CheckNotStolen]
// and [Decision.Quorum].
func CheckRelease(log *translog.Follower, id attest.Digest, files []attest.Agreed, revoked func(certificate string) bool) error {
	if err := CheckNotWithdrawn(log, id, files); err != nil {
		return err
	}
	if err := CheckTag(log, id, revoked); err != nil {
		return err
	}
	// CheckTag has verified that the release is in the log.
	r, _ := log.Release(id)
	for _, a := range files {
		if err := checkNotReserved(log.InForce(), r, a.Name); err != nil {
			return err
		}
	}
	return nil
}

// CheckNotWithdrawn returns an error if a release in the log, or one of its files, is withdrawn.
func CheckNotWithdrawn(log *translog.Follower, id attest.Digest, files []attest.Agreed) error {
	const advice = "build other files, or have the admins lift the withdrawal"
	// For an unknown release r is zero, and only the files are checked.
	r, _ := log.Release(id)
	if r.Withdrawn {
		return fmt.Errorf("release %s was withdrawn according to the log", id.Short())
	}
	for _, a := range files {
		if w, withdrawn := log.WithdrawnFile(a.SHA256); withdrawn {
			return fmt.Errorf("the file %s was withdrawn by %s %s at log entry %d; %s", artifactname.Short(a.Name), w.Role, w.By, w.Index, advice)
		}
		// The withdrawal of another release can extend to a file with the same content.
		if w, covered := log.Covered(a.SHA512, r.Publisher); covered {
			return fmt.Errorf("the file %s was withdrawn by %s %s with release %s at log entry %d; %s", artifactname.Short(a.Name), w.Role, w.By, w.Release.Short(), w.Index, advice)
		}
		if err := CheckNoLostWithdrawal(log, "the file "+artifactname.Short(a.Name), a.SHA256, r.Publisher); err != nil {
			return err
		}
	}
	return nil
}

// CheckNoLostWithdrawal returns an error if the file with the digest sha256 was withdrawn
// in a part of the log that was lost in a restore from backup, and the admins have not
// lifted that withdrawal. A publisher's withdrawal applies only to that publisher.
// publisher is empty if the signature was not requested by one. what names the file in the
// error.
func CheckNoLostWithdrawal(log *translog.Follower, what string, sha256 attest.Digest, publisher string) error {
	w, withdrawn := log.LostWithdrawal(sha256, publisher)
	if !withdrawn {
		return nil
	}
	return fmt.Errorf("%s was withdrawn by %s %s before a restore; sign other content, or have the admins run reprosign withdraw lift with the file", what, w.Role, w.By)
}
