package signindex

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
	"github.com/reprosign/reprosign/internal/publisher"
)

// packagesAtOnce is the number of packages whose signatures are updated concurrently.
const packagesAtOnce = 8

// ErrRetired means that the coordinator has no signature of a package by a certificate of
// the newest policy.
var ErrRetired = errors.New("signed only by a certificate that the policy no longer names")

// UpdatePackageSignatures rewrites the NAME.sig files of the packages in x so that each
// holds a single signature, by a certificate that the newest policy names if there is such
// a signature. pacman refuses a package if the key of any of its signatures is unknown or
// has expired. find maps a file name in the repository to its local path.
//
// It does nothing for formats other than pacman, and does not create missing signature
// files. It leaves a file alone unless all its signatures are reprosign's own. These can be
// recognized because they name the signer's logged decision. A signature that cannot be
// updated causes a warning, and does not block the index.
func UpdatePackageSignatures(ctx context.Context, c *publisher.Client, x *Index, find func(file string) string) error {
	if !x.Format.HasSignatureFiles() {
		return nil
	}
	currentFingerprints := ArtifactCertificates(&c.Policy.Policy)
	var mu sync.Mutex
	var retired []string
	var all errgroup.Group
	all.SetLimit(packagesAtOnce)
	// Ignore read errors: the signer refuses an unreadable index, and reports the reason.
	_ = x.Packages(func(e repoindex.Entry) error {
		if e.Irregular != "" { // An irregular file name may point outside the repository.
			return nil
		}
		all.Go(func() error {
			switch err := updateSignature(ctx, c, e, currentFingerprints, find); {
			case ctx.Err() != nil:
				return ctx.Err()
			case errors.Is(err, ErrRetired):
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
			words.Count(len(retired), "package"), slices.Min(retired), ErrRetired)
	}
	return err
}

// ArtifactCertificates returns the fingerprints of the certificates that sign artifacts in
// any suite of p, in the order of the policy.
func ArtifactCertificates(p *policy.Policy) []string {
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

// updateSignature updates the signature file of the package e, if [readOwnSignatures]
// accepts it. currentFingerprints is the result of [ArtifactCertificates]. If
// updateSignature cannot get a signature by one of these certificates, it keeps only the
// last signature of the file, and returns the reason, such as [ErrRetired].
func updateSignature(ctx context.Context, c *publisher.Client, e repoindex.Entry, currentFingerprints []string, find func(string) string) error {
	path := find(e.File + ".sig")
	data, packets := readOwnSignatures(path)
	if packets == nil {
		return nil
	}
	// Prefer a current signature that the file has, then one from the coordinator, and then
	// the last signature of the file.
	var failed error
	best := firstBy(currentFingerprints, packets)
	if best == nil {
		best, failed = downloadSignature(ctx, c, e, currentFingerprints)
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

// readOwnSignatures returns the content of the signature file at path, and its packets. It
// returns nil if the file cannot be read, or has a packet that is not a signature which
// names a decision.
func readOwnSignatures(path string) (data []byte, packets [][]byte) {
	data, err := userfile.ReadFile(path, openpgp.MaxSignature)
	if err == nil {
		packets, err = openpgp.SplitSignatures(data)
	}
	isForeign := func(packet []byte) bool { _, err := evidence.DecisionNamed(packet); return err != nil }
	if err != nil || slices.ContainsFunc(packets, isForeign) {
		return nil, nil
	}
	return data, packets
}

// firstBy returns the packet whose issuer comes first in fingerprints, or nil if no packet
// has one of these issuers.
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

// downloadSignature downloads and verifies a signature over the package e by one of the
// certificates in currentFingerprints. It returns [ErrRetired] if the coordinator reports
// none.
func downloadSignature(ctx context.Context, c *publisher.Client, e repoindex.Entry, currentFingerprints []string) ([]byte, error) {
	reply, err := c.Conn.Status(ctx, bus.StatusRequest{Artifact: e.SHA256})
	if bus.KindOf(err) == bus.KindNotFound || err == nil && reply.Release == nil {
		return nil, ErrRetired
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
	best := firstBy(currentFingerprints, packets)
	if best == nil {
		return nil, ErrRetired
	}
	_, data, err := c.VerifyRelease(ctx, query.Target{Digest: e.SHA256}, reply.Release)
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
