package sandbox

import (
	"bytes"

	"github.com/reprosign/reprosign/attest"
)

// symptoms are what programs print when the machine fails them, in the locale that all builds have. Some begin with a capital
// letter, some do not.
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

// longestSymptom is more than any of the symptoms has bytes.
const longestSymptom = 64

// listener looks for the first symptom in a stream.
type listener struct {
	heard attest.Cause
	rest  []byte // the end of what came before, which may hold the beginning of a symptom
}

func (l *listener) hear(p []byte) {
	if l.heard != "" {
		return
	}
	edge := append(l.rest, p[:min(len(p), longestSymptom)]...)
	l.heard = symptomIn(edge)
	if l.heard == "" {
		l.heard = symptomIn(p)
	}
	if len(p) >= longestSymptom {
		edge = p
	}
	l.rest = bytes.Clone(edge[max(0, len(edge)-longestSymptom):])
}

// symptomIn passes over words in quotation marks: they are a line of the source, which a compiler shows with its errors.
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
