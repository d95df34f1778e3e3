// Package admin sends an admin's statements to the coordinator: withdrawals, approvals that lift
// them or exempt files, and signed policies. It also lists what rests on a key.
//
// One admin may stop a release or a file, but permitting something takes as many admins as a new
// policy. So [Client.Withdraw] acts at once, while [Client.Lift] and [Client.Exempt] return an
// [Approval] that passes from admin to admin until it has enough signatures.
package admin

import (
	"context"
	"crypto"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/invocation"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
)

// Client acts for the person at the terminal. All fields but Confirm are required.
type Client struct {
	// Connect connects to the bus. Each method calls it once, and closes the connection.
	Connect func(context.Context) (*bus.Conn, error)
	// Newest returns the newest policy that follows from the one that the person trusts.
	Newest func(context.Context, *bus.Conn) (*policy.Version, error)
	// Invocation writes the commands that errors and hints advise.
	Invocation invocation.Invocation
	// Note and Warn report what the person is about to sign, and what stands against it.
	Note, Warn func(format string, args ...any)
	// Done reports a result, and Hint what the person may do next.
	Done, Hint func(format string, args ...any)
	// Confirm asks the person a question before a key signs. If it is nil, nobody is asked.
	Confirm func(ctx context.Context, question string) (bool, error)
}

// confirm returns an error unless the person agrees, or is not asked.
func (c Client) confirm(ctx context.Context, question string) error {
	if c.Confirm == nil {
		return nil
	}
	agreed, err := c.Confirm(ctx, question)
	if err != nil {
		return err
	}
	if !agreed {
		return errors.New("not confirmed; nothing was signed")
	}
	return nil
}

// ErrNotAdmin marks the error for a key that belongs to no admin of the policy.
var ErrNotAdmin = policyedit.ErrNotAdmin

// loadKey reads the key of an admin or a publisher, and gives it the name that it has in a policy.
func loadKey(file string, p *policy.Version, role attest.Role) (attest.SigningKey, error) {
	private, err := config.LoadPrivateKey(file)
	if err != nil {
		return attest.SigningKey{}, err
	}
	return nameKey(file, private, p, role)
}

// nameKey is loadKey for a key that was read from the file already.
func nameKey(file string, private crypto.Signer, p *policy.Version, role attest.Role) (attest.SigningKey, error) {
	owners := p.Admins.Keys
	if role == attest.RolePublisher {
		owners = nil
		for i := range p.Publishers {
			owners = append(owners, p.Publishers[i].Key)
		}
	}
	key, err := policyedit.KeyOf(file, private, owners)
	if !errors.Is(err, policyedit.ErrUnknownKey) {
		return key, err
	}
	err = fmt.Errorf("the key in %s belongs to no %s of policy %d", file, role, p.Serial)
	if role == attest.RoleAdmin {
		err = failure.Mark(err, ErrNotAdmin)
	}
	return key, err
}

// fetchWithdrawable asks the coordinator what can be withdrawn or lifted for the digest of a file, a release
// or a withdrawal.
func fetchWithdrawable(ctx context.Context, conn *bus.Conn, t query.Target) (*bus.Withdrawable, error) {
	found, err := t.Withdrawable(ctx, conn)
	if bus.KindOf(err) == bus.KindInvalid {
		return nil, failure.Advise(err, "a coordinator that is older than this program does not support this request; withdraw by the release id")
	}
	return found, err
}

// fetchExemption returns the newest exemption of a file. It returns nil if there is none, or if the
// coordinator is too old to say.
func fetchExemption(ctx context.Context, conn *bus.Conn, file attest.Digest) (*attest.Period, error) {
	period, err := conn.Exemption(ctx, file)
	if bus.KindOf(err) == bus.KindInvalid {
		return nil, nil
	}
	return period, err
}
