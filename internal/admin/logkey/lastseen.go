package logkey

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/monitor"
)

// seenCheckpoint is a checkpoint (the log's signed size and root hash) with its source.
// where is a file, or the address of a witness: an independent party that cosigns
// checkpoints.
type seenCheckpoint struct {
	translog.Checkpoint

	where string
}

// twoHistories is the advice for two checkpoints that contradict each other.
const twoHistories = "the log's key has signed two histories: publish both checkpoints"

// readLastSeen finds the last checkpoint of p's log without relying on the log itself,
// whose database may be lost. It reads one checkpoint from each of sources, which are files
// or addresses of witnesses. The log's key must have signed each checkpoint. sources must
// not be empty.
//
// note is the largest checkpoint that enough witnesses cosigned, as a signed note with the
// signature lines of all its sources merged. A larger checkpoint may have reached some
// witnesses without ever being published. all contains every checkpoint that was read from
// a source, largest first.
//
// extraNotes only contribute signature lines to checkpoints that were read from a source.
// Other notes among them, including invalid or empty ones, are ignored.
func readLastSeen(ctx context.Context, p *policy.Version, sources []string, extraNotes ...[]byte) (note []byte, all []seenCheckpoint, err error) {
	notes := map[translog.Checkpoint][]byte{}
	for _, where := range sources {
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
	for _, signed := range extraNotes {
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
	// No checkpoint has enough cosignatures. Report what the largest one lacks.
	_, err = openUnder(p, notes[all[0].Checkpoint])
	return nil, nil, failure.Advise(failure.Newf(failure.Unverified, "checkpoint of %d entries from %s: %w", all[0].Size, strings.Join(sources, ", "), err),
		"name more witnesses with --last, or a file with a published checkpoint from a mirror")
}

// droppedCheckpoints returns the checkpoints in seen that are not a prefix of tree, which
// has size entries.
func droppedCheckpoints(ctx context.Context, tree monitor.Tree, size int64, seen []seenCheckpoint) (list []seenCheckpoint, err error) {
	for _, c := range seen {
		// root stays zero, and so differs, if c is larger than the tree.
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

// maxSeen is the largest size of a saved checkpoint in bytes, with room for UTF-16 and CRLF.
const maxSeen = 4 * translog.MaxCheckpoint

// readSeen reads a checkpoint from the file where. If where is a URL, it fetches the
// checkpoint of origin from that witness instead.
func readSeen(ctx context.Context, origin, where string) ([]byte, error) {
	if !strings.Contains(where, "://") {
		return userfile.ReadSaved(where, maxSeen)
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

// mergeSignatures appends to note the signature lines of other that it lacks. Both must be
// signed notes with the same text. If note is nil, it returns other.
func mergeSignatures(note, other []byte) []byte {
	if note == nil {
		return other
	}
	end := []byte("\n\n") // separates the text from the signatures
	for line := range bytes.Lines(other[bytes.LastIndex(other, end)+len(end):]) {
		if !bytes.Contains(note, append([]byte("\n"), line...)) {
			note = append(note, line...)
		}
	}
	return note
}

// SeenBy fetches from the witness at address the last checkpoint of p's log that the
// witness has cosigned. Only the log's signature is verified.
func SeenBy(ctx context.Context, p *policy.Version, address string) (translog.Checkpoint, error) {
	signed, err := readSeen(ctx, p.Log.Origin, address)
	if err != nil {
		return translog.Checkpoint{}, err
	}
	return translog.OpenCheckpoint(signed, p.Log.Key)
}
