package policyedit

import (
	"context"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// Lookup holds the parameters of [Proposal.AskCoordinator], which fetches the policy in
// force.
type Lookup struct {
	Connect func(context.Context) (*bus.Conn, error)
	// Newest returns the newest policy that follows from the admin's trust file.
	Newest func(context.Context, *bus.Conn) (*policy.Version, error)

	Party     bus.Identity // the identity with which the admin connects
	TrustFile string

	IsContinued bool  // the admin is signing an existing draft
	Theft       Theft // the keys that the change declares stolen, if any
}

// AskCoordinator fetches the policy in force into p.Current, and the policy history into
// p.Earlier. It also warns if l.Theft takes effect too late to affect a recent release.
//
// If a rebuilder's operator signs an existing draft and the message bus denies access,
// AskCoordinator reads the policies from l.TrustFile instead.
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

// readTrusted uses the policy in the admin's trust file as p.Current, and prints a note
// about that.
func (p *Proposal) readTrusted(l Lookup) error {
	if err := p.ReadCurrent(l.TrustFile, "trust"); err != nil {
		return err
	}
	p.Note("the bus does not admit %s yet, so the changes are shown relative to policy %d, which you trust", l.Party.Name, p.Current.Serial)
	return nil
}
