package localbuild

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold"
)

// maxMissing is the maximum number of missing programs that are reported.
const maxMissing = 20

// programName admits only characters that are safe to print, because a source can write anything to the log.
const programName = `([\w./+-]+)`

// notFoundPatterns match the log lines in which a shell or tool reports that it did not
// find a program. The first group captures the program.
var notFoundPatterns = []*regexp.Regexp{
	// dash, bash and BusyBox
	regexp.MustCompile(`(?:sh|: (?:line )?\d+): (?:exec: |eval: )?` + programName + `: (?:command |cannot execute: required file )?not found$`),
	regexp.MustCompile(`: ` + programName + `: bad interpreter: No such file`),
	// bash prints the same message for a failed redirection, so only paths in a bin or sbin
	// directory count as programs.
	regexp.MustCompile(`: line \d+: ([\w./+-]*/s?bin/[\w.+-]+): No such file`),
	regexp.MustCompile(`\b(?:g?make(?:\[\d+\])?|env|nice|xargs): ['‘]?` + programName + `['’]?: (?:No such file|Command not found)`),
	// Perl, BusyBox's tools, and coreutils such as timeout
	regexp.MustCompile(`(?:Can't exec|can't execute|failed to run command) ["'‘]` + programName + `["'’]: No such file`),
}

var (
	// configureProbe matches the output of configure, which probes for optional programs.
	configureProbe = regexp.MustCompile(`^checking |(?:^|/)configure(?:\.lineno)?: `)
	// makeStopped matches the line with which make gives up after a command that was not found.
	makeStopped = regexp.MustCompile(`^g?make(?:\[\d+\])?: \*\*\* .* Error 127$`)
)

// missingProgramIn returns the program that the log line reports as not found, or "".
func missingProgramIn(line string) string {
	// Logs can be long, and these searches are much faster than the expressions.
	if !strings.Contains(line, "not found") && !strings.Contains(line, "No such file") {
		return ""
	}
	if configureProbe.MatchString(line) {
		return ""
	}
	for _, pattern := range notFoundPatterns {
		if m := pattern.FindStringSubmatch(line); m != nil {
			return m[1]
		}
	}
	return ""
}

// missingPrograms returns up to maxMissing distinct programs that log reports as not found,
// in the order of the log. It leaves out a program with a relative path if make stopped
// because of it.
func missingPrograms(log io.Reader) ([]string, error) {
	var programs []string
	addedRelativePath := false // whether the previous line added a program with a relative path
	lines := &lineWriter{line: func(line string) {
		// A relative path is one of the project's own programs. If make dist stops for lack
		// of it, the build command that reprosign build --init generates builds the program
		// and tries again, so nothing is missing.
		if addedRelativePath && makeStopped.MatchString(line) {
			programs = programs[:len(programs)-1]
		}
		addedRelativePath = false
		program := missingProgramIn(line)
		if program != "" && len(programs) < maxMissing && !slices.Contains(programs, program) {
			programs = append(programs, program)
			addedRelativePath = strings.IndexByte(program, '/') > 0
		}
	}}
	_, err := io.Copy(lines, log)
	lines.flush()
	return programs, err
}

// inspectLog returns a finding for each program that [missingPrograms] finds in the build
// log at path. A shell continues after a program was not found, so both builds can succeed
// and agree on an incomplete file.
func (j *job) inspectLog(path string) ([]scaffold.Finding, error) {
	log, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	programs, err := missingPrograms(log)
	if err != nil {
		return nil, err
	}
	var found []scaffold.Finding
	for _, program := range programs {
		found = append(found, scaffold.Finding{
			Text:   fmt.Sprintf("the build did not find the program %.100q and went on without it, so the files may be incomplete", program),
			Advice: j.adviceOnMissingProgram() + "; build --verbose shows where it is called",
		})
	}
	return found, nil
}

func (j *job) adviceOnMissingProgram() string {
	// list names the place where the source declares its build dependencies. j.plan is nil
	// for a Debian source package.
	list := "packages in " + project.FileName
	if j.plan == nil {
		list = "Build-Depends in debian/control"
	}
	switch {
	case j.plan != nil && j.plan.Image != "":
		return "name an image that has the program in " + project.FileName
	case j.Environment.None:
		return "install the program on this machine, and add its Debian package to " + list
	}
	return "add the program's Debian package to " + list
}
