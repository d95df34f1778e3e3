package localbuild

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/internal/source/project"
)

// ShippedAdvice returns, without repetitions, the advice for all shipped files: the
// maintainer's own release files that [Options.Compare] names for comparison with the built
// files.
func (r *Result) ShippedAdvice() (all []string) {
	for _, s := range r.Shipped {
		for _, advice := range s.Advice {
			if !slices.Contains(all, advice) {
				all = append(all, advice)
			}
		}
	}
	return all
}

// buildStepsLocation returns where the maintainer defines the build steps, for use in
// advice.
func (j *job) buildStepsLocation() string {
	// A Debian source package has no plan.
	if j.plan == nil {
		return "debian/rules"
	}
	return "command in " + project.FileName
}

func (j *job) adviceOnNoCounterpart(name string) string {
	return fmt.Sprintf("if %s stands for one of the built files, give it that file's name; otherwise add the steps that make it to %s", name, j.buildStepsLocation())
}

func adviceOnName(name, built string) string {
	return fmt.Sprintf("a claimed file must have the built file's name; rename yours to %s, or change the build so that it makes %s", built, name)
}

func adviceOnChanges(path, built string) string {
	return "read every change before you ship the file; this shows them all: " + words.Shell("diffoscope", built, path)
}

// adviceOn returns advice for each kind of difference in d, which compares the shipped file
// at path with the file at built. Added members are only in the shipped file, and missing
// members only in the built file. All kinds are reported, because one harmless difference
// does not prove that the others are harmless.
func (j *job) adviceOn(d *builddiff.Difference, path, built string) (advice []string) {
	if d.SameMembers() {
		return []string{"only the packing differs; ship the built file, or pack yours as the build does (docs/guides/release-from-git.md#make-your-own-tarball-match)"}
	}
	// An added member that equals a file of the Git commit has a known origin. Any other
	// added member is suspect.
	committed := d.CountCommitted()
	if len(d.Added) > committed {
		advice = append(advice, "find out what made each added member; if a step of your release did, add that step to "+j.buildStepsLocation()+
			"; if none did, do not ship the file, because the machine that made it may be compromised")
	}
	if committed > 0 {
		advice = append(advice, "the build leaves out committed files that you ship; if you ship them on purpose, have "+j.buildStepsLocation()+
			" pack them too; if not, find out what added them")
	}
	if d.LacksOnlyBuildFile() {
		advice = append(advice, "your next release will have "+project.FileName+" too, if you pack it from Git")
	} else if len(d.Missing) > 0 {
		advice = append(advice, "if you leave the missing members out on purpose, have "+j.buildStepsLocation()+" leave them out too")
	}
	if d.Top != "" {
		advice = append(advice, "give the top directory the same name in both files; if its version differs, compare in a checkout of your file's tag")
	}
	for _, tool := range d.Tools {
		advice = append(advice, j.adviceOnTool(tool))
	}
	if len(d.Changed) > 0 || d.NoArchives {
		advice = append(advice, adviceOnChanges(path, built))
	}
	return advice
}

// adviceOnTool returns advice for a tool, such as a compiler, whose version differs between
// the two files. tool.Version made the shipped file, and tool.ReferenceVersion made the
// built file.
func (j *job) adviceOnTool(tool builddiff.Tool) string {
	if tool.Name == builddiff.Go && j.plan != nil && j.plan.Recipe.Parameters[project.ParamGo] != "" {
		return fmt.Sprintf("to build with %s too, set go.toolchain in %s, and compare again: go: {toolchain: %[1]s}", tool.Version, project.FileName)
	}
	choice := "--debian RELEASE"
	if j.plan != nil {
		choice += ", or an image in " + project.FileName
	}
	return fmt.Sprintf("make your file with %s %s, or give this build %s with %s; then compare again", tool.Name, tool.ReferenceVersion, tool.Version, choice)
}
