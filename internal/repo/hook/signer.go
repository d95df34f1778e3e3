package hook

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// PublisherSigner implements [Signer] with a [publisher.Client]. Call Close when it is no
// longer needed.
type PublisherSigner struct {
	// Connect creates the client. It is called on first use, and so inside a [Hook] method,
	// which can then add its advice on how to recover to a connection error too.
	Connect func(context.Context) (*publisher.Client, error)
	// Trust returns the trusted policy against which Verify checks a database. It needs no
	// connection.
	Trust func() (evidence.Trust, error)
	// Report is called with the result of each signing request that produced one.
	Report func(*signindex.Result) error
	// Name restricts which of the policy's indexes an index file may belong to.
	Name signindex.Name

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
func (s *PublisherSigner) choose(ctx context.Context, index string) (x *signindex.Index, t signindex.Target, err error) {
	if _, err := s.connected(ctx); err != nil {
		return nil, t, err
	}
	if x, err = signindex.Read(index); err != nil {
		return nil, t, err
	}
	t, err = signindex.Choose(s.client, x, s.Name)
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

// sign implements Sign and Resume. If mayAwaitPackages is false, it does not wait for
// listed packages that are not signed yet, even if the client is configured to.
func (s *PublisherSigner) sign(ctx context.Context, index, root string, mayAwaitPackages bool) error {
	x, target, err := s.choose(ctx, index)
	if err != nil {
		return err
	}
	x.Root = cmp.Or(root, x.Root)
	c := *s.client
	c.AwaitPackages = c.AwaitPackages && mayAwaitPackages
	result, err := signindex.Sign(ctx, &c, x, target)
	if result == nil {
		return err
	}
	result.Written = nil // do not report these paths; clients get the files under other names
	return errors.Join(s.Report(result), err)
}

// UpdatePackages implements [Signer].
func (s *PublisherSigner) UpdatePackages(ctx context.Context, database, dir string) error {
	x, _, err := s.choose(ctx, database)
	if err != nil {
		return err
	}
	return signindex.UpdatePackageSignatures(ctx, s.client, x, func(file string) string { return filepath.Join(dir, file) })
}

// Verify implements [Signer].
func (s *PublisherSigner) Verify(ctx context.Context, database string) error {
	trust, err := s.Trust()
	if err != nil {
		return err
	}
	return signindex.VerifyDatabase(ctx, database, trust, s.connected)
}
