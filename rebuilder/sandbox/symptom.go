package sandbox

import (
	"bytes"

	"github.com/reprosign/reprosign/attest"
)

// symptoms are the messages that programs print on a fault of the machine, in the sandbox's
// default locale. Most entries omit the first letter, because its case varies between
// programs.
var symptoms = []struct {
	words string
	cause attest.Cause
}{
	{"o space left on device", attest.CauseDisk},
	{"isk quota exceeded", attest.CauseDisk},
	{"ile size limit exceeded", attest.CauseDisk},
	{"annot allocate memory", attest.CauseMemory},
	{"irtual memory exhausted", attest.CauseMemory},
	{"] Killed", attest.CauseKilled}, // make
	{"] Terminated", attest.CauseKilled},
	{"Killed signal terminated program", attest.CauseKilled}, // gcc
	{"signal: killed", attest.CauseKilled},                   // go
	{"annot fork", attest.CauseOther},
	{"ork: Resource temporarily unavailable", attest.CauseOther},
	{"ork: retry", attest.CauseOther},
}

// longestSymptom is an upper bound on the length of a symptom, in bytes.
const longestSymptom = 64

// listener scans a command's output for a symptom, even if it spans two writes. heard is
// the cause of the first symptom that it finds, or "" until then.
type listener struct {
	heard attest.Cause
	rest  []byte // the end of the earlier output, where a symptom may begin
}

// hear scans p, the next part of the output.
func (l *listener) hear(p []byte) {
	if l.heard != "" {
		return
	}
	// Search across the boundary with the earlier output first, and then in all of p.
	edge := append(l.rest, p[:min(len(p), longestSymptom)]...)
	l.heard = symptomIn(edge)
	if l.heard == "" {
		l.heard = symptomIn(p)
	}
	// Keep the last longestSymptom bytes of the output. If p is shorter, edge has all of
	// p and the bytes before it.
	if len(p) >= longestSymptom {
		edge = p
	}
	l.rest = bytes.Clone(edge[max(0, len(edge)-longestSymptom):])
}

// symptomIn returns the cause of the first entry of symptoms that occurs in p, or "". It
// ignores a match that is followed by a quotation mark or a backslash, which is probably a
// line of source code that a compiler printed with an error.
func symptomIn(p []byte) attest.Cause {
	for _, s := range symptoms {
		for rest, found := p, true; found; {
			_, rest, found = bytes.Cut(rest, []byte(s.words))
			if found && (len(rest) == 0 || !bytes.ContainsRune([]byte(`"'\`), rune(rest[0]))) {
				return s.cause
			}
		}
	}
	return ""
}
