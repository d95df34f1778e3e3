package rollback

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// indexHistory reads the signer's decisions about one index, from the last signed index
// backwards. Each decision names the files that have just left the index. A rollback thus
// finds older versions even from the time before the server recorded the contents of
// indexes.
//
// The decisions come from the coordinator and are not verified. They only suggest a
// version, which the admins review before they sign.
type indexHistory struct {
	conn *bus.Conn
	name bus.IndexName
	// decisions are those read so far, newest first. hasEnded is true if no older decision
	// can be read.
	decisions []attest.IndexDecision
	hasEnded  bool
}

// notFound is the position that [indexHistory.find] returns if no decision matches.
const notFound = -1

// find searches the decisions from the position from towards older ones. It returns the
// position of the first for which matches is true, or notFound. Position 0 is the last
// signed index. It reads no further than the first decision that is older than since.
func (h *indexHistory) find(ctx context.Context, from int, since attest.Time, matches func(attest.IndexDecision) bool) (int, error) {
	for position := from; ; position++ {
		for position >= len(h.decisions) && !h.hasEnded {
			if err := h.readEarlier(ctx); err != nil {
				return notFound, err
			}
		}
		switch {
		case position >= len(h.decisions):
			return notFound, nil
		case matches(h.decisions[position]):
			return position, nil
		case h.decisions[position].Decided < since:
			return notFound, nil
		}
	}
}

// readEarlier reads one more decision. The history ends early at a decision that was never signed,
// because such a decision has no evidence.
func (h *indexHistory) readEarlier(ctx context.Context) error {
	request, wanted, err := h.findEarlier(ctx)
	if err != nil {
		return err
	}
	// Each early return below ends the history.
	h.hasEnded = true
	if request.IsZero() {
		return nil
	}
	data, err := h.conn.IndexEvidence(ctx, request)
	if err != nil || data == nil {
		return err
	}
	bundle, err := evidence.ParseIndex(data)
	if err != nil {
		return err
	}
	// The evidence is not for the decision that the later one names as its predecessor.
	if !wanted.IsZero() && bundle.Decision.Envelope.Digest() != wanted {
		return nil
	}
	decision, err := attest.ParseIndexDecision(bundle.Decision.Envelope.Payload)
	if err != nil {
		return err
	}
	h.decisions = append(h.decisions, decision)
	h.hasEnded = false
	return nil
}

// findEarlier returns the digests of the next decision to read and of its request. request
// is zero if there is none. decision is zero for the last signed index, where the history
// starts.
func (h *indexHistory) findEarlier(ctx context.Context) (request, decision attest.Digest, err error) {
	if len(h.decisions) == 0 {
		last, err := h.conn.LastIndex(ctx, h.name)
		if last != nil {
			request = last.Request
		}
		return request, decision, err
	}
	decision = h.decisions[len(h.decisions)-1].Previous
	if decision.IsZero() {
		return request, decision, nil
	}
	items, err := query.Items(ctx, h.conn, decision.String())
	for _, item := range items {
		if item.Kind == bus.ItemIndex {
			request = item.ID
		}
	}
	return request, decision, err
}
