package policyedit

import (
	"context"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// Lookup says how an admin finds the policy in force, with which a proposal compares its changes.
type Lookup struct {
	Connect func(context.Context) (*bus.Conn, error)
	// Newest returns the newest policy that follows from the admin's trust file.
	Newest func(context.Context, *bus.Conn) (*policy.Version, error)

	Party     bus.Identity // as which the admin connects
	TrustFile string

	IsContinued bool  // the next policy is in a file already
	Theft       Theft // the keys that the change declares stolen
}

// AskCoordinator gives the proposal the policy in force, and the policies before it.
func (p *Proposal) AskCoordinator(ctx context.Context, l Lookup) error {
	conn, err := l.Connect(ctx)
	// The policy that admits a new admin to the bus may need that admin's signature.
	mayBeNewAdmin := l.IsContinued && l.Party.Role == bus.RoleRebuilder
	if mayBeNewAdmin && bus.KindOf(err) == bus.KindDenied {
		return p.readTrusted(l)
	}
	if err != nil {
		return failure.Advise(err, "without a coordinator, name the policy in force with --policy")
	}
	defer conn.Close()
	p.Current, err = l.Newest(ctx, conn)
	if err != nil {
		return err
	}
	if l.Theft.Keys != nil && p.Warn != nil {
		releases, _ := conn.ListReleases(ctx, bus.ListRequest{}) // The list serves only a warning, so a failure must not stop the declaration.
		l.Theft.Review(releases, p.Warn)
	}
	all, err := conn.Policies(ctx, bus.PolicyRequest{})
	p.Earlier = all.Policies
	return err
}

func (p *Proposal) readTrusted(l Lookup) error {
	if err := p.ReadCurrent(l.TrustFile, "trust"); err != nil {
		return err
	}
	p.Note("the bus does not admit %s yet, so the changes are shown relative to policy %d, which you trust", l.Party.Name, p.Current.Serial)
	return nil
}
