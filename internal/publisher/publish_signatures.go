package publisher

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// packagesAtOnce bounds the packages whose signatures are looked up at one time.
const packagesAtOnce = 8

// errRetired says that no certificate of the newest policy has signed a package.
var errRetired = errors.New("signed only by a certificate that the policy no longer names")

// UpdatePackageSignatures leaves one signature in the file NAME.sig of each package that an index
// lists, by a certificate that the newest policy names: pacman refuses a package if the key of any
// of its signatures is unknown or has expired. find returns the path of a file of the repository.
//
// It does nothing for other clients, creates no file, and leaves signatures alone that were not
// made on a decision. What it cannot update is a warning, and does not hold back the index.
func (c *Client) UpdatePackageSignatures(ctx context.Context, x *Index, find func(file string) string) error {
	if !x.format.HasSignatureFiles() {
		return nil
	}
	named := artifactCertificates(&c.Policy.Policy)
	var mu sync.Mutex
	var retired []string
	var all errgroup.Group
	all.SetLimit(packagesAtOnce)
	// The signer refuses an index that cannot be read, and says why.
	_ = x.Packages(func(e repoindex.Entry) error {
		if e.Irregular != "" { // its file name may lead anywhere
			return nil
		}
		all.Go(func() error {
			switch err := c.updateSignature(ctx, e, named, find); {
			case ctx.Err() != nil:
				return ctx.Err()
			case errors.Is(err, errRetired):
				mu.Lock()
				defer mu.Unlock()
				retired = append(retired, e.File)
			case err != nil:
				c.Progress.Warnf("the signature of %s is not updated: %v", e.File, err)
			}
			return nil
		})
		return ctx.Err()
	})
	err := all.Wait()
	if len(retired) > 0 {
		c.Progress.Warnf("%s, such as %s: %v. Clients that verify packages need it in their keyring, neither expired nor revoked; "+
			"keep extending it with reprosign-signer key extend, or have them signed again (docs/operate/signing-key.md#pacman)",
			words.Count(len(retired), "package"), slices.Min(retired), errRetired)
	}
	return err
}

// artifactCertificates returns the fingerprints of all that sign files, in the order of the policy.
func artifactCertificates(p *policy.Policy) []string {
	var all []string
	for _, s := range p.Suites {
		for _, c := range s.Certificates {
			if c.Use == policy.UseArtifacts {
				all = append(all, c.Fingerprint)
			}
		}
	}
	return all
}

// updateSignature updates the signature of one package. named is from [artifactCertificates].
func (c *Client) updateSignature(ctx context.Context, e repoindex.Entry, named []string, find func(string) string) error {
	path := find(e.File + ".sig")
	data, packets := readOwnSignatures(path)
	if packets == nil {
		return nil
	}
	var failed error
	best := firstBy(named, packets)
	if best == nil {
		best, failed = c.downloadSignature(ctx, e, named)
	}
	if best == nil {
		best = packets[len(packets)-1]
	}
	if bytes.Equal(best, data) {
		return failed
	}
	f, err := replacementFile(path, best)
	if err == nil {
		err = durable.ReplaceAll(f)
	}
	if err != nil {
		return err
	}
	return failed
}

// readOwnSignatures returns a file and its packets; nothing unless all are signatures that name a
// decision.
func readOwnSignatures(path string) (data []byte, packets [][]byte) {
	data, err := userfile.ReadFile(path, openpgp.MaxSignature)
	if err == nil {
		packets, err = openpgp.SplitSignatures(data)
	}
	foreign := func(packet []byte) bool { _, err := evidence.DecisionNamed(packet); return err != nil }
	if err != nil || slices.ContainsFunc(packets, foreign) {
		return nil, nil
	}
	return data, packets
}

// firstBy returns the signature by the first of the certificates that has made one, or nil.
func firstBy(fingerprints []string, packets [][]byte) []byte {
	for _, fingerprint := range fingerprints {
		for _, packet := range packets {
			if s, err := openpgp.ParseSignature(packet); err == nil && s.IssuerFingerprint == fingerprint {
				return packet
			}
		}
	}
	return nil
}

// downloadSignature returns a verified signature over a package by one of the named
// certificates, or [errRetired].
func (c *Client) downloadSignature(ctx context.Context, e repoindex.Entry, named []string) ([]byte, error) {
	reply, err := c.Conn.Status(ctx, bus.StatusRequest{Artifact: e.SHA256})
	if bus.KindOf(err) == bus.KindNotFound || err == nil && reply.Release == nil {
		return nil, errRetired
	}
	if err != nil {
		return nil, err
	}
	var packets [][]byte
	for _, a := range reply.Release.Artifacts {
		for _, s := range a.Signatures {
			if a.SHA256 == e.SHA256 {
				packets = append(packets, s.Signature)
			}
		}
	}
	best := firstBy(named, packets)
	if best == nil {
		return nil, errRetired
	}
	_, data, err := c.verifyRelease(ctx, query.Target{Digest: e.SHA256}, reply.Release)
	if err != nil {
		return nil, err
	}
	bundle, err := evidence.Parse(data)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(bundle.Signatures, func(s evidence.Signature) bool { return s.Artifact == e.File && bytes.Equal(s.Signature, best) }) {
		return nil, fmt.Errorf("%w: the coordinator's signature is not in the evidence", evidence.ErrNotVerified)
	}
	return best, nil
}
