package signindex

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
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// Signed is the last signed version of an index, as downloaded from the coordinator.
// It is not verified, which is good enough for messages. Call [VerifySigned] before
// you sign or write anything that is based on it.
type Signed struct {
	Packages []repoindex.Entry // one entry per file

	name     Name
	Request  attest.Digest
	Content  []byte
	evidence []byte // nil until it is downloaded

	Provisions repodir.Provisions // empty after [SignedFrom]
}

// LastSigned downloads the last signed version of an index. It returns nil if none was signed.
func LastSigned(ctx context.Context, c *publisher.Client, t Target) (*Signed, error) {
	last, err := LastStatus(ctx, c, t.Name())
	if err != nil || last == nil {
		return nil, err
	}
	return DownloadSigned(ctx, c, t, last.Request)
}

// LastStatus returns the status of the last signed version of an index, or nil if none was signed.
func LastStatus(ctx context.Context, c *publisher.Client, n Name) (*bus.IndexStatus, error) {
	last, err := c.Conn.LastIndex(ctx, bus.IndexName{Suite: n.Suite, Index: n.Index})
	return last, publisher.AdviseRetry(err)
}

// CheckIsLast returns the error of [ErrOvertaken] if the last signed version of the index n has
// another request than the given one.
func CheckIsLast(ctx context.Context, c *publisher.Client, n Name, request attest.Digest) error {
	last, err := LastStatus(ctx, c, n)
	if err == nil && last != nil && last.Request != request {
		return ErrOvertaken(n)
	}
	return err
}

// SignedFrom returns the signed index of a request without a download, from a local copy with
// the given content and packages.
func SignedFrom(n Name, request attest.Digest, content []byte, packages []repoindex.Entry) *Signed {
	return &Signed{name: n, Request: request, Content: content, Packages: packages}
}

// DownloadSigned downloads the signed index of a request, and reads its packages.
func DownloadSigned(ctx context.Context, c *publisher.Client, t Target, request attest.Digest) (*Signed, error) {
	x := &Signed{name: t.Name(), Request: request}
	err := downloadIndexFile(ctx, c, x)
	if err == nil {
		err = readPackages(ctx, c, x, t)
	}
	if err != nil && isReplaced(ctx, c, x) {
		return nil, failure.Advise(ErrOvertaken(x.name), "run the command again")
	}
	if err != nil {
		return nil, publisher.AdviseRetry(fmt.Errorf("downloading the last signed %v: %w", x.name, err))
	}
	return x, nil
}

// isReplaced reports whether a later index than x is known to be signed. The coordinator then deletes the files of x.
func isReplaced(ctx context.Context, c *publisher.Client, x *Signed) bool {
	last, err := LastStatus(ctx, c, x.name)
	return err == nil && last != nil && last.Request != x.Request
}

// downloadIndexFile sets x.evidence and x.content. It downloads the evidence first, because
// that has the digest and the size of the index file.
func downloadIndexFile(ctx context.Context, c *publisher.Client, x *Signed) (err error) {
	x.evidence, err = c.Conn.IndexEvidence(ctx, x.Request)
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
	file, err := c.Conn.OpenIndexFile(ctx, c.Name, x.Request, bus.RepositoryFile{SHA256: request.File.SHA256, Size: request.File.Size})
	if err != nil {
		return err
	}
	defer file.Close()
	x.Content, err = io.ReadAll(file)
	return err
}

// readPackages parses x.content, downloads the lists that it names, and fills in
// x.Packages.
func readPackages(ctx context.Context, c *publisher.Client, x *Signed, t Target) error {
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return err
	}
	parsed, err := indexfile.Parse(format, x.Content)
	if err != nil {
		return err
	}
	seen := map[attest.Digest]bool{}
	return x.Provisions.Read(parsed, ListOpener(ctx, c, x), t.Index.MayMiss, func(e repoindex.Entry) error {
		if !seen[e.SHA256] { // Other tools repeat an architecture-independent package in every list.
			seen[e.SHA256] = true
			x.Packages = append(x.Packages, e)
		}
		return nil
	})
}

// ListOpener returns a function that downloads a package list of x. The bus client verifies
// the download against the list's digest.
func ListOpener(ctx context.Context, c *publisher.Client, x *Signed) repodir.OpenList {
	return func(f repoindex.File) (io.ReadCloser, error) {
		list, err := c.Conn.OpenIndexFile(ctx, c.Name, x.Request, bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size})
		if bus.KindOf(err) == bus.KindNotFound {
			return nil, repoindex.ErrMissing
		}
		return list, err
	}
}

// VerifySigned verifies against c.Trust that the signer has signed x's file under x's name,
// and returns the decision. It cannot verify that x is the latest signed version; for that
// the coordinator is trusted.
func VerifySigned(ctx context.Context, c *publisher.Client, x *Signed) (attest.IndexDecision, error) {
	if x.evidence == nil {
		data, err := c.Conn.IndexEvidence(ctx, x.Request)
		if err != nil {
			return attest.IndexDecision{}, publisher.AdviseRetry(err)
		}
		x.evidence = data
	}
	var report *evidence.IndexReport
	_, err := c.WithProof(ctx, x.evidence, func(data []byte) (err error) {
		_, report, err = verifyIndex(data, c.Trust, "the index file", bytes.NewReader(x.Content))
		return err
	})
	if err == nil && NameOf(report.Request) != x.name {
		err = publisher.Unverified("the evidence is about %v", NameOf(report.Request))
	}
	if err != nil {
		return attest.IndexDecision{}, fmt.Errorf("verifying the last signed %v: %w", x.name, err)
	}
	return report.Decision, nil
}

// TwinOfMain returns the component that lists the same packages as main, or "" if there is
// none.
func (x *Signed) TwinOfMain() string { return repodir.TwinOfMain(x.Content) }

// ErrOvertaken returns the error for an index that another job has got signed in the
// meantime. It matches [remote.ErrChanged], so a publication on a remote starts again.
func ErrOvertaken(n Name) error {
	return failure.Mark(fmt.Errorf("another job has had %v signed", n), remote.ErrChanged)
}

// Served describes an index in a repository, according to the evidence beside it.
type Served struct {
	Name
	Request attest.Digest
	Decided attest.Time
}

// ReadServed reads the evidence beside the index file at path. It fails unless the evidence
// is about that file, but verifies no signature.
func ReadServed(path string, format *indexformat.Format) (Served, error) {
	bundle, request, err := ReadEvidence(format.EvidencePath(path))
	if err != nil {
		return Served{}, err
	}
	same, err := FileMatches(path, bus.RepositoryFile{SHA256: request.File.SHA256, Size: request.File.Size})
	if err != nil {
		return Served{}, err
	}
	if !same {
		return Served{}, fmt.Errorf("%s has the evidence of another index", path)
	}
	decision, err := attest.ParseIndexDecision(bundle.Decision.Envelope.Payload)
	return Served{Name: NameOf(request), Request: bundle.Request.Digest(), Decided: decision.Decided}, err
}
