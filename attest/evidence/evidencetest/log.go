package evidencetest

import (
	"bytes"
	"testing"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// Log is an in-memory transparency log.
type Log struct {
	Key    attest.SigningKey
	Leaves [][]byte
	// Entries are the leaves with their envelopes, as a client that downloads the log
	// receives them.
	Entries []translog.Entry
	// Witnesses cosign every checkpoint. Witness i does so at the time Now plus i seconds.
	Witnesses []attest.SigningKey
	Now       attest.Time

	// hashes holds the nodes of the Merkle tree, indexed by [tlog.StoredHashIndex].
	hashes []tlog.Hash
}

// Append logs the statement e, which key has signed, together with bodies, the envelopes
// that it refers to. It returns the entry's index.
func (l *Log) Append(tb testing.TB, e *attest.Envelope, key attest.VerifierKey, bodies ...*attest.Envelope) int64 {
	tb.Helper()
	leaf, err := translog.Leaf(e, key)
	if err != nil {
		tb.Fatal(err)
	}
	return l.Add(tb, translog.Entry{Leaf: leaf, Envelope: e, Bodies: bodies})
}

// Record logs bodies in a record, a statement of coordinator that lists their digests. It
// returns the entry's index.
func (l *Log) Record(tb testing.TB, kind attest.RecordKind, coordinator attest.SigningKey, bodies ...*attest.Envelope) int64 {
	tb.Helper()
	r, err := attest.NewRecord(coordinator.Name(), kind, bodies...)
	if err != nil {
		tb.Fatal(err)
	}
	return l.Append(tb, seal(tb, coordinator, r), coordinator.VerifierKey, bodies...)
}

// Add appends e without checking it, and returns its index.
func (l *Log) Add(tb testing.TB, e translog.Entry) int64 {
	tb.Helper()
	index := int64(len(l.Leaves))
	hashes, err := tlog.StoredHashes(index, e.Leaf, tlog.HashReaderFunc(l.read))
	if err != nil {
		tb.Fatal(err)
	}
	e.Index = index
	l.hashes, l.Leaves, l.Entries = append(l.hashes, hashes...), append(l.Leaves, e.Leaf), append(l.Entries, e)
	return index
}

func (l *Log) read(indexes []int64) ([]tlog.Hash, error) {
	out := make([]tlog.Hash, len(indexes))
	for i, x := range indexes {
		out[i] = l.hashes[x]
	}
	return out, nil
}

// Checkpoint returns a checkpoint of the current tree, signed by the log and cosigned by
// the witnesses.
func (l *Log) Checkpoint(tb testing.TB) []byte {
	tb.Helper()
	size := int64(len(l.Leaves))
	root, err := tlog.TreeHash(size, tlog.HashReaderFunc(l.read))
	if err != nil {
		tb.Fatal(err)
	}
	signed, err := translog.Checkpoint{Origin: l.Key.Name(), Size: size, Root: root}.Sign(l.Key)
	if err != nil {
		tb.Fatal(err)
	}
	return l.Cosign(tb, signed)
}

// Cosign returns a copy of signed, a checkpoint, with the cosignatures of all witnesses
// appended.
func (l *Log) Cosign(tb testing.TB, signed []byte) []byte {
	tb.Helper()
	cosigned := bytes.Clone(signed)
	for i, w := range l.Witnesses {
		line, err := translog.Cosign(signed, w, l.Now+attest.Time(i))
		if err != nil {
			tb.Fatal(err)
		}
		cosigned = append(cosigned, line...)
	}
	return cosigned
}

// Prove returns the inclusion proof of the entry at index in the current tree.
func (l *Log) Prove(tb testing.TB, index int64) translog.Proof {
	tb.Helper()
	hashes, err := tlog.ProveRecord(int64(len(l.Leaves)), index, tlog.HashReaderFunc(l.read))
	if err != nil {
		tb.Fatal(err)
	}
	return translog.Proof{Index: index, Hashes: hashes, Checkpoint: l.Checkpoint(tb)}
}
