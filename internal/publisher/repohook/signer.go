package repohook

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/publisher"
)

// PublisherSigner implements [Signer] with a [publisher.Client]. Call Close when it is no
// longer needed.
type PublisherSigner struct {
	// Connect creates the client. It is called on first use, so that a hook adds its advice
	// to connection errors too.
	Connect func(context.Context) (*publisher.Client, error)
	// Trust returns the trust against which databases are verified. It needs no connection.
	Trust func() (evidence.Trust, error)
	// Report is called with the result for each index that was signed or refused.
	Report func(*publisher.IndexResult) error
	// Name restricts the indexes of the policy that a file is matched against.
	Name publisher.IndexName

	client *publisher.Client
}

var _ Signer = (*PublisherSigner)(nil)

// Close closes the connection, if there is one.
func (s *PublisherSigner) Close() {
	if s.client != nil {
		s.client.Conn.Close()
	}
}

// connected returns the client, which it creates on the first call.
func (s *PublisherSigner) connected(ctx context.Context) (c *publisher.Client, err error) {
	if s.client == nil {
		s.client, err = s.Connect(ctx)
	}
	return s.client, err
}

// choose reads an index and finds it in the policy.
func (s *PublisherSigner) choose(ctx context.Context, index string) (x *publisher.Index, t publisher.IndexTarget, err error) {
	if _, err := s.connected(ctx); err != nil {
		return nil, t, err
	}
	if x, err = publisher.ReadIndex(index); err != nil {
		return nil, t, err
	}
	t, err = s.client.ChooseIndex(x, s.Name)
	return x, t, err
}

// Find implements [Signer].
func (s *PublisherSigner) Find(ctx context.Context, index string) (time.Duration, error) {
	_, target, err := s.choose(ctx, index)
	if err != nil {
		return 0, err
	}
	return target.Index.Validity.Duration(), nil
}

// Sign implements [Signer].
func (s *PublisherSigner) Sign(ctx context.Context, index, root string) error {
	return s.sign(ctx, index, root, true)
}

// Resume implements [Signer].
func (s *PublisherSigner) Resume(ctx context.Context, index, root string) error {
	return s.sign(ctx, index, root, false)
}

func (s *PublisherSigner) sign(ctx context.Context, index, root string, mayAwaitPackages bool) error {
	x, target, err := s.choose(ctx, index)
	if err != nil {
		return err
	}
	x.Root = cmp.Or(root, x.Root)
	c := *s.client
	c.AwaitPackages = c.AwaitPackages && mayAwaitPackages
	result, err := c.SignIndex(ctx, x, target)
	if result == nil {
		return err
	}
	result.Written = nil // clients get these files under other names
	return errors.Join(s.Report(result), err)
}

// UpdatePackages implements [Signer].
func (s *PublisherSigner) UpdatePackages(ctx context.Context, database, dir string) error {
	x, _, err := s.choose(ctx, database)
	if err != nil {
		return err
	}
	return s.client.UpdatePackageSignatures(ctx, x, func(file string) string { return filepath.Join(dir, file) })
}

// Verify implements [Signer].
func (s *PublisherSigner) Verify(ctx context.Context, database string) error {
	trust, err := s.Trust()
	if err != nil {
		return err
	}
	return publisher.VerifyDatabase(ctx, database, trust, s.connected)
}
