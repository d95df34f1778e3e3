package project

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

const (
	// PythonLock is the lock file that pins a Python project's build tools. A project needs
	// it if Debian's versions of these tools do not suit. The command from
	// [Project.LockCommand] writes it.
	PythonLock = "pylock.build.toml"
	// maxRemedy is the maximum length in bytes of the advice that a rebuilder's statement
	// carries to the publisher.
	maxRemedy = 256
)

// NewerTools returns advice on how to get newer build tools.
func (p *Project) NewerTools() string {
	if p.Image != "" {
		return "name another image in " + FileName
	}
	return "use a newer Debian (build or policy edit --debian trixie)"
}

// lockable matches a requirement that is neither an option, a path nor a URL, and is safe to print.
var lockable = regexp.MustCompile(`\A[A-Za-z0-9][\w .*+!~<=>,;()\[\]"'-]*\z`)

// LockCommand returns the shell command that locks the project's build requirements and
// those in extra, skipping any that lockable does not match. It returns "" if none is left.
func (p *Project) LockCommand(extra ...string) string {
	var all []string
	for _, r := range slices.Concat(p.pythonRequires, extra) {
		r = strings.ReplaceAll(strings.Join(strings.Fields(r), " "), "'", `"`)
		if lockable.MatchString(r) && !slices.Contains(all, r) {
			all = append(all, r)
		}
	}
	if all == nil {
		return ""
	}
	// The lock is for every machine, and for the Python of Debian 12 and all later ones.
	return `printf '%s\n' ` + words.Shell(all...) + " | uv pip compile - --universal --python-version 3.11 -o " + PythonLock
}

// AdviseLock appends advice, such as "use a newer Debian", to err, an error about Python's
// build tools, after a semicolon. If [Project.LockCommand] returns a command for extra,
// locking the tools is offered as an alternative.
func (p *Project) AdviseLock(err error, advice string, extra ...string) error {
	command := p.LockCommand(extra...)
	if command == "" {
		return fmt.Errorf("%w; %s", err, advice)
	}
	advice += ", or put locks: [" + PythonLock + "] in " + FileName + " and run"
	if whole := advice + ": " + command; len(whole) <= maxRemedy {
		return fmt.Errorf("%w; %s", err, whole)
	}
	// The command is too long for a rebuilder's statement, so attach it as separate advice,
	// which the command line prints.
	return failure.Advise(fmt.Errorf("%w; %s the command that reprosign build prints", err, advice), "to write the lock, run: %s", command)
}

// AdviseOnPackages adds advice to err, the reason why the plan's packages cannot be
// installed.
func (p *Plan) AdviseOnPackages(err error) error {
	isPythonToolInError := func(r requirement) bool { return r.spec != "" && strings.Contains(err.Error(), r.name) }
	if slices.ContainsFunc(p.project.requirements, isPythonToolInError) {
		return p.project.AdviseLock(err, p.project.NewerTools())
	}
	return failure.Advise(err, "name packages of these archives, or an image, in %s, or %s", FileName, p.project.NewerTools())
}
