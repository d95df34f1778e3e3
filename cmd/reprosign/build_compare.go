package main

import (
	"os"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/rebuilder/localbuild"
)

// splitCompared splits the arguments of reprosign build into projects and further files for
// --compare, which result when the shell expands a pattern such as dist/*. Every regular
// file is a file to compare. But if all arguments are files and the first describes a
// Debian build, such as a .dsc, that file is the project.
func splitCompared(args []string) (projects, files []string) {
	for _, arg := range args {
		if info, err := os.Stat(arg); err == nil && info.Mode().IsRegular() {
			files = append(files, arg)
		} else {
			projects = append(projects, arg)
		}
	}
	if len(projects) == 0 && len(files) > 0 && localbuild.IsDebianSource(files[0]) {
		return files[:1], files[1:]
	}
	return projects, files
}

// printShipped prints the result of --compare, which compares the files that the maintainer
// ships with the built files. It returns an error if a shipped file differs or was not
// built.
func (a *app) printShipped(r *localbuild.Result) error {
	if len(r.Shipped) == 0 {
		return nil
	}
	for _, s := range r.Shipped {
		switch {
		case s.Same:
			a.PrintStep("same", s.Path)
		case s.Built == "":
			a.PrintStep("not built", s.Path+": the build made no file of this name, and no single file of its format")
		default:
			a.PrintStep("differs", s.Path+", compared with the built "+s.Built)
		}
		for _, line := range s.Lines {
			a.Printf("  %s", line)
		}
	}
	for _, file := range r.Same {
		if !slices.ContainsFunc(r.Shipped, func(s localbuild.Shipped) bool { return s.Built == file.Name }) {
			a.PrintStep("not compared", file.Name)
		}
	}
	if r.ShippedDiffer() == 0 {
		return nil
	}
	err := failure.Newf(failure.Refused, "the build does not reproduce %s of --compare", words.Count(r.ShippedDiffer(), "file"))
	for _, advice := range slices.Backward(r.ShippedAdvice()) { // the outermost advice is printed first
		err = failure.Advise(err, "%s", advice)
	}
	return failure.Advise(err, "the built files are in %s", r.Dir)
}
