package publish

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// checkTimeout bounds the signer's check of an index that is already published. The signer
// takes at most 50 seconds.
const checkTimeout = time.Minute

// Check prints the plan's messages, and writes the next index of each step. For an atomic plan,
// it also gets the signer's verdict on each, which covers only the first round. It requests no
// signature, and changes nothing that clients get.
//
// The admins sign a rollback only after the check. So an index passes if the signer refuses
// nothing but the versions in [Change.Awaited].
func (p *Plan) Check(ctx context.Context) error {
	progress := p.state.Site.publisher().Progress
	for _, message := range p.Messages {
		if progress != nil {
			progress(message)
		}
	}
	if err := p.confirmRestores(ctx); err != nil {
		return err
	}

	for _, s := range p.Steps {
		d := newDraft(s)
		p.drafts = append(p.drafts, d)
		if d.err == nil {
			d.err = d.write(ctx)
		}
		if d.err == nil && p.IsAtomic {
			d.result, d.err = d.awaitVerdict(ctx)
		}
		if d.err == nil && p.IsAtomic {
			d.err = d.checkFollowsLast(ctx)
		}
		if d.err != nil && !concernsOneIndex(d.err) {
			return d.err
		}
	}
	if len(p.refused()) == 0 || p.outlastsRefusals() {
		return nil
	}
	return p.explainRefusals(ctx, true)
}

// outlastsRefusals reports whether the other indexes are published although one is refused. That
// is so for a mere renewal or removal, so that no index expires because of another.
func (p *Plan) outlastsRefusals() bool {
	return !p.IsAtomic && !slices.ContainsFunc(p.Steps, func(s *Step) bool { return len(s.change.Add) > 0 })
}

func (p *Plan) refused() []*draft {
	return slices.DeleteFunc(slices.Clone(p.drafts), func(d *draft) bool { return d.err == nil })
}

// Refusals returns the signer's results for the indexes that it has refused.
func (p *Plan) Refusals() []*signindex.Result {
	var results []*signindex.Result
	for _, d := range p.refused() {
		if d.result != nil {
			results = append(results, d.result)
		}
	}
	return results
}

// Packages returns what the index n lists after the first round. Call it after [Plan.Check] has passed.
func (p *Plan) Packages(n signindex.Name) ([]repoindex.Entry, error) {
	for _, d := range p.drafts {
		if d.Name() == n {
			return d.repo.Packages()
		}
	}
	return nil, nil
}

// Passes reports whether [Plan.Check] has accepted the index n.
func (p *Plan) Passes(n signindex.Name) bool {
	return slices.ContainsFunc(p.drafts, func(d *draft) bool { return d.Name() == n && d.err == nil })
}

// explainRefusals reports the results of the refused indexes, and returns their errors with
// advice. If nothingIsSigned is true, that includes how to publish the other index alone.
func (p *Plan) explainRefusals(ctx context.Context, nothingIsSigned bool) error {
	refused := p.refused()
	var errs []error
	for _, d := range refused {
		errs = append(errs, d.err)
	}
	err := errors.Join(errs...)
	for _, d := range p.drafts {
		if nothingIsSigned && d.err == nil && d.request != nil && !d.change.IsRollback {
			alone := d.Edit
			alone.change.Name = d.Name()
			alone.others = nil
			err = failure.Advise(err, "nothing was signed; to publish only %v, run `%s`", d.Name(), alone.command())
		}
	}

	site := p.state.Site
	err = site.explain(ctx, err, refused)
	if errors.Is(err, remote.ErrChanged) {
		return err
	}
	for _, d := range refused {
		if d.result != nil {
			d.warnOfContradicted(ctx, d.result)
			err = errors.Join(err, site.report(d.withResumed(d.result)))
		}
	}
	return err
}

// awaitVerdict returns the signer's refusal of the draft, or nil twice. It asks again while the
// verdict may still change: if the index needs a later date, or if the client awaits packages.
func (d *draft) awaitVerdict(ctx context.Context) (*signindex.Result, error) {
	if d.request == nil {
		result, err := d.checkPublished(ctx)
		d.isChecked = err == nil
		if d.lacksOnlyAdmins(result, err) {
			return nil, nil
		}
		return result, err
	}
	for {
		result, err := d.request.Preview(ctx)
		left := time.Until(d.client.Deadline)
		switch {
		case err == nil:
			return nil, nil
		case d.lacksOnlyAdmins(result, err):
			return nil, d.checkNotRevoked(ctx)
		case d.mayRedate(err):
			if err := d.redate(ctx); err != nil {
				return nil, err
			}
		case !d.client.AwaitPackages || !refusesPackages(result, err):
			return result, err
		case left <= 0:
			return result, publisher.Pendingf("%w", err)
		default:
			d.client.Progress.Wait(fmt.Sprintf("%v lists packages that are not decided yet", d.Name()))
			if err := retry.Sleep(ctx, min(retry.Jitter(signindex.ResubmitInterval), left)); err != nil {
				return result, err
			}
		}
	}
}

// checkFollowsLast refuses the draft if another job has had the index signed meanwhile.
func (d *draft) checkFollowsLast(ctx context.Context) error {
	err := signindex.CheckIsLast(ctx, d.client, d.Name(), d.follows)
	if errors.Is(err, remote.ErrChanged) {
		return d.errOvertaken(err)
	}
	return err
}

// refusesPackages reports whether err is the signer's refusal of some packages in result.
func refusesPackages(result *signindex.Result, err error) bool {
	return errors.Is(err, publisher.ErrRefused) && result != nil && result.Verdict != nil
}

// lacksOnlyAdmins reports whether the signer has refused nothing but the versions that the admins are about to allow.
func (e *Edit) lacksOnlyAdmins(result *signindex.Result, err error) bool {
	return refusesPackages(result, err) && e.origin().AwaitsAllOf(result.Verdict.Problems)
}

// checkPublished requests the signer's current verdict on the published index. It returns a
// result and [publisher.ErrRefused] if the index lists a package that must no longer be listed.
// If the verdict is unavailable, it only warns, because a publication that changes nothing does
// not need the signer.
func (d *draft) checkPublished(ctx context.Context) (*signindex.Result, error) {
	q, err := d.publishedRequest()
	if err != nil {
		return nil, err
	}
	checkCtx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	result, err := q.Preview(checkCtx)
	switch {
	case err == nil || ctx.Err() != nil:
		return nil, ctx.Err()
	case result != nil && result.Verdict != nil:
		return result, failure.Advise(err, "clients still get the published index; to remove a package from it without a replacement, pass --remove FILE")
	}
	d.client.Progress.Warnf("the published index was not checked for withdrawn packages: %v", err)
	return nil, nil
}

func (d *draft) publishedRequest() (*signindex.Request, error) {
	index, err := d.readWritten(d.repo.Current())
	if err != nil {
		return nil, err
	}
	return d.newRequest(index, d.Name())
}

// checkNotRevoked refuses an index with an rpm that has the signature of a revoked key. It
// is part of the check of a planned rollback. The signer's verdict would not show these
// packages: the signer looks for them only in an index that has no other fault, and a
// rollback's lower versions are a fault until the admins have signed it.
func (d *draft) checkNotRevoked(ctx context.Context) error {
	// Only rpm sets SignerReadsPackages.
	if !d.Format.SignerReadsPackages {
		return nil
	}
	isRevoked := map[string]bool{} // by fingerprint
	var refused []string
	err := d.index.Packages(func(e repoindex.Entry) (err error) {
		// The path of an rpm has the fingerprint of the certificate that signed it, or none
		// if reprosign has not signed it.
		repoPath, _ := pkgname.ParseRPMPath(e.File) // The index parser has rejected malformed paths.
		if _, isKnown := isRevoked[repoPath.Certificate]; !isKnown && repoPath.Certificate != "" {
			isRevoked[repoPath.Certificate], err = d.isRevoked(ctx, repoPath.Certificate, e.SHA256)
		}
		if isRevoked[repoPath.Certificate] {
			refused = append(refused, path.Base(e.File))
		}
		return err
	})
	if err != nil || len(refused) == 0 {
		return publisher.AdviseRetry(err)
	}
	err = publisher.Refusedf("%v is refused: the key that has signed %s is revoked: %s", d.Name(), words.Count(len(refused), "package"), signindex.AbbreviateList(refused))
	return failure.Advise(err, "submit their sources again, and publish the files again to give them the signature of the current key, or remove them (docs/guides/rpm.md#after-a-theft)")
}

// isRevoked reports whether the coordinator lists the certificate with the given
// fingerprint as revoked. The coordinator reports revocations per release, so signedFile
// must be the digest of a file that this certificate has signed.
func (x *IndexState) isRevoked(ctx context.Context, fingerprint string, signedFile attest.Digest) (bool, error) {
	decisions, err := x.findDecisions(ctx, signedFile)
	if err != nil {
		return false, err
	}
	for _, d := range decisions {
		reply, err := x.client.Conn.Status(ctx, bus.StatusRequest{Release: d.Release, Revoked: true})
		if err != nil {
			return false, err
		}
		for _, data := range reply.Revoked {
			published, err := openpgp.ParsePublished(data)
			if err != nil {
				return false, err
			}
			if published.Certificate().Fingerprint() == fingerprint {
				return true, nil
			}
		}
	}
	return false, nil
}
