// Package statement sends an admin's statements to the coordinator: withdrawals, lifts,
// exemptions and signed policies. A lift cancels withdrawals. An exemption lets indexes
// list files that were not rebuilt. The package also lists what depends on a key.
//
// One admin may stop a release or a file, but permitting something takes as many admins as
// a new policy. So [Client.Withdraw] acts at once, while [Client.Lift] and [Client.Exempt]
// return an [Approval] that passes from admin to admin until it has enough signatures.
package statement

import (
	"context"
	"crypto"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// Client runs the admin commands, and interacts with the user through its callbacks. All
// fields but Confirm and MayRemove are required.
type Client struct {
	// Connect connects to the bus, the message server through which the coordinator is
	// reached. A method that calls it also closes the connection.
	Connect func(context.Context) (*bus.Conn, error)
	// Newest returns the newest policy that follows from the user's trusted policy.
	Newest func(context.Context, *bus.Conn) (*policy.Version, error)
	// Invocation formats the commands that errors and hints suggest.
	Invocation words.Invocation
	// Note prints what the user is about to sign, and Warn prints reasons for caution.
	Note, Warn func(format string, args ...any)
	// Done prints a result, and Hint a possible next step.
	Done, Hint func(format string, args ...any)
	// Confirm asks the user a yes-or-no question, such as whether to sign an exemption. If
	// it is nil, there is no prompt, and the answer is yes.
	Confirm func(ctx context.Context, question string) (bool, error)
	// MayRemove reports whether a policy may remove a signing key, although no keyring
	// package has delivered its successor. It may be nil.
	MayRemove func(fingerprint string) bool
}

// Ask returns an error unless the user agrees, or c.Confirm is nil.
func (c Client) Ask(ctx context.Context, question string) error {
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

// LoadKey reads the private key of an admin or a publisher from file, and names it as p
// does. It returns an error if p lists no such key for role.
func LoadKey(file string, p *policy.Version, role attest.Role) (attest.SigningKey, error) {
	private, err := config.LoadPrivateKey(file)
	if err != nil {
		return attest.SigningKey{}, err
	}
	return nameKey(file, private, p, role)
}

// nameKey is like loadKey for a key that has already been read from file.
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
