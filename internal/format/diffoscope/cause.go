// Package diffoscope names the likely cause of a difference, from the text that diffoscope prints.
//
// The result is help for people and no evidence. The text may come from anybody, so the work on it is bounded.
package diffoscope

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Kind is what differs. Kinds are stored and sent, so their values must not change.
type Kind string

// The kinds that are recognised. The empty one stands for anything else.
const (
	Tool        Kind = "a tool version"
	Path        Kind = "a path"
	Date        Kind = "a date"
	FileOrder   Kind = "the order of files"
	LineOrder   Kind = "the order of lines"
	Compression Kind = "the compression"
	BuildID     Kind = "the build id"
)

// kinds has first what most often causes the others.
var kinds = []Kind{Tool, Path, Date, FileOrder, LineOrder, Compression, BuildID}

// Cause is what a comparison shows.
type Cause struct {
	// Sentence is one line without control characters. It begins with "Only" if the text is
	// complete and shows nothing else.
	Sentence string
	// Kind is the likely cause.
	Kind Kind
}

// Options say what is known about a text.
type Options struct {
	Published bool // the first file is a rebuilt one, and the second is the published one
	Cut       bool // it is only the beginning
}

// CutNote is the last line of a text that was cut before it was stored.
const CutNote = "[The rest of the output was cut.]\n"

// CauseOf returns what diffoscope's text shows. Any input gives a sentence.
func CauseOf(text []byte, o Options) Cause {
	r := &report{incomplete: o.Cut, budget: maxExamined}
	r.read(string(text))
	var found []Kind
	var others []string
	only := !r.incomplete
	for _, f := range r.files {
		if len(f.examples) > 1 || f.unclear || f.other || f.moved {
			delete(f.examples, BuildID) // it is a digest of the rest
		}
		for kind := range f.examples {
			found = append(found, kind)
		}
		if f.other || len(f.examples) == 0 && (f.unclear || f.moved) {
			others = append(others, f.name)
		}
		only = only && !f.unclear
	}
	found = slices.DeleteFunc(slices.Clone(kinds), func(k Kind) bool { return !slices.Contains(found, k) })
	// Beside other differences, a build id is no cause.
	if len(found) == 0 || found[0] == BuildID && len(others) > 0 {
		return Cause{Sentence: attest.CleanReason(r.neutralSentence(others) + r.caveat())}
	}
	sentence := subject(found, only && len(others) == 0) + r.describeLocation(found, o)
	if len(others) > 0 {
		sentence += " There are other differences in " + listNames(others) + "."
	}
	return Cause{Sentence: attest.CleanReason(sentence + r.caveat()), Kind: found[0]}
}

func subject(found []Kind, only bool) string {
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

// describeLocation names the files with the kinds that were found, and gives an example of the first kind.
func (r *report) describeLocation(found []Kind, o Options) string {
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

// neutralSentence names the files that differ. Those that usually follow from others count if there is nothing else.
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

// listNames names the first of some files.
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

// clip shortens a name or an example in the middle: both ends tell more.
func clip(s string) string {
	const half = 28
	runes := []rune(s)
	if len(runes) <= 2*half+1 {
		return s
	}
	return string(runes[:half]) + "…" + string(runes[len(runes)-half:])
}

// Advice says what helps against a kind of difference, or is empty. published is whether one of the
// files is a distribution's. It is worded as a hint: in lower case, and without a final period.
func (k Kind) Advice(published bool) string {
	const recorded = "; if the release was not made from its .buildinfo, submit that file"
	switch {
	case published && k == Date:
		return "the package seems to record when it was built; a new version must take its dates from `SOURCE_DATE_EPOCH`"
	case k == Date:
		return "fix the build so that it takes dates from `SOURCE_DATE_EPOCH`, and submit a new version"
	case k == FileOrder, k == LineOrder:
		return "fix the build so that it sorts what it lists, in the C locale, and submit a new version"
	case published && (k == Tool || k == Compression):
		return "the published package was built with other versions of its tools" + recorded
	case published && k == Path:
		return "the published package was built with other paths" + recorded
	case published && k == BuildID:
		return "the published package has other debug information, usually from another build path or compiler" + recorded
	case k == Tool, k == Compression:
		return "give the recipe a build environment, so that every build has the same tools"
	case k == Path, k == BuildID:
		return "keep paths out of the files, for example with `-ffile-prefix-map` or `-trimpath`, and submit a new version"
	}
	return ""
}
