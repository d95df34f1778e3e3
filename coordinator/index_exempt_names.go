package coordinator

import (
	"context"
	"errors"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// NameExemption lists the package names that one approval of the admins exempts from the
// rules of indexes. Until it ends, an index that allows exemptions by name may list these
// packages even if nobody rebuilt them. Other checks still apply, such as those against
// withdrawn files and downgrades.
type NameExemption struct {
	Suite    string      `json:"suite"`
	Packages []string    `json:"packages"` // sorted, and without those that a newer approval names
	Reason   string      `json:"reason"`
	Until    attest.Time `json:"until"`
	LogIndex int64       `json:"logIndex"`
}

// exemptNames verifies that enough admins of the newest policy have signed the exemption by
// name in e, and that the policy admits it. It then adds the exemption to the log.
func (c *Coordinator) exemptNames(ctx context.Context, e *attest.Envelope, newest *policy.Version) error {
	x, err := attest.OpenNameExemption(e, newest.Admins.Keys, newest.Admins.Threshold)
	if err != nil {
		return toApprovalError(err, newest)
	}
	if err := newest.AdmitNameExemption(x); err != nil {
		return denial(err)
	}
	if err := c.checkNotAhead(ctx, x.At); err != nil {
		return err
	}
	logged, err := c.newRecordEntry(attest.RecordApproval, e)
	if err != nil {
		return err
	}
	err = c.store.ExemptNames(ctx, e.Digest(), x, newest.Serial, logged)
	if errors.Is(err, ErrExists) {
		return nil // approved already
	}
	if err != nil {
		return toApprovalError(err, newest)
	}
	c.log.WarnContext(ctx, "exemption by name logged", slog.Any("suite", x.Suite), slog.Any("packages", len(x.Packages)),
		slog.Any("approval", e.Digest()), slog.Any("reason", x.Reason))
	return nil
}

func isNameExemption(e *attest.Envelope) bool {
	_, err := attest.ParseNameExemption(e.Payload)
	return err == nil
}

// exemptIn handles the query [bus.StatusRequest].ExemptName.
func (c *Coordinator) exemptIn(ctx context.Context, name string) bus.StatusReply {
	suites, err := c.store.ExemptIn(ctx, name)
	return bus.StatusReply{ExemptIn: suites, Error: toBusError(err)}
}
