package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// ingestBatch is the default limit for the votes that one transaction commits. A batch locks and reads each
// release once, however many votes it has for that release.
const ingestBatch = 1000

// checkedMessage is the result of verifying a message: either a statement to store, or the reason to reject
// it.
type checkedMessage struct {
	rebuilder string // the rebuilder on whose subject the message arrived
	// subject is the NATS subject of the message.
	subject   string
	size      int
	incoming  Incoming
	statement attest.Digest // the digest of the statement, or of the message if it contains no statement
	rejection error         // why the message is rejected; nil if it is not
}

// rejectionError is a reason to reject a statement, with the code that the rebuilder is sent.
type rejectionError struct {
	code attest.RejectionCode
	err  error
}

func (r *rejectionError) Error() string { return r.err.Error() }
func (r *rejectionError) Unwrap() error { return r.err }

func rejectionf(code attest.RejectionCode, format string, args ...any) error {
	return &rejectionError{code, fmt.Errorf(format, args...)}
}

// ingest handles a batch of messages from rebuilders. A valid message holds a statement:
// a signed vote, or a report that it built nothing. The sender gets a signed receipt if
// its statement is accepted, and usually a signed rejection otherwise.
//
// An invalid message is not an error: the coordinator records a rejection for it. After
// an error, the bus passes the same batch again.
func (c *Coordinator) ingest(ctx context.Context, messages []bus.Message) error {
	// Verify the messages, and store the valid statements in one transaction.
	results := checkMessages(c.trust.Newest(), messages)
	batch := make([]Incoming, 0, len(results))
	positions := make([]int, 0, len(results)) // the index in results of each statement of batch
	for i := range results {
		if results[i].rejection == nil {
			batch = append(batch, results[i].incoming)
			positions = append(positions, i)
		}
	}
	dispositions, err := c.store.Ingest(ctx, batch)
	// If neither an outage nor a shutdown explains the error, one statement may cause it.
	if err != nil && !errors.Is(err, ErrUnavailable) && ctx.Err() == nil {
		dispositions, err = c.ingestSingly(ctx, batch, err)
	}
	if err != nil {
		return err
	}

	// A disposition says what the store did with a statement. The store can still reject
	// a verified statement, for example after the deadline, and addToReceipt then returns
	// why.
	receipts := map[string]*attest.Receipt{}
	for i, d := range dispositions {
		result := &results[positions[i]]
		result.rejection = c.addToReceipt(result, d, receipts)
	}

	// Answer the rebuilders.
	now, err := c.store.Now(ctx)
	if err != nil {
		return err
	}
	if err := c.storeAndSendRejections(ctx, results, attest.At(now)); err != nil {
		return err
	}
	c.sendReceipts(ctx, receipts, attest.At(now))
	return nil
}

// unstorable is the [Disposition] (the outcome of storing) of a statement that passed all
// checks, but that caused an error in the store.
const unstorable Disposition = "unstorable"

// errUnstorable makes the coordinator record a message without sending a rejection. The
// rebuilder then keeps its statement and resends it, so the vote is stored once the fault
// is fixed.
var errUnstorable = errors.New("statement could not be stored; the coordinator's log has the reason")

// ingestSingly stores the statements of a failed batch one by one, so that a single statement that the store
// refuses does not block all others.
func (c *Coordinator) ingestSingly(ctx context.Context, batch []Incoming, why error) ([]Disposition, error) {
	c.log.ErrorContext(ctx, "storing a batch of statements failed, trying one by one", slog.Any("statements", len(batch)), slog.Any("reason", why))
	dispositions := make([]Disposition, len(batch))
	for i, in := range batch {
		one, err := c.store.Ingest(ctx, []Incoming{in})
		switch {
		case err == nil:
			dispositions[i] = one[0]
		case errors.Is(err, ErrUnavailable) || ctx.Err() != nil:
			return nil, err
		default:
			c.log.ErrorContext(ctx, "statement could not be stored", slog.Any("statement", in.Statement), slog.Any("rebuilder", in.Rebuild.Rebuilder), slog.Any("reason", err))
			dispositions[i] = unstorable
		}
	}
	return dispositions, nil
}

// checkMessages verifies messages in parallel. It uses only the newest policy, because releases under an older
// policy are no longer decided.
func checkMessages(version *policy.Version, messages []bus.Message) []checkedMessage {
	results := make([]checkedMessage, len(messages))
	group := errgroup.Group{}
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, m := range messages {
		group.Go(func() error {
			results[i] = checkMessage(version, m)
			return nil
		})
	}
	_ = group.Wait() // the functions above always return nil
	return results
}

// checkMessage verifies a statement's signature and artifact list. The message must have arrived on the
// subject of the rebuilder that signed the statement.
func checkMessage(version *policy.Version, m bus.Message) checkedMessage {
	out := checkedMessage{rebuilder: m.Rebuilder, subject: m.Subject, size: len(m.Data)}
	vote, err := bus.DecodeVote(m.Data)
	if err != nil {
		out.statement = attest.SHA256(m.Data)
		out.rejection = rejectionf(attest.RejectedMalformed, "%w", err)
		return out
	}
	out.statement = vote.Envelope.Digest()
	sender, err := version.Rebuilder(m.Rebuilder)
	if err != nil {
		out.rejection = rejectionf(attest.RejectedUnknown, "%w", err)
		return out
	}
	out.incoming = Incoming{
		Statement: out.statement, Envelope: vote.Envelope, Operator: sender.Operator,
		Artifacts: vote.Artifacts, States: vote.States,
	}
	r, err := attest.OpenRebuild(vote.Envelope, version.RebuilderKey)
	if err != nil {
		out.rejection = rejectionf(rejectionCodeOf(err), "%w", err)
		return out
	}
	if r.Rebuilder != m.Rebuilder {
		out.rejection = rejectionf(attest.RejectedNotAllowed, "statement of %q came on the subject of %q", r.Rebuilder, m.Rebuilder)
		return out
	}
	out.incoming.Rebuild = r
	out.rejection = checkArtifactList(out.incoming)
	return out
}

// checkArtifactList checks the artifact list and the hash states that are sent with a
// statement. A hash state lets the signer sign a file without reading it. Neither is
// signed itself, so the list must match the digest in the statement, and the states must
// match the list.
func checkArtifactList(in Incoming) error {
	r := in.Rebuild
	if r.Outcome != attest.Built {
		if len(in.Artifacts) > 0 || len(in.States) > 0 {
			return rejectionf(attest.RejectedInconsistent, "outcome %s came with an artifact list", r.Outcome)
		}
		return nil
	}
	set, err := in.Artifacts.SetDigest()
	if err != nil {
		return rejectionf(attest.RejectedMalformed, "%w", err)
	}
	if set != r.Set {
		return rejectionf(attest.RejectedInconsistent, "the artifact list is not the one that the statement names")
	}
	if err := attest.CheckStates(in.Artifacts, in.States); err != nil {
		return rejectionf(attest.RejectedInconsistent, "%w", err)
	}
	return nil
}

func rejectionCodeOf(err error) attest.RejectionCode {
	switch {
	case errors.Is(err, attest.ErrBadSignature):
		return attest.RejectedSignature
	case errors.Is(err, policy.ErrUnknown):
		return attest.RejectedUnknown
	}
	return attest.RejectedMalformed
}

// addToReceipt adds a stored statement to its rebuilder's receipt. If the store did not accept the statement,
// it returns the reason instead.
func (c *Coordinator) addToReceipt(r *checkedMessage, d Disposition, receipts map[string]*attest.Receipt) error {
	receipt := receipts[r.rebuilder]
	if receipt == nil {
		receipt = &attest.Receipt{Coordinator: c.key.Name(), Rebuilder: r.rebuilder}
		receipts[r.rebuilder] = receipt
	}
	c.metrics.votes.WithLabelValues(string(d)).Inc()
	switch d {
	case Counted:
		receipt.Counted = append(receipt.Counted, r.statement)
	case Late, Contradicts:
		if d == Contradicts {
			c.log.Warn("equivocation recorded", slog.Any("rebuilder", r.rebuilder), slog.Any("release", r.incoming.Rebuild.Release))
		}
		receipt.Late = append(receipt.Late, r.statement)
	case AfterDeadline:
		return rejectionf(attest.RejectedLate, "release %s: its deadline has passed", r.incoming.Rebuild.Release.Short())
	case NotInvited:
		return rejectionf(attest.RejectedNotAllowed, "release %s: not a rebuilder of this suite and architecture", r.incoming.Rebuild.Release.Short())
	case TooMany:
		return rejectionf(attest.RejectedNotAllowed, "release %s: this rebuilder has sent too many statements about it", r.incoming.Rebuild.Release.Short())
	case unstorable:
		return errUnstorable
	case UnknownRelease:
		return rejectionf(attest.RejectedUnknown, "release %s is unknown", r.incoming.Rebuild.Release.Short())
	default:
		return fmt.Errorf("unknown disposition %q", d)
	}
	return nil
}

// storeAndSendRejections records the rejected messages in results, and sends a signed
// rejection for each. It sends none for a message that was rejected with errUnstorable,
// or whose sender is not a rebuilder of the policy.
func (c *Coordinator) storeAndSendRejections(ctx context.Context, results []checkedMessage, at attest.Time) error {
	var rejections []Rejected
	for _, r := range results {
		if r.rejection == nil {
			continue
		}
		rejected := Rejected{
			Subject: r.subject, Rebuilder: r.rebuilder, Statement: r.statement, Size: r.size,
			Code: attest.RejectedMalformed, Reason: attest.CleanReason(r.rejection.Error()),
		}
		var why *rejectionError
		if errors.As(r.rejection, &why) {
			rejected.Code = why.code
		}
		_, err := c.trust.Newest().Rebuilder(r.rebuilder)
		isRebuilder := err == nil
		if isRebuilder && !errors.Is(r.rejection, errUnstorable) {
			rejected.Envelope, err = attest.Rejection{
				Coordinator: c.key.Name(), Rebuilder: r.rebuilder, Issued: at,
				Statement: r.statement, Code: rejected.Code, Reason: rejected.Reason,
			}.Seal(c.key)
			if err != nil {
				return err
			}
		}
		c.metrics.rejected.WithLabelValues(string(rejected.Code)).Inc()
		c.log.WarnContext(ctx, "statement rejected", slog.Any("rebuilder", rejected.Rebuilder), slog.Any("statement", rejected.Statement), slog.Any("code", rejected.Code), slog.Any("reason", rejected.Reason))
		rejections = append(rejections, rejected)
	}
	if len(rejections) == 0 {
		return nil
	}
	if err := c.store.Reject(ctx, rejections); err != nil {
		return err
	}
	answers := map[string][]*attest.Envelope{}
	for _, rejected := range rejections {
		if rejected.Envelope != nil {
			answers[rejected.Rebuilder] = append(answers[rejected.Rebuilder], rejected.Envelope)
		}
	}
	for rebuilder, sealed := range answers {
		c.sendAnswers(ctx, rebuilder, sealed...)
	}
	return nil
}

// sendReceipts signs and sends each receipt that lists at least one statement.
func (c *Coordinator) sendReceipts(ctx context.Context, receipts map[string]*attest.Receipt, at attest.Time) {
	for rebuilder, receipt := range receipts {
		if len(receipt.Counted)+len(receipt.Late) == 0 {
			continue
		}
		receipt.Issued = at
		sealed, err := receipt.Seal(c.key)
		if err != nil {
			c.log.ErrorContext(ctx, "sealing a receipt failed", slog.Any("rebuilder", rebuilder), slog.Any("reason", err))
			continue
		}
		c.sendAnswers(ctx, rebuilder, sealed)
	}
}

// sendAnswers sends receipts or rejections to a rebuilder. It only logs a failure,
// because the rebuilder asks for any answer that it does not get.
func (c *Coordinator) sendAnswers(ctx context.Context, rebuilder string, sealed ...*attest.Envelope) {
	if err := c.bus.PublishReceipt(ctx, rebuilder, sealed...); err != nil && ctx.Err() == nil {
		c.log.WarnContext(ctx, "sending a receipt failed, the rebuilder will request it", slog.Any("rebuilder", rebuilder), slog.Any("reason", err))
	}
}
