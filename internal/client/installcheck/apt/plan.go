package apt

import (
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// maxInput limits the size of the hook's input from apt, in bytes. A package takes about
// 200 bytes.
const maxInput = 32 << 20

// plan is the transaction that apt describes in the hook's input.
type plan struct {
	settings []setting
	command  []string // the words of its command line; only apt and apt-get pass them
	installs []install
	removals []string // names of packages
	// parseErr is the reason why installs and removals are incomplete, or nil. The settings
	// are still valid, so the hook can first check whether a repository's index is forged,
	// which is the likely cause.
	parseErr error
}

// identity is how apt names a package. apt takes these values from a repository's package
// list, not from the package's file.
type identity struct{ name, version, architecture string }

// install is a file that dpkg is to unpack.
type install struct {
	identity
	path string
}

// actionLine matches one action of the plan, such as
//
//	hello 1.0 amd64 none < 1.1 amd64 none /var/cache/apt/archives/hello_1.1_amd64.deb
//
// The name is followed by the version, architecture and Multi-Arch type before and after
// the change. The groups capture the name, the new version, the new architecture, and the
// file or action.
//
// apt copies these values from a repository's list without escaping blanks or line feeds.
// So a line of any other form may hide a file, and the hook must not skip it.
var actionLine = regexp.MustCompile(`^([!-~]+)(?: [!-~]+){3} [<=>] ([!-~]+) ([!-~]+) [a-z]+ (/.+|\*\*(?:CONFIGURE|REMOVE)\*\*)\n$`)

// readPlan reads version 3 of the protocol of DPkg::Pre-Install-Pkgs, see apt.conf(5).
func readPlan(input io.Reader) (*plan, error) {
	data, err := io.ReadAll(io.LimitReader(input, maxInput+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxInput {
		return nil, fmt.Errorf("it has more than %d bytes", maxInput)
	}
	text, versioned := strings.CutPrefix(string(data), "VERSION 3\n")
	settings, actions, complete := strings.Cut(text, "\n\n")
	if !versioned || !complete {
		return nil, errors.New("it is not in version 3 of the protocol; run reprosign-verify status, which says how to repair the hook")
	}
	p := plan{settings: readSettings(settings)}
	for _, s := range p.settings {
		if s.name == "CommandLine::AsString" {
			p.command = strings.Fields(s.value)
		}
	}
	for line := range strings.Lines(actions) {
		m := actionLine.FindStringSubmatch(line)
		switch {
		case strings.HasSuffix(line, " **ERROR**\n"):
			p.parseErr = fmt.Errorf("apt has no file for %.200q; if you have passed --no-download, leave it out", line)
			return &p, nil
		case m == nil:
			p.parseErr = fmt.Errorf("%.200q has no valid name, version, architecture and file; the repository that lists this package is damaged", line)
			return &p, nil
		case m[4] == "**REMOVE**":
			p.removals = append(p.removals, m[1])
		case m[4] != "**CONFIGURE**":
			p.installs = append(p.installs, install{identity{m[1], m[2], m[3]}, m[4]})
		}
	}
	return &p, nil
}

// readSettings reads lines of the form name=value, in which apt has escaped both parts.
func readSettings(text string) (settings []setting) {
	for line := range strings.SplitSeq(text, "\n") {
		name, value, _ := strings.Cut(line, "=")
		settings = append(settings, setting{unescape(name), unescape(value)})
	}
	return settings
}

// IsRemoval implements [installcheck.Plan]. It reports whether the user only wants to
// remove packages, which stays possible when the check cannot run. An upgrade does not
// count even if it only removes packages, because the repositories' indexes caused these
// removals. Nor does a plan that removes reprosign-verify unasked.
func (p *plan) IsRemoval() bool {
	if len(p.installs) > 0 || p.parseErr != nil {
		return false
	}
	isUpgrade := func(word string) bool {
		return slices.Contains([]string{"upgrade", "dist-upgrade", "full-upgrade"}, word)
	}
	return !slices.ContainsFunc(p.command, isUpgrade) && !p.removesUnasked(installcheck.OwnPackage)
}

// removesUnasked reports whether apt would remove the package name although the command
// line does not ask for that. The command line asks for it with a matching name or glob,
// which either follows a command such as remove or has apt's suffix for removal, as in
// "install hello-".
func (p *plan) removesUnasked(name string) bool {
	afterRemoveCommand := false
	for _, word := range p.command {
		word, hasMinusSuffix := strings.CutSuffix(word, "-")
		pattern := word
		if end := strings.IndexAny(word, ":=/"); end >= 0 { // an architecture, a version or a suite follows
			pattern = word[:end]
		}
		if named, _ := path.Match(pattern, name); named && (afterRemoveCommand || hasMinusSuffix) {
			return false
		}
		afterRemoveCommand = afterRemoveCommand || slices.Contains([]string{"remove", "purge", "autoremove", "autopurge"}, word)
	}
	// The command line does not ask for the removal.
	return slices.Contains(p.removals, name)
}
