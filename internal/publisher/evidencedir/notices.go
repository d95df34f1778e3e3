package evidencedir

import (
	"context"
	"errors"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
)

// writeNotices passes on what the coordinator has. Clients verify it.
func (u *update) writeNotices(ctx context.Context) error {
	if err := u.downloadNotices(ctx); err != nil {
		return err
	}
	path := u.dir.local(repoevidence.NoticesPath(u.dir.suite))
	if err := u.keepServedNotices(ctx, path); err != nil {
		return err
	}
	data, omitted, err := encodeNewest(u.notices)
	if err != nil {
		return err
	}
	if omitted > 0 {
		u.warnf("%s has no room for the oldest %d withdrawals, so new clients do not learn of them; the admins can lift those that no longer matter", path, omitted)
	}
	return install(path, data)
}

func (u *update) downloadNotices(ctx context.Context) error {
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
				u.notices.Withdrawals = append(u.notices.Withdrawals, repoevidence.Withdrawal{Statement: n.Withdrawal, Opening: n.Opening, Decisions: n.Decisions})
			}
			after = n.Position
		}
	}
}

// encodeNewest omits the oldest withdrawals if clients would not read all: a full file must not keep
// the next one from them.
func encodeNewest(n repoevidence.Notices) (data []byte, omitted int, err error) {
	for {
		if data, err = n.Encode(); err == nil || len(n.Withdrawals) == 0 {
			return data, omitted, err
		}
		oldest := 1 + len(n.Withdrawals)/10
		n.Withdrawals = n.Withdrawals[oldest:]
		omitted += oldest
	}
}

// exemptions has an entry for each listed file that depends on an exemption. It is nil if clients count
// the exemption, and otherwise says why only the signer does.
func (u *update) exemptions() map[attest.Digest]error {
	var known repoevidence.Known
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
	all := map[attest.Digest]error{}
	for _, file := range inOrder(files) {
		if u.inventory.needs(file) && !u.acceptable(file) {
			_, all[file] = known.Exemption(file, u.chain.Newest().Admins, now)
		}
	}
	return all
}
