package evidencedir

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// writeNotices loads the suite's notices (withdrawals and the admins' approvals), and writes
// them to the notices file. It does not verify the coordinator's notices, because clients
// do. If the file would be too large for clients, it omits old exemptions first, and then
// the oldest withdrawals.
func (u *update) writeNotices(ctx context.Context) error {
	if err := u.loadNotices(ctx); err != nil {
		return err
	}
	path := u.dir.local(evidencelayout.NoticesPath(u.dir.suite))
	u.dropOldExemptions(path)
	data, omitted, err := encodeNewest(u.notices)
	if err != nil {
		return err
	}
	if omitted > 0 {
		u.warnf("%s has no room for the oldest %d withdrawals, so new clients do not learn of them; the admins can lift withdrawals that no longer matter", path, omitted)
	}
	return writeIfChanged(path, data)
}

// downloadNotices sets u.notices to the coordinator's notices for all suites whose
// decisions count for any index in the directory.
func (u *update) downloadNotices(ctx context.Context) error {
	u.notices = evidencelayout.Notices{}
	for after := int64(0); ; {
		page, err := u.Conn.Notices(ctx, u.suites(""), after)
		if err != nil || len(page) == 0 {
			return err
		}
		for _, n := range page {
			switch {
			case n.Position <= after:
				return errors.New("the coordinator's withdrawals and exemptions are out of order")
			case n.Approval != nil:
				u.notices.Approvals = append(u.notices.Approvals, n.Approval)
			case n.Withdrawal != nil:
				u.notices.Withdrawals = append(u.notices.Withdrawals, evidencelayout.Withdrawal{Statement: n.Withdrawal, Opening: n.Opening, Decisions: n.Decisions})
			}
			after = n.Position
		}
	}
}

// dropOldExemptions removes the exemptions that are older than [attest.MaxExemption] if the
// notices are too large for clients, because withdrawals matter more. path is only used in
// the warning.
//
// An exemption is the admins' temporary approval to list a file that was not rebuilt. A
// later exemption can shorten an earlier one. Removing the later one cannot revive the
// earlier one, because both are then older than any exemption can last.
func (u *update) dropOldExemptions(path string) {
	if _, err := u.notices.Encode(); err == nil {
		return
	}
	all := len(u.notices.Approvals)
	u.notices.Approvals = slices.DeleteFunc(u.notices.Approvals, func(e *attest.Envelope) bool {
		a, err := attest.ParseApproval(e.Payload)
		return err == nil && a.Kind == attest.ApprovalListing && a.At.Add(attest.MaxExemption) < attest.At(u.began)
	})
	if omitted := all - len(u.notices.Approvals); omitted > 0 {
		u.warnf("%s has no room for %d old exemptions, so new clients refuse their files; renew the exemptions of files that are still listed", path, omitted)
	}
}

// encodeNewest encodes n. If n is too large for clients, it omits the oldest withdrawals
// and returns their number, because a full file must not keep new withdrawals from clients.
func encodeNewest(n evidencelayout.Notices) (data []byte, omitted int, err error) {
	for {
		data, err = n.Encode()
		if err == nil || len(n.Withdrawals) == 0 {
			return data, omitted, err
		}
		// Drop a tenth at a time, so that few encodings are needed.
		oldest := 1 + len(n.Withdrawals)/10
		n.Withdrawals = n.Withdrawals[oldest:]
		omitted += oldest
	}
}

// exemptions returns the files of index that depend on an exemption: an exemption names
// them by digest, and they have no evidence that clients accept. The value is nil if
// clients accept the exemption, and otherwise the reason why they do not.
func (u *update) exemptions(index string) map[attest.Digest]error {
	var known evidencelayout.Known
	var files []attest.Digest
	for _, e := range u.notices.Approvals {
		a, err := attest.ParseApproval(e.Payload)
		if err != nil || a.Kind != attest.ApprovalListing {
			continue
		}
		known.Exemptions = append(known.Exemptions, e)
		files = append(files, a.Digests...)
	}
	now := attest.At(time.Now())
	find := known.Exemption
	// With KeepExempted, clients accept a file even after its exemption has expired.
	if rules := u.rulesOf(index); rules != nil && rules.KeepExempted {
		find = known.KeptExemption
	}
	all := map[attest.Digest]error{}
	for _, file := range newSortedSet(files) {
		if u.inventory.Indexes[index].needs(file) && !u.hasAcceptableEvidence(file) {
			_, all[file] = find(file, u.chain.Newest().Admins, now)
		}
	}
	return all
}
