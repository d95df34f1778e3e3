package logkey

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/pure/savedtext"
	"github.com/reprosign/reprosign/monitor"
)

// seenCheckpoint is a checkpoint that somebody has seen.
type seenCheckpoint struct {
	translog.Checkpoint

	where string
}

const twoHistories = "the log's key has signed two histories: publish both checkpoints"

// readLastSeen reads the checkpoints of a policy's log that others have seen. It returns all of
// them, and the largest that enough witnesses cosigned, with the signature lines of all who have
// seen it. A larger one may have reached some witnesses and never have been published.
//
// The log's key must have signed each. The notes in more only add lines.
func readLastSeen(ctx context.Context, p *policy.Version, from []string, more ...[]byte) (note []byte, all []seenCheckpoint, err error) {
	notes := map[translog.Checkpoint][]byte{}
	for _, where := range from {
		signed, err := readSeen(ctx, p.Log.Origin, where)
		if err != nil {
			return nil, nil, err
		}
		c, err := translog.OpenCheckpoint(signed, p.Log.Key)
		if err != nil {
			return nil, nil, failure.Newf(failure.Unverified, "%s: %w", where, err)
		}
		if i := slices.IndexFunc(all, func(s seenCheckpoint) bool { return s.Size == c.Size && s.Root != c.Root }); i >= 0 {
			return nil, nil, failure.Advise(failure.Newf(failure.Unverified, "%s: the tree of %d entries has root %v, but another source shows root %v", where, c.Size, c.Root, all[i].Root),
				twoHistories)
		}
		all = append(all, seenCheckpoint{c, where})
		notes[c] = mergeSignatures(notes[c], signed)
	}
	for _, signed := range more {
		if c, err := translog.OpenCheckpoint(signed, p.Log.Key); err == nil && notes[c] != nil {
			notes[c] = mergeSignatures(notes[c], signed)
		}
	}
	slices.SortStableFunc(all, func(a, b seenCheckpoint) int { return cmp.Compare(b.Size, a.Size) })
	for _, s := range all {
		if _, err := openUnder(p, notes[s.Checkpoint]); err == nil {
			return notes[s.Checkpoint], all, nil
		}
	}
	_, err = openUnder(p, notes[all[0].Checkpoint])
	return nil, nil, failure.Advise(failure.Newf(failure.Unverified, "checkpoint of %d entries from %s: %w", all[0].Size, strings.Join(from, ", "), err),
		"name more witnesses with --last, or a file with a published checkpoint from a mirror")
}

// droppedCheckpoints returns the checkpoints that a tree of a size does not continue.
func droppedCheckpoints(ctx context.Context, tree monitor.Tree, size int64, seen []seenCheckpoint) (list []seenCheckpoint, err error) {
	for _, c := range seen {
		var root tlog.Hash
		if c.Size <= size {
			if root, err = tree.Root(ctx, c.Size); err != nil {
				return nil, err
			}
		}
		if root != c.Root {
			list = append(list, c)
		}
	}
	return list, nil
}

// readSeen reads a checkpoint from a file, or asks a witness for it.
func readSeen(ctx context.Context, origin, where string) ([]byte, error) {
	if !strings.Contains(where, "://") {
		data, err := os.ReadFile(where)
		if err != nil {
			return nil, fmt.Errorf("reading a file: %w", err)
		}
		return savedtext.Normalize(data), nil
	}
	witness, err := monitor.Open(where)
	if err != nil {
		return nil, failure.Usagef("--last: %w", err)
	}
	signed, err := witness.Get(ctx, attest.SHA256([]byte(origin)).String()+"/checkpoint", translog.MaxCheckpoint)
	if errors.Is(err, monitor.ErrMissing) {
		return nil, fmt.Errorf("the witness has no checkpoint of %s: %w", origin, err)
	}
	return signed, err
}

// mergeSignatures adds the signature lines of same that a note with the same text lacks, which may be nil.
func mergeSignatures(note, other []byte) []byte {
	if note == nil {
		return other
	}
	end := []byte("\n\n") // of the text
	for line := range bytes.Lines(other[bytes.LastIndex(other, end)+len(end):]) {
		if !bytes.Contains(note, append([]byte("\n"), line...)) {
			note = append(note, line...)
		}
	}
	return note
}

// SeenBy asks the witness at an address for the last checkpoint of a policy's log that it has
// cosigned. Only the log's signature is verified.
func SeenBy(ctx context.Context, p *policy.Version, address string) (translog.Checkpoint, error) {
	signed, err := readSeen(ctx, p.Log.Origin, address)
	if err != nil {
		return translog.Checkpoint{}, err
	}
	return translog.OpenCheckpoint(signed, p.Log.Key)
}
