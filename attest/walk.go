package attest

import (
	"time"

	"github.com/reprosign/reprosign/attest/canonical"
)

// walkTime reads or writes the fixed text before, followed by t as a quoted string. Like
// every function that takes a [canonical.Walk], it serves both directions: w is either
// parsing or encoding a message.
func walkTime(w *canonical.Walk, before string, t *Time) {
	w.Text(before)
	w.Text(`"`)
	if w.Reading() {
		// Decode the time, encode it again below, and let Spelling compare the result with
		// the input. That comparison also rejects an invalid time, so the error can be
		// ignored here.
		var guess time.Time
		_ = guess.UnmarshalText(w.Ahead(len(timeLayout)))
		*t = At(guess)
	}
	var spelling [len(timeLayout) + 1]byte
	text, err := t.AppendText(spelling[:0])
	if err != nil {
		w.Fail(malformed("%w", err))
	}
	w.Spelling(append(text, '"'))
}

// walkTimeUnlessZero reads or writes an optional time, which is omitted together with
// before if t is zero. The zero [Time] is the Unix epoch.
func walkTimeUnlessZero(w *canonical.Walk, before string, t *Time) {
	if w.Has(before, `"1970-01-01T00:00:00Z"`, !t.IsZero()) {
		walkTime(w, "", t)
	}
}

func walkDigests(w *canonical.Walk, before string, all *[]Digest) {
	canonical.List(w, before, all, func(d *Digest) { w.Hex("", d[:]) })
}

// walkReference reads or writes an array that holds one in-toto resource descriptor with
// the digest d and the given name. The array is empty if d is zero.
func walkReference(w *canonical.Walk, before string, d *Digest, name string) {
	w.Text(before)
	if !w.HexUnlessZero(`[{"digest":{"sha256":"`, d[:]) {
		w.Text(`[]`)
		return
	}
	w.Text(`},"name":"`)
	w.Text(name)
	w.Text(`"}]`)
}
