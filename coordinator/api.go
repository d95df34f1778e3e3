package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// API returns the handlers for the requests that the coordinator serves on the bus.
func (c *Coordinator) API() bus.Coordinator { return api{c} }

// api implements [bus.Coordinator], so that the handlers need not be exported methods of
// Coordinator. Their errors are sent to other parties, so the handlers convert them with
// [toBusError].
type api struct{ *Coordinator }

// Status returns the public status of a release. If r.WaitFor names a state, it first waits
// up to r.WaitSeconds until the release reaches that state or is final.
//
// The same request type carries several unrelated queries, such as r.Proof and r.Items. If
// one of them is set, Status serves only that query.
func (c api) Status(ctx context.Context, r bus.StatusRequest) bus.StatusReply {
	if r.Proof != nil {
		return c.proofOf(ctx, *r.Proof)
	}
	if r.ExemptName != "" {
		return c.exemptIn(ctx, r.ExemptName)
	}
	if r.Rollbacks != nil {
		usable, err := c.usableRollbacks(ctx, *r.Rollbacks)
		return bus.StatusReply{Rollbacks: usable, Error: toBusError(err)}
	}
	if r.UrgentFor != "" {
		return c.urgentFor(ctx, r.UrgentFor)
	}
	if r.Revocations {
		revocations, err := c.reader.Revocations(ctx)
		return bus.StatusReply{Revocations: revocations, Error: toBusError(err)}
	}
	if r.Items != nil {
		items, err := c.items(ctx, *r.Items)
		return bus.StatusReply{Items: items, Error: toBusError(err)}
	}
	if r.WaitFor != "" && !slices.Contains([]bus.State{bus.StateAgreed, bus.StateLogged, bus.StateSigned}, r.WaitFor) {
		return bus.StatusReply{Error: bus.Errorf(bus.KindInvalid, "invalid state to wait for, expected agreed, logged or signed")}
	}
	deadline := time.Now().Add(time.Duration(min(max(r.WaitSeconds, 0), bus.MaxWait)) * time.Second)
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	for {
		changed := c.events.wait() // subscribe before reading, so that no change is missed
		view, err := c.findView(ctx, r)
		if err != nil {
			return bus.StatusReply{Error: toBusError(err)}
		}
		// Reply now if the client does not want to wait, if the release is final or has
		// reached the wanted state, or if the time is up.
		if r.WaitFor == "" || view.Final || bus.Reached(view.State, r.WaitFor) || !time.Now().Before(deadline) {
			// The evidence, the task (the release's request and opening) and the
			// differences between builds are each added only if r asks for them.
			reply := c.withDifferences(ctx, c.withTask(ctx, c.statusReply(ctx, view, r.Evidence), r.Task), view, r)
			if r.Dashboard {
				reply.Dashboard = c.dashboard
			}
			// Add what the rebuilders are doing now, if the client asked for it. For a
			// final release, that matters only while another result may still change the
			// diagnosis of its differing builds.
			if r.Work && reply.Release != nil && (!view.Final || view.Diagnosis.Pending) {
				c.addWork(ctx, reply.Release)
			}
			if r.Revoked && reply.Release != nil {
				if reply.Revoked, err = c.revokedCertificates(ctx, reply.Release); err != nil {
					return bus.StatusReply{Error: toBusError(err)}
				}
			}
			return reply
		}
		if err := c.awaitChange(ctx, view, changed, timer.C); err != nil {
			return bus.StatusReply{Error: toBusError(err)}
		}
	}
}

// awaitChange blocks until v may be out of date, or timeout fires. If v is a request that
// waits in the queue, only the opening of its release counts as a change, because reading
// its position in the queue again is expensive.
func (c *Coordinator) awaitChange(ctx context.Context, v *View, changed <-chan struct{}, timeout <-chan time.Time) error {
	for {
		select {
		case <-changed:
		case <-timeout:
			return nil
		case <-ctx.Done():
			return bus.Errorf(bus.KindUnavailable, "coordinator is stopping; try again")
		}
		if v.State != bus.StateQueued {
			return nil
		}
		changed = c.events.wait()
		if _, err := c.reader.NewestOf(ctx, v.Request); !errors.Is(err, ErrNotFound) {
			return err
		}
	}
}

// ListReleases returns a page of the releases that match r, newest first. For the states
// queued and [bus.ListEnded], it lists requests that have no release instead, in the order
// of [Reader.Queued].
func (c api) ListReleases(ctx context.Context, r bus.ListRequest) ([]*bus.ReleaseStatus, *bus.Error) {
	if r.State == bus.StateQueued || r.State == bus.ListEnded {
		list, err := c.listQueued(ctx, r)
		return list, toBusError(err)
	}
	found, err := c.reader.Releases(ctx, Filter{
		Suite: r.Suite, Source: r.Source, Version: r.Version, State: r.State, Before: Position{Opened: r.Opened, Release: r.Release},
	}, bus.MaxList)
	if err != nil {
		return nil, toBusError(err)
	}
	list := make([]*bus.ReleaseStatus, len(found))
	for i, v := range found {
		list[i] = releaseStatusOf(v)
	}
	return list, nil
}

// findView returns the release that r identifies. A request can lead to several releases
// (attempts), and its digest selects the newest one. A request without a release gets a
// placeholder view, whose Release is the request's digest.
func (c *Coordinator) findView(ctx context.Context, r bus.StatusRequest) (*View, error) {
	var id attest.Digest
	var err error
	switch {
	case !r.Release.IsZero():
		view, err := c.reader.View(ctx, r.Release)
		if errors.Is(err, ErrNotFound) { // users pass the digest of a queued request as a release ID
			return c.viewOfRequest(ctx, r.Release)
		}
		return view, err
	case !r.Request.IsZero():
		return c.viewOfRequest(ctx, r.Request)
	case !r.Artifact.IsZero():
		id, err = c.reader.ByArtifact(ctx, r.Artifact)
		if errors.Is(err, ErrNotFound) {
			err = c.explainUnknownFile(ctx, r.Artifact)
		}
	case !r.Contradicted.IsZero():
		id, err = c.store.Contradicting(ctx, r.Contradicted)
	case r.Source != "":
		return c.viewOfSource(ctx, r.Source)
	default:
		err = bus.Errorf(bus.KindInvalid, "a release id, a request's digest or an artifact's SHA-256 is required")
	}
	if err != nil {
		return nil, err
	}
	return c.reader.View(ctx, id)
}

// statusReply builds the reply for v. If withEvidence is true, it includes the evidence
// bundle, if there is one.
func (c *Coordinator) statusReply(ctx context.Context, v *View, withEvidence bool) bus.StatusReply {
	if err := c.confirmDurable(ctx, v); err != nil {
		return bus.StatusReply{Error: toBusError(err)}
	}
	out := bus.StatusReply{Release: releaseStatusOf(v)}
	if !withEvidence || !v.HasEvidence {
		return out
	}
	bundle, err := c.reader.Evidence(ctx, v.Release)
	if err != nil {
		return bus.StatusReply{Error: toBusError(err)}
	}
	out.Evidence = bundle
	return out
}

// confirmDurable returns an error unless the store confirms the release in v, so that a
// client is not told of signatures or a final state that a database failover could lose.
// v comes from c.reader, which cannot wait for a standby and may still be connected to
// the former primary.
//
// It reads the release again through c.store. If v is signed, the stored release must be
// signed too. Other states are not compared.
func (c *Coordinator) confirmDurable(ctx context.Context, v *View) error {
	// Nothing can be lost if v has neither a final state nor artifacts, or if it is the
	// placeholder for a request without a release.
	if !v.Final && len(v.Artifacts) == 0 || v.Release == v.Request {
		return nil
	}
	stored, err := c.store.Release(ctx, v.Release)
	if err == nil && v.State == bus.StateSigned && stored.State != bus.StateSigned {
		return bus.Errorf(bus.KindUnavailable, "the state of the release is changing; try again")
	}
	return err
}

func releaseStatusOf(v *View) *bus.ReleaseStatus {
	s := &bus.ReleaseStatus{
		Release: v.Release, Request: v.Request, Attempt: v.Attempt, Newest: v.Newest, Suite: v.Suite, Source: v.Source,
		Version: v.Version, Architecture: v.Architecture, State: v.State, Final: v.Final, Reason: v.Reason, Code: v.Code, Diagnosis: v.Diagnosis,
		PolicySerial: v.PolicySerial, Policy: v.Policy, Threshold: v.Threshold, Operators: v.Operators,
		Opened: v.Opened, Deadline: v.Deadline, TreeSize: v.TreeSize, Votes: []bus.VoteStatus{},
	}
	// LogIndex is -1 until the decision is in the log.
	if v.LogIndex >= 0 {
		s.LogIndex = &v.LogIndex
		s.Ground = string(attest.GroundQuorum)
	}
	for _, vote := range v.Votes {
		s.Votes = append(s.Votes, bus.VoteStatus{
			Rebuilder: vote.Rebuilder, Operator: vote.Operator, View: string(vote.View), Set: vote.Set,
		})
	}
	for _, a := range v.Artifacts {
		artifact := bus.ArtifactStatus{Artifact: a.Artifact, Signatures: []bus.SignatureStatus{}}
		for _, g := range a.Signatures {
			artifact.Signatures = append(artifact.Signatures, bus.SignatureStatus{
				Certificate: g.Certificate, Kind: string(g.Kind), Signature: g.Signature,
			})
		}
		s.Artifacts = append(s.Artifacts, artifact)
	}
	return s
}

// policyBytes keeps a reply with policies well below bus.MaxMessage.
const policyBytes = bus.MaxMessage / 2

// Policies returns the signed policies whose serial is greater than r.After, oldest first,
// up to policyBytes in total. The reply's More is true if there are further policies.
func (c *Coordinator) Policies(ctx context.Context, r bus.PolicyRequest) bus.PolicyReply {
	policies, err := c.store.Policies(ctx, r.After)
	fit := countFitting(policies, envelopeSize, policyBytes)
	return bus.PolicyReply{Policies: policies[:fit], More: fit < len(policies), Error: toBusError(err)}
}

// Receipts reports to rebuilder the outcome of the statements in r. The reply has the
// stored rejections, and a newly signed receipt for the accepted statements, which lists
// each as either counted or late. A vote that contradicts its operator's earlier vote is
// listed as late.
func (c *Coordinator) Receipts(ctx context.Context, rebuilder string, r bus.ReceiptsRequest) bus.ReceiptsReply {
	if len(r.Statements) == 0 || len(r.Statements) > attest.MaxReceipt {
		return bus.ReceiptsReply{Error: bus.Errorf(bus.KindInvalid, "%d statements, 1 to %d allowed", len(r.Statements), attest.MaxReceipt)}
	}
	dispositions, rejections, err := c.store.Statements(ctx, rebuilder, r.Statements)
	if err != nil {
		return bus.ReceiptsReply{Error: toBusError(err)}
	}
	reply := bus.ReceiptsReply{Envelopes: rejections}
	receipt := attest.Receipt{Coordinator: c.key.Name(), Rebuilder: rebuilder}
	for _, d := range r.Statements {
		if disposition := dispositions[d]; disposition == Counted {
			receipt.Counted = append(receipt.Counted, d)
		} else if disposition == Late || disposition == Contradicts {
			receipt.Late = append(receipt.Late, d)
		}
	}
	if len(receipt.Counted)+len(receipt.Late) == 0 {
		return reply
	}
	now, err := c.store.Now(ctx)
	if err != nil {
		return bus.ReceiptsReply{Error: toBusError(err)}
	}
	receipt.Issued = attest.At(now)
	sealed, err := receipt.Seal(c.key)
	if err != nil {
		return bus.ReceiptsReply{Error: toBusError(err)}
	}
	reply.Envelopes = append(reply.Envelopes, sealed)
	return reply
}

// Withdraw stops a release or a file at the request of one admin. A publisher may also withdraw its
// own release.
func (c api) Withdraw(ctx context.Context, r bus.WithdrawRequest) bus.WithdrawReply {
	reply, err := c.withdraw(ctx, r.Withdrawal)
	if err != nil {
		c.log.WarnContext(ctx, "withdrawal refused", slog.Any("reason", err))
		return bus.WithdrawReply{Error: toBusError(err)}
	}
	return reply
}

func (c *Coordinator) withdraw(ctx context.Context, e *attest.Envelope) (bus.WithdrawReply, error) {
	w, err := attest.OpenWithdrawal(e, c.trust.Newest().AuthorKey)
	if err != nil {
		return bus.WithdrawReply{}, err
	}
	if !w.File.IsZero() {
		return c.withdrawFile(ctx, w, e)
	}
	err = c.withdrawRelease(ctx, w, e)
	// w.Release may be the digest of a request that has no release yet.
	if errors.Is(err, ErrNotFound) {
		err = c.withdrawRequest(ctx, w)
	}
	return bus.WithdrawReply{Release: w.Release}, err
}

func (c *Coordinator) withdrawRelease(ctx context.Context, w attest.Withdrawal, e *attest.Envelope) error {
	release, err := c.store.Release(ctx, w.Release)
	if err != nil {
		return err
	}
	if w.Role == attest.RolePublisher {
		request, err := attest.ParseRequest(release.Body.Payload)
		if err != nil {
			return err
		}
		if request.Publisher != w.By {
			return bus.Errorf(bus.KindDenied, "release was requested by another publisher than %q", w.By)
		}
	}
	entry, err := c.newRecordEntry(attest.RecordWithdrawal, e)
	if err != nil {
		return err
	}
	switch err := c.store.Withdraw(ctx, e.Digest(), w, e, entry); {
	case errors.Is(err, ErrExists):
		return nil // already withdrawn
	case err != nil:
		return err
	}
	c.metrics.withdrawn.Inc()
	c.log.WarnContext(ctx, "release withdrawn", slog.Any("release", w.Release), slog.Any("role", w.Role), slog.Any("by", w.By), slog.Any("reason", w.Reason))
	return nil
}
