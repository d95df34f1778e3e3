package verify

import (
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/outsidetag"
)

// Comparison states whether two builds agree on a file. Its values are part of the JSON
// output.
type Comparison string

// The comparisons; see [evidence.Report.Reproduced].
const (
	// Reproduced means that two operators, or one operator and the publisher, built the
	// same file.
	Reproduced Comparison = "reproduced"
	// BuiltOnce means that one operator built the file, and nothing was compared with it.
	BuiltOnce Comparison = "built-once"
)

// addComparison records whether two builds agree on the verified file. It adds no caveat if
// they do not, because the report already has that caveat.
func (r *Result) addComparison(report *evidence.Report) {
	if !report.Reproduced(r.Artifact.Name) {
		r.Comparison = BuiltOnce
		return
	}
	r.Comparison = Reproduced
	if len(report.Operators) == 1 {
		r.stepf("reproduced", "operator %s and the publisher built the same file", report.Operators[0])
		return
	}
	r.stepf("reproduced", "operators %s built the same file", words.And(report.Operators))
}

// stepsAndCaveats returns the steps and caveats of report. For a build from Git, it adds
// the dependencies and files that the build used besides its tag.
func stepsAndCaveats(report *evidence.Report) (steps []Step, caveats []string) {
	steps = StepsOf(report.Steps)
	caveats = report.Caveats()
	outside := outsidetag.Of(report.Request.Recipe)
	if outside == nil {
		return steps, caveats
	}
	steps = append(steps, Step{"dependencies", "the build used " + outside.Dependencies})
	if outside.Files != "" {
		caveats = append(caveats, "the build also used "+outside.Files)
	}
	return steps, caveats
}
