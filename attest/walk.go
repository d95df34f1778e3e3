package attest

import (
	"time"

	"github.com/reprosign/reprosign/attest/canonical"
)

// walkTime reads or writes the fixed text before, followed by t as a quoted string.
func walkTime(w *canonical.Walk, before string, t *Time) {
	w.Text(before)
	w.Text(`"`)
	if w.Reading() {
		// The error can be ignored: if the input is not a valid time, it differs from the
		// encoded guess, and Spelling fails below.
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

// walkTimeUnlessZero reads or writes an optional time, which is missing if t is zero.
func walkTimeUnlessZero(w *canonical.Walk, before string, t *Time) {
	if w.Has(before, `"1970-01-01T00:00:00Z"`, !t.IsZero()) {
		walkTime(w, "", t)
	}
}

func walkDigests(w *canonical.Walk, before string, all *[]Digest) {
	canonical.List(w, before, all, func(d *Digest) { w.Hex("", d[:]) })
}

// walkReference reads or writes an array that holds one named digest. The array is empty if d is zero.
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
