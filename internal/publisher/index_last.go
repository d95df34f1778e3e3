package publisher

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
	"github.com/reprosign/reprosign/internal/format/repository"
	"github.com/reprosign/reprosign/internal/pure/indexfile"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// SignedIndex is the last signed version of an index, as downloaded from the coordinator.
// It is not verified, which is good enough for messages. Call [Client.VerifySigned] before
// you sign or write anything that is based on it.
type SignedIndex struct {
	Packages []repoindex.Entry // one entry per file

	name     IndexName
	request  attest.Digest
	content  []byte
	evidence []byte
	cache    repository.Cache // parsed packages of an rpm index, reused when the next index is written
}

// LastSigned downloads the last signed version of an index. It returns nil if none was signed.
func (c *Client) LastSigned(ctx context.Context, t IndexTarget) (*SignedIndex, error) {
	last, err := c.lastStatus(ctx, t.Name())
	if err != nil || last == nil {
		return nil, err
	}
	return c.downloadSigned(ctx, t, last.Request)
}

// lastStatus returns the status of the last signed version of an index, or nil if none was signed.
func (c *Client) lastStatus(ctx context.Context, n IndexName) (*bus.IndexStatus, error) {
	last, err := c.Conn.LastIndex(ctx, bus.IndexName{Suite: n.Suite, Index: n.Index})
	return last, AdviseRetry(err)
}

// downloadSigned downloads the signed index of a request, and reads its packages.
func (c *Client) downloadSigned(ctx context.Context, t IndexTarget, request attest.Digest) (*SignedIndex, error) {
	x := &SignedIndex{name: t.Name(), request: request}
	err := c.downloadIndexFile(ctx, x)
	if err == nil {
		err = c.readPackages(ctx, x, t)
	}
	if err != nil && c.isReplaced(ctx, x) {
		return nil, failure.Advise(errOvertaken(x.name), "run the command again")
	}
	if err != nil {
		return nil, AdviseRetry(fmt.Errorf("downloading the last signed %v: %w", x.name, err))
	}
	return x, nil
}

// isReplaced reports whether a later index than x is known to be signed. The coordinator then deletes the files of x.
func (c *Client) isReplaced(ctx context.Context, x *SignedIndex) bool {
	last, err := c.lastStatus(ctx, x.name)
	return err == nil && last != nil && last.Request != x.request
}

// downloadIndexFile sets x.evidence and x.content. It downloads the evidence first, because
// that has the digest and the size of the index file.
func (c *Client) downloadIndexFile(ctx context.Context, x *SignedIndex) (err error) {
	x.evidence, err = c.Conn.IndexEvidence(ctx, x.request)
	if err != nil {
		return err
	}
	bundle, err := evidence.ParseIndex(x.evidence)
	if err != nil {
		return err
	}
	request, err := attest.ParseIndexRequest(bundle.Request.Payload)
	if err != nil {
		return err
	}
	file, err := c.Conn.OpenIndexFile(ctx, c.Name, x.request, bus.RepositoryFile{SHA256: request.File.SHA256, Size: request.File.Size})
	if err != nil {
		return err
	}
	defer file.Close()
	x.content, err = io.ReadAll(file)
	return err
}

// readPackages parses x.content, downloads the lists that it names, and fills in
// x.Packages.
func (c *Client) readPackages(ctx context.Context, x *SignedIndex, t IndexTarget) error {
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return err
	}
	parsed, err := indexfile.Parse(format, x.content)
	if err != nil {
		return err
	}
	seen := map[attest.Digest]bool{}
	return x.cache.Read(parsed, c.listOpener(ctx, x), t.Index.MayMiss, func(e repoindex.Entry) error {
		if !seen[e.SHA256] { // Other tools repeat an architecture-independent package in every list.
			seen[e.SHA256] = true
			x.Packages = append(x.Packages, e)
		}
		return nil
	})
}

// listOpener returns a function that downloads a package list of x. The bus client verifies
// the download against the list's digest.
func (c *Client) listOpener(ctx context.Context, x *SignedIndex) repository.OpenList {
	return func(f repoindex.File) (io.ReadCloser, error) {
		list, err := c.Conn.OpenIndexFile(ctx, c.Name, x.request, bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size})
		if bus.KindOf(err) == bus.KindNotFound {
			return nil, repoindex.ErrMissing
		}
		return list, err
	}
}

// VerifySigned verifies against c.Trust that the signer has signed x's file under x's name,
// and returns the decision. It cannot verify that x is the latest signed version; for that
// the coordinator is trusted.
func (c *Client) VerifySigned(ctx context.Context, x *SignedIndex) (attest.IndexDecision, error) {
	var report *evidence.IndexReport
	_, err := c.WithProof(ctx, x.evidence, func(data []byte) (err error) {
		_, report, err = verifyIndex(data, c.Trust, "the index file", bytes.NewReader(x.content))
		return err
	})
	if err == nil && indexNameOf(report.Request) != x.name {
		err = unverified("the evidence is about %v", indexNameOf(report.Request))
	}
	if err != nil {
		return attest.IndexDecision{}, fmt.Errorf("verifying the last signed %v: %w", x.name, err)
	}
	return report.Decision, nil
}

// findWithdrawals returns the verified withdrawals that bar any of packages from the index
// n, keyed by the SHA-256 of the file.
func (run *publishRun) findWithdrawals(ctx context.Context, n IndexName, packages []repoindex.Entry) (map[attest.Digest]repoevidence.Withdrawn, error) {
	files := make([]attest.Digest, len(packages))
	for i, e := range packages {
		files[i] = e.SHA256
	}
	found, err := run.newEvidenceWriter(run.request.Dir).Withdrawn(ctx, n.Suite, n.Index, files)
	if err != nil {
		return nil, AdviseRetry(fmt.Errorf("looking for withdrawn packages: %w", err))
	}
	return found, nil
}
