package backend

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/project"
)

// missingKind classifies what a failed build is missing, which determines the advice.
//
// When a build from a Git tag fails, the rebuilder searches the end of its log for signs of
// a missing dependency. If the recipe pins a build environment (a list of packages, or an
// image), the project must add the dependency. Otherwise the build uses the host's tools,
// and the rebuilder's operator must install it.
type missingKind int

const (
	lacksProgram missingKind = iota
	lacksPackage
	lacksVersion
	lacksPythonModule
	lacksPythonPackage
)

// missingPattern recognizes a message in a build log that something is not installed, or
// too old.
type missingPattern struct {
	kind     missingKind
	template string // describes what is missing, with the pattern's groups as $1 and $2
	pattern  func() *regexp.Regexp
}

// logPattern returns a function that compiles pattern, a regular expression for lines of a
// build log. NAME, NUMBER and REQUIREMENT in pattern become groups that match only short
// names, versions and Python requirements, because the captured text is shown to people and
// a source could print anything.
//
// The pattern is compiled on first use, because compiling all of them would add 10 ms to
// the start of every command.
func logPattern(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp {
		groups := strings.NewReplacer("NAME", `([\w.+-]{1,80})`, "NUMBER", `(\d{1,8}(?:\.\d{1,8}){0,3})`, "REQUIREMENT", `([\w.*~!<=>,\[\] -]{1,80})`)
		return regexp.MustCompile("(?m)" + groups.Replace(pattern))
	})
}

// missingPatterns is tried in order, and the first applicable match wins. So messages about
// fatal errors come before messages that may be about something optional.
var missingPatterns = []missingPattern{
	{lacksPythonPackage, "the Python package $1", logPattern(`ERROR.* (?:Missing|Unmet) dependencies.*:\n\tREQUIREMENT`)},
	{lacksPythonPackage, "a Python back-end that does not leave out $1", logPattern(`^ERROR The back-end leaves out (project\.[a-z-]{1,30}|py\.typed and \*\.pyi)$`)},

	{lacksVersion, "meson $1", logPattern(`ERROR: Meson version is \S+ but project requires >=? ?NUMBER`)},
	{lacksVersion, "$1 $2", logPattern(`\b(CMake|Autoconf|Libtool) (?:version )?NUMBER or higher is required`)},
	{lacksVersion, "Automake $1", logPattern(`require Automake NUMBER, but have`)},
	{lacksVersion, "gettext $1", logPattern(`infrastructure from gettext-NUMBER but this version`)},
	{lacksVersion, "rustc $1", logPattern(`requires rustc NUMBER`)},
	{lacksVersion, "a cargo for the edition $1$2", logPattern(`feature .editionNUMBER. is required|Cargo is older than the .NUMBER. edition`)},
	{lacksVersion, "a cargo for lock files of version $1", logPattern(`lock file version \W?NUMBER\W? (?:requires|was found)`)},
	{lacksVersion, "a newer node or npm", logPattern(`^npm (?:ERR!|error) code EBAD(?:ENGINE|DEVENGINES)|node: bad option: |requires Node\.js v|ERR_UNKNOWN_BUILTIN_MODULE|` +
		`module 'node:[\w/]+' does not provide an export`)},
	{lacksVersion, "$1 $2", logPattern(`ERROR: .*Invalid version.*need 'NAME' \['>=? ?NUMBER`)},
	{lacksVersion, "$1 $2", logPattern(`(?:Requested|Package dependency requirement) 'NAME >=? NUMBER' (?:but version|could not be)`)},

	{lacksPackage, "the program $1", logPattern(`(?:ERROR: Program '|^Can't exec ")NAME(?:' not found|": No such file)`)},
	{lacksPackage, "the library $1", logPattern(`ERROR: (?:Dependency|C\S* shared or static library) ["']NAME["'] not found`)},
	{lacksPackage, "the library $1", logPattern(`(?:were not met:\s+No package|were not met:\s+Package) 'NAME'`)},
	{lacksPackage, "the package $1", logPattern(`^CMake Error.*\n +(?:Could NOT find |By not providing "Find)(\w{1,80})`)},
	{lacksPackage, "the library $1", logPattern(`required packages were not found:\s+- NAME`)},
	{lacksPackage, "the library $1", logPattern(`\bld: cannot find -lNAME`)},
	{lacksPackage, "$1", logPattern(`^configure: error: NAME (?:library |headers? |development \w+ )?(?:(?:was |is )?not found|(?:is )?(?:required|missing))`)},
	{lacksPackage, "$1", logPattern(`^configure: error: (?i:cannot|could not|unable to) find (?:the )?(lib[\w.+-]{1,80})`)},
	{lacksPackage, "DocBook (docbook-xml and docbook-xsl)", logPattern(`^a2x: ERROR: "(?:xmllint|xsltproc)"`)},
	{lacksPackage, "the macro $1", logPattern(`error: possibly undefined macro: NAME`)},
	{lacksPackage, "the header $1", logPattern(`fatal error: ([\w./+-]{1,80}\.h): No such file`)},

	{lacksPythonModule, "the Python module $1", logPattern(`(?:No module named '?|Backend '|Cannot import ')([\w.:]{1,80})(?:'| is not available|$)`)},
	{lacksProgram, "the program $1", logPattern(`[ /]NAME: (?:command )?not found$`)},
	{lacksProgram, "the program $1", logPattern(`^g?make(?:\[\d+\])?: NAME: No such file or directory\n.*Error 127$`)},
	{lacksProgram, "the program $1", logPattern(`^(?:error: command|(?:/usr/bin/)?env:) ['‘](?:[\w/]*/)?NAME['’](?: failed)?: No such file or directory$`)},
}

// Messages of pip and of reprosign's built-in rule for Python projects. Here, "back-end"
// means a Python build back-end such as setuptools.
var (
	pipFindsNothing = logPattern(`No matching distribution found for REQUIREMENT`)
	backendAsked    = logPattern(`^The back-end asked for REQUIREMENT`)
	backendFailed   = logPattern(`^ERROR Backend subprocess failed`)
	unlockedFailed  = logPattern(`^ERROR Backend subprocess failed with tools that are not locked$`)
	wheelsUnfit     = logPattern(`^ERROR The locked wheels do not give REQUIREMENT`)
	wheelEmpty      = logPattern(`^ERROR The wheel is empty$`)
)

// diagnoseMissing returns a failure if it concludes from tail, the end of the build log,
// that the build needed the network or something that is not installed, or had a problem
// with Python wheels. Otherwise it returns nil. programMissing is true if the exit status
// of the shell or of a make command confirms that a program is missing.
func diagnoseMissing(site *Site, p *project.Project, tail []byte, programMissing bool) error {
	if err := diagnoseWheel(p, tail); err != nil {
		return &Failure{Outcome: attest.BuildFailed, Err: err}
	}
	if err := networkFailure(tail); err != nil {
		return err
	}
	// Builds look for optional programs too, so only the last lines count.
	const lastBytes = 2 << 10
	tail = tail[max(0, len(tail)-lastBytes):]
	for _, missing := range missingPatterns {
		all := missing.pattern().FindAllSubmatchIndex(tail, -1)
		// Without a build environment (site.Root is empty), a missing dependency is a fault
		// of the machine and the build is retried. The log alone is too weak a sign for
		// that. So ignore matches for packages there, and matches for programs unless
		// programMissing confirms them.
		if all == nil || site.Root == "" && (missing.kind == lacksPackage || missing.kind == lacksProgram && !programMissing) {
			continue
		}
		// Fill in the template from the last match.
		name := strings.TrimSpace(string(missing.pattern().Expand(nil, []byte(missing.template), tail, all[len(all)-1])))
		// In a build environment the project must add the dependency. Otherwise the
		// operator must install it.
		if site.Root != "" {
			return &Failure{Outcome: attest.BuildFailed, Err: missing.inEnvironment(p, name, tail)}
		}
		err := fmt.Errorf("the build requires %s, which is not installed on this machine", name)
		if missing.kind == lacksPythonPackage {
			err = p.AdviseLock(err, "install it", requirementsIn(tail, backendAsked())...)
		}
		return Fault(attest.CauseDependencies, "install "+name, err)
	}
	return nil
}

const triedNetwork = "the build failed after it had tried to use the network, which builds do not have"

// diagnoseWheel returns an error if tail shows that a Python build found no suitable wheel
// or made an empty one, and nil otherwise.
func diagnoseWheel(p *project.Project, tail []byte) error {
	if wheelEmpty().Match(tail) {
		return errors.New("the wheel is empty; name the project's modules in its settings, and include them in the sdist, from which the wheel is built")
	}
	if unfit := requirementsIn(tail, wheelsUnfit()); unfit != nil {
		err := fmt.Errorf("the locked files have no wheels of %s for the build's Python and machine", unfit[0])
		return p.AdviseLock(err, p.NewerTools(), requirementsIn(tail, backendAsked())...)
	}
	if missing := requirementsIn(tail, pipFindsNothing()); missing != nil {
		return p.AdviseLock(fmt.Errorf("%s, for the Python package %s", triedNetwork, missing[0]), "add it to one of your lock files", missing...)
	}
	return nil
}

// requirementsIn returns the Python requirements in the lines that a pattern matches.
func requirementsIn(tail []byte, pattern *regexp.Regexp) []string {
	var all []string
	for _, m := range pattern.FindAllSubmatch(tail, project.MaxEntries) {
		all = append(all, strings.TrimSpace(string(m[1])))
	}
	return all
}

// inEnvironment returns the error for a build whose build environment or image lacks
// name. The error includes advice for the project.
func (m missingPattern) inEnvironment(p *project.Project, name string, tail []byte) error {
	place := "the build environment"
	step := p.NewerTools()
	switch {
	case p.Image != "":
		place = "the image"
	case m.kind != lacksVersion && m.kind != lacksPythonPackage:
		step = "add its Debian package to packages in " + project.FileName + ", or " + step
	}
	err := fmt.Errorf("the build requires %s, which %s lacks", name, place)
	switch {
	case m.kind == lacksPythonPackage:
		return p.AdviseLock(err, step, requirementsIn(tail, backendAsked())...)
	case m.kind == lacksPythonModule && backendFailed().Match(tail):
		return fmt.Errorf("%w; add its project to build-system.requires in pyproject.toml, or, if the module is your own, include it in the sdist", err)
	}
	return fmt.Errorf("%w; %s", err, step)
}

// otherEngine matches npm's warning that a package requires another version of Node.js.
// Such a tool may then fail in arbitrary ways.
var otherEngine = logPattern(`^npm (?i:warn) EBADENGINE`)

// staleCargoLock matches cargo's error for a lock file that does not fit the manifest, as after a change of version.
var staleCargoLock = logPattern(`^error: .*lock file .* --locked was passed`)

// adviseOnLog appends advice to err, the error of a build whose log names nothing that is
// missing.
func adviseOnLog(err error, p *project.Project, tail []byte) error {
	// An old Python build back-end reports a newer setting as invalid, without mentioning
	// its own version.
	if unlockedFailed().Match(tail) {
		return p.AdviseLock(fmt.Errorf("%w, perhaps because Python's build tools are too old", err), p.NewerTools(), requirementsIn(tail, backendAsked())...)
	}
	if otherEngine().Match(tail) {
		return fmt.Errorf("%w, perhaps because Node.js is too old; %s", err, p.NewerTools())
	}
	if staleCargoLock().Match(tail) {
		return fmt.Errorf("%w, because Cargo.lock does not fit Cargo.toml; run cargo update --workspace, and commit Cargo.lock", err)
	}
	return fmt.Errorf("%w; see the build log", err)
}
