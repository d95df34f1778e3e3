package logkey

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/monitor"
)

// sighting is a checkpoint that somebody has seen.
type sighting struct {
	translog.Checkpoint

	where string
}

const twoHistories = "the log's key has signed two histories: publish both checkpoints"

// lastSeen reads the checkpoints of a policy's log that others have seen. It returns
// the newest, with the signature lines of all who have seen the same, and all of
// them. The log's key must have signed each.
func lastSeen(ctx context.Context, p *policy.Version, from []string) (note []byte, all []sighting, err error) {
	var newest translog.Checkpoint
	for _, where := range from {
		signed, err := readSeen(ctx, p.Log.Origin, where)
		if err != nil {
			return nil, nil, err
		}
		c, err := translog.OpenCheckpoint(signed, p.Log.Key)
		if err != nil {
			return nil, nil, failure.Newf(failure.Unverified, "%s: %w", where, err)
		}
		all = append(all, sighting{c, where})
		switch {
		case note == nil || c.Size > newest.Size:
			newest, note = c, signed
		case c.Size == newest.Size && c.Root != newest.Root:
			return nil, nil, failure.Advise(failure.Newf(failure.Unverified, "%s: the tree of %d entries has root %v, but another source shows root %v", where, c.Size, c.Root, newest.Root),
				twoHistories)
		case c == newest:
			note = withLines(note, signed)
		}
	}
	if _, err := openUnder(p, note); err != nil {
		return nil, nil, failure.Advise(failure.Newf(failure.Unverified, "checkpoint of %d entries from %s: %w", newest.Size, strings.Join(from, ", "), err),
			"name more witnesses with --last")
	}
	return note, all, nil
}

// continuesAll reports an error unless a tree continues each of some checkpoints.
func continuesAll(ctx context.Context, tree monitor.Tree, seen []sighting) error {
	for _, c := range seen {
		root, err := tree.Root(ctx, c.Size)
		if err != nil {
			return err
		}
		if root != c.Root {
			return failure.Advise(failure.Newf(failure.Unverified, "%s: the newer checkpoint does not continue this tree of %d entries, root %v", c.where, c.Size, c.Root),
				twoHistories)
		}
	}
	return nil
}

// readSeen reads a checkpoint from a file, or asks a witness for it.
func readSeen(ctx context.Context, origin, where string) ([]byte, error) {
	if !strings.Contains(where, "://") {
		data, err := os.ReadFile(where)
		if err != nil {
			return nil, fmt.Errorf("reading a file: %w", err)
		}
		return data, nil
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

// withLines adds the signature lines of same that a note with the same text lacks.
func withLines(note, same []byte) []byte {
	end := []byte("\n\n") // of the text
	for line := range bytes.Lines(same[bytes.LastIndex(same, end)+len(end):]) {
		if !bytes.Contains(note, append([]byte("\n"), line...)) {
			note = append(note, line...)
		}
	}
	return note
}
