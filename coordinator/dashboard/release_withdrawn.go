package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// mostWithdrawn is the maximum number of withdrawn files on the page about indexes.
const mostWithdrawn = 200

// withdrawalOf returns the newest withdrawal in force in which an admin has named the file
// with the SHA-256 sum, or nil if there is none. It does not find withdrawals of whole
// releases.
func (b *Board) withdrawalOf(ctx context.Context, sum attest.Digest) (*coordinator.FileWithdrawal, error) {
	if sum.IsZero() {
		return nil, nil
	}
	found, err := b.reader.FileWithdrawals(ctx, sum, 1)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

// undecidedArtifact handles the lookup of a file that is in no release's decision. If an
// admin has withdrawn the file, it returns a 404 error that says so. Otherwise, if the file
// is publicly known as a build that the rebuilders did not agree on, it returns a [Found]
// with a warning. Any other file gets the 404 error of [Board.notRebuiltError].
func (b *Board) undecidedArtifact(ctx context.Context, sum attest.Digest) (any, error) {
	w, err := b.withdrawalOf(ctx, sum)
	if err != nil {
		return nil, err
	}
	if w != nil {
		return nil, &problem{http.StatusNotFound, "Withdrawn", fmt.Sprintf("This file was withdrawn by admin %s (log entry %d): %s", w.By, w.LogIndex, w.Reason)}
	}
	if found, err := b.differingArtifact(ctx, sum); !errors.Is(err, coordinator.ErrNotFound) {
		return found, err
	}
	return nil, b.notRebuiltError(ctx, sum)
}

// describeWithdrawal says what the withdrawal with this digest is about.
func (b *Board) describeWithdrawal(ctx context.Context, statement attest.Digest) (string, error) {
	body, err := b.reader.Body(ctx, statement)
	if err != nil {
		return "", err
	}
	e, err := attest.ParseEnvelope(body)
	if err != nil {
		return "", err
	}
	if w, err := attest.ParseWithdrawal(e.Payload); err == nil && !w.File.IsZero() {
		return "A file was withdrawn: " + w.File.Short(), nil
	}
	return wordsOfRecord[attest.RecordWithdrawal], nil
}

// describeAdminsApproval describes the logged approval with the digest statement. It has
// special texts for a lift, an exemption of packages by name, and a rollback, and a general
// text for other approvals. A lift cancels a withdrawal, or frees a "lost name": a file
// name that stays reserved after a restore from backup has dropped its log entry.
func (b *Board) describeAdminsApproval(ctx context.Context, statement attest.Digest) (string, error) {
	body, err := b.reader.Body(ctx, statement)
	if err != nil {
		return "", err
	}
	e, err := attest.ParseEnvelope(body)
	if err != nil {
		return "", err
	}
	if a, err := attest.ParseApproval(e.Payload); err == nil && a.Kind == attest.ApprovalLift {
		return "The admins lifted a withdrawal or a lost name", nil
	}
	if x, err := attest.ParseNameExemption(e.Payload); err == nil {
		return "The admins exempted packages of suite " + x.Suite + " by name", nil
	}
	if r, err := attest.ParseRollback(e.Payload); err == nil {
		return "The admins permitted a rollback in index " + r.Index + " of suite " + r.Suite, nil
	}
	return wordsOfRecord[attest.RecordApproval], nil
}
