package builddiff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
)

// This file infers the likely cause of a difference from diffoscope's text output.
//
// The result is a hint for people, not evidence. The text is untrusted, so the work spent
// on it is bounded.

// CauseKind is a category of difference. Kinds are stored and sent, so their values must not
// change.
type CauseKind string

// The recognized kinds. The empty Kind stands for any other difference.
const (
	CauseTool        CauseKind = "a tool version"
	CausePath        CauseKind = "a path"
	CauseDate        CauseKind = "a date"
	CauseFileOrder   CauseKind = "the order of files"
	CauseLineOrder   CauseKind = "the order of lines"
	CauseCompression CauseKind = "the compression"
	CauseBuildID     CauseKind = "the build id"
)

// kinds lists the kinds by priority: those that most often cause the others come first.
var kinds = []CauseKind{CauseTool, CausePath, CauseDate, CauseFileOrder, CauseLineOrder, CauseCompression, CauseBuildID}

// Cause summarizes a comparison.
type Cause struct {
	// Sentence is one line without control characters. It begins with "Only" if the text is
	// complete, and recognized kinds explain all its differences.
	Sentence string
	// Kind is the likely cause, or "" if none was recognized.
	Kind CauseKind
}

// CauseOptions describe the text that is passed to [CauseOf].
type CauseOptions struct {
	Published bool // the first file is the rebuilt file, and the second is the published file
	Cut       bool // the text is truncated
}

// CutNote is the last line of a text that was cut before it was stored.
const CutNote = "[The rest of the output was cut.]\n"

// CauseOf analyzes text, the output of diffoscope, and returns the likely cause. It returns
// a sentence for any input.
func CauseOf(text []byte, o CauseOptions) Cause {
	r := &report{incomplete: o.Cut, budget: maxExamined}
	r.read(string(text))
	var found []CauseKind
	var others []string
	// only stays true if the text is complete, and no code or data have changed. The
	// sentence may then begin with "Only", unless there are other differences.
	only := !r.incomplete
	// Besides the recognized kinds in f.examples, a file can have changed code or data
	// (f.unclear), changed section addresses (f.moved), or a difference of no known kind
	// (f.other).
	for _, f := range r.files {
		if len(f.examples) > 1 || f.unclear || f.other || f.moved {
			delete(f.examples, CauseBuildID) // the build id is a digest of the rest of the file
		}
		for kind := range f.examples {
			found = append(found, kind)
		}
		// Changed code, data or addresses count as another difference only if no recognized
		// kind in the same file can explain them.
		if f.other || len(f.examples) == 0 && (f.unclear || f.moved) {
			others = append(others, f.name)
		}
		only = only && !f.unclear
	}
	// Order the kinds by priority, and remove duplicates.
	found = slices.DeleteFunc(slices.Clone(kinds), func(k CauseKind) bool { return !slices.Contains(found, k) })
	// If there are other differences, the build id is their effect and not the cause.
	if len(found) == 0 || found[0] == CauseBuildID && len(others) > 0 {
		return Cause{Sentence: attest.CleanReason(r.neutralSentence(others) + r.caveat())}
	}
	sentence := sentenceStart(found, only && len(others) == 0) + r.describeLocation(found, o)
	if len(others) > 0 {
		sentence += " There are other differences in " + listNames(others) + "."
	}
	return Cause{Sentence: attest.CleanReason(sentence + r.caveat()), Kind: found[0]}
}

// sentenceStart returns the beginning of a sentence, such as "Only a date and a path
// differ".
func sentenceStart(found []CauseKind, only bool) string {
	var nouns []string
	for _, k := range found {
		nouns = append(nouns, string(k))
	}
	text := words.And(nouns) + " differ"
	if len(found) == 1 {
		text += "s"
	}
	if only {
		return "Only " + text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// describeLocation returns the end of the sentence: the files that have a recognized
// difference, and an example of the kind found[0].
func (r *report) describeLocation(found []CauseKind, o CauseOptions) string {
	var names []string
	var e example
	for _, f := range r.files {
		if len(f.examples) > 0 {
			names = append(names, f.name)
		}
		if e == (example{}) {
			e = f.examples[found[0]]
		}
	}
	text := ", in " + listNames(names)
	switch {
	case e == example{}:
		return text + "."
	case o.Published:
		return fmt.Sprintf(`%s: rebuilt "%s", published "%s".`, text, clip(e.first), clip(e.second))
	}
	return fmt.Sprintf(`%s: "%s" and "%s".`, text, clip(e.first), clip(e.second))
}

// neutralSentence returns a sentence that lists names without giving a cause. If names is
// empty, it lists all differing files, including those whose differences usually result
// from others.
func (r *report) neutralSentence(names []string) string {
	if len(names) == 0 {
		for _, f := range r.files {
			names = append(names, f.name)
		}
	}
	if len(names) == 0 {
		return "The comparison does not show what differs."
	}
	return "There are differences in " + listNames(names) + "."
}

func (r *report) caveat() string {
	switch {
	case r.missingProgram != "":
		return " The comparison lacks details, because " + clip(r.missingProgram) + " is not installed where it was made."
	case r.incomplete && len(r.files) > 0:
		return " There may be more."
	}
	return ""
}

// listNames formats the first two of names, followed by a count of the rest.
func listNames(names []string) string {
	const most = 2
	var shown []string
	for _, name := range names[:min(len(names), most)] {
		shown = append(shown, clip(name))
	}
	if len(names) > most {
		shown = append(shown, words.Count(len(names)-most, "more file"))
	}
	return words.And(shown)
}

// clip shortens a long name or example by removing its middle, which is the least
// informative part.
func clip(s string) string {
	const half = 28
	runes := []rune(s)
	if len(runes) <= 2*half+1 {
		return s
	}
	return string(runes[:half]) + "…" + string(runes[len(runes)-half:])
}

// Advice returns a remedy for differences of kind k, or "". published states whether one of
// the files comes from a distribution. The text is worded as a hint: in lower case, and
// without a final period.
func (k CauseKind) Advice(published bool) string {
	const recorded = "; if the release was not made from its .buildinfo, submit that file"
	switch {
	case published && k == CauseDate:
		return "the package seems to record when it was built; a new version must take its dates from `SOURCE_DATE_EPOCH`"
	case k == CauseDate:
		return "fix the build so that it takes dates from `SOURCE_DATE_EPOCH`, and submit a new version"
	case k == CauseFileOrder, k == CauseLineOrder:
		return "fix the build so that it sorts what it lists, in the C locale, and submit a new version"
	case published && (k == CauseTool || k == CauseCompression):
		return "the published package was built with other versions of its tools" + recorded
	case published && k == CausePath:
		return "the published package was built with other paths" + recorded
	case published && k == CauseBuildID:
		return "the published package has other debug information, usually from another build path or compiler" + recorded
	case k == CauseTool, k == CauseCompression:
		return "give the recipe a build environment, so that every build has the same tools"
	case k == CausePath, k == CauseBuildID:
		return "keep paths out of the files, for example with `-ffile-prefix-map` or `-trimpath`, and submit a new version"
	}
	return ""
}
