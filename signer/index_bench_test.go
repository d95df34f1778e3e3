//go:build bench

package signer_test

import (
	"encoding/binary"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/ledger"
)

// logHistory logs signed indexes, of which the first ones each remove a package. The last one is
// a real file, since the signer reads it.
func (b *indexBench) logHistory(t *testing.T, indexes, removed int) {
	t.Helper()
	var previous attest.Digest
	certificate := evidencetest.Certify(t, indexHolder).Fingerprint()
	for i := range indexes {
		at := b.clock - attest.Time(indexes-i)
		number := attest.SHA256(binary.BigEndian.AppendUint64(nil, uint64(i)))
		d := attest.IndexDecision{
			Signer: b.Signer.Name(), Request: number, Policy: b.Version.Digest, PolicySerial: b.Version.Serial, Suite: evidencetest.Suite, Index: "main",
			Rule: attest.IndexReport, Decided: at, Date: at, Previous: previous, File: fileOf(number.String()),
		}
		if i == indexes-1 {
			d.File = fileOf(b.archive.release(at, hello1))
		}
		if i > 0 && i <= removed {
			for _, architecture := range []string{"amd64", "all"} {
				d.Removed = append(d.Removed, attest.Removed{Package: attest.KeyOfPackage(number.Short(), architecture), File: attest.KeyOf(number)})
			}
			attest.SortRemoved(d.Removed)
		}
		decision, err := d.Seal(b.Signer)
		testkit.Check(t, err)
		previous = decision.Digest()
		made, err := attest.IndexSigned{
			Signer: b.Signer.Name(), Decision: previous, LogIndex: b.Log.Append(t, decision, b.Signer.VerifierKey), Certificate: certificate,
			Signatures: []attest.IndexSignature{{Kind: attest.DetachedBinary, Signature: number}},
		}.Seal(b.Signer)
		testkit.Check(t, err)
		b.Log.Append(t, made, b.Signer.VerifierKey)
	}
	b.publish(t)
}

// The start reads the signer's own copy of the log. Signing is the signer's two answers about a
// small index: decision and signatures.
func TestBenchALongHistoryOfIndexes(t *testing.T) {
	const runs = 51
	for _, history := range []struct{ indexes, removed int }{{1, 0}, {100_000, 30_000}} {
		b := newIndexBench(t, attest.IndexReport)
		b.logHistory(t, history.indexes, history.removed)
		b.ledgerDir = t.TempDir()
		var start time.Duration
		for range 2 { // the first one fetches the log
			testkit.Check(t, b.ledger.Close())
			began := time.Now()
			b.restart(t)
			testkit.Check(t, b.ledger.Ask(t.Context(), 0, nil, func(ledger.View) error { return nil }))
			start = time.Since(began)
		}
		runtime.GC() // of the start
		// Copying the whole log for each entry would keep the collector running beside the signer.
		publish := func() { b.reader.note, b.reader.entries = b.Log.Checkpoint(t), b.Log.Entries }
		var all []time.Duration
		for range runs {
			b.clock++
			task := bus.IndexTask{Request: b.request(t, b.archive.release(b.clock, hello1, world1))}
			var took time.Duration
			ask := func() bus.SignReply {
				began := time.Now()
				reply := b.ask(t, task)
				took += time.Since(began)
				if reply.Error != nil {
					t.Fatal(reply.Error)
				}
				return reply
			}
			decision := ask().Index.Decision
			b.Log.Append(t, decision, b.Signer.VerifierKey)
			publish()
			task.Decision = decision.Digest()
			b.Log.Append(t, ask().Made, b.Signer.VerifierKey)
			publish()
			all = append(all, took)
		}
		slices.Sort(all)
		t.Logf("%d signed indexes, %d removed packages: start %v, signing %v (median)", history.indexes, history.removed, start, all[runs/2])
	}
}
