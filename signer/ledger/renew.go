package ledger

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// discardOldForm empties the file of the ledger, the signer's copy of the log, if its
// format version is below oldestKeptForm, because what it records about the log's entries
// may be incomplete or wrong for this program. It first stores the file's newest
// checkpoint, so that a coordinator cannot serve a shorter or different log when the ledger
// reads the log again.
func (l *Ledger) discardOldForm() error {
	form, err := l.file.form()
	if err != nil {
		return err
	}
	if form == 0 || form >= oldestKeptForm {
		return nil
	}
	_, last, err := l.file.lastProof()
	if err != nil {
		return err
	}
	if last != nil {
		if err := l.awaitProof(last); err != nil {
			return fmt.Errorf("its newest checkpoint: %w", err)
		}
	}
	l.log.Info("the ledger has an older format, reading the log again", slog.Int("form", form), slog.Int64("verified_before", l.awaited.reached.Size))
	return l.file.empty()
}

// awaitProof calls [Ledger.awaitAgain] for the checkpoint in data, a [proof] line of the
// file.
func (l *Ledger) awaitProof(data []byte) error {
	var proofLine line
	if err := json.Unmarshal(data, &proofLine); err != nil {
		return err
	}
	return l.awaitAgain(proofLine.Proof.Checkpoint)
}

// awaitAgain records that the ledger must provide no view of the log until the log has
// again reached note, a signed checkpoint.
func (l *Ledger) awaitAgain(note []byte) error {
	reached, err := translog.ReadForeign(note)
	if err != nil {
		return err
	}
	if reached.Size <= l.awaited.reached.Size {
		return nil // an earlier run began to read the log again, and awaits at least as much
	}
	next := l.awaited
	next.Checkpoint = note
	next.reached = reached
	return l.storeAwaited(next)
}

// form returns the format version in the file's first line, or zero if that line is
// missing, incomplete or not valid JSON.
func (c *file) form() (int, error) {
	if _, err := c.f.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	data, err := durable.ReadLine(bufio.NewReader(c.f), maxLine)
	if errors.Is(err, io.EOF) || errors.Is(err, durable.ErrTorn) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	var first struct {
		Head struct {
			Form int `json:"form"`
		} `json:"head"`
	}
	if json.Unmarshal(data, &first) != nil {
		return 0, nil //nolint:nilerr // reading the file says what is wrong
	}
	return first.Head.Form, nil
}
