package apt

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// maxInput is the size limit of what apt hands to the hook, in bytes. A package takes about 200.
const maxInput = 32 << 20

// transaction is what apt is about to do.
type transaction struct {
	settings []setting
	command  []string // the words of its command line; only apt and apt-get tell them
	installs []install
	removals []string // names of packages
}

// identity is how apt names a package. It takes that from a list, not from the file.
type identity struct{ name, version, architecture string }

// install is a file that dpkg is to unpack.
type install struct {
	identity
	path string
}

// actionLine has the name; version, architecture and Multi-Arch before and after; and the action.
// apt copies these from a list without escapes, even blanks and line feeds. So a line of any other
// form may hide a file, and must not be skipped.
var actionLine = regexp.MustCompile(`^([!-~]+)(?: [!-~]+){3} [<=>] ([!-~]+) ([!-~]+) [a-z]+ (/.+|\*\*(?:CONFIGURE|REMOVE)\*\*)\n$`)

// readTransaction reads version 3 of the protocol of DPkg::Pre-Install-Pkgs, see apt.conf(5).
func readTransaction(input io.Reader) (*transaction, error) {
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
		return nil, errors.New("it is not in version 3 of the protocol; run reprosign-verify enable again to repair the hook")
	}
	var t transaction
	for line := range strings.SplitSeq(settings, "\n") {
		name, value, _ := strings.Cut(line, "=")
		t.settings = append(t.settings, setting{unescape(name), unescape(value)})
		if name == "CommandLine::AsString" {
			t.command = strings.Fields(unescape(value))
		}
	}
	for line := range strings.Lines(actions) {
		m := actionLine.FindStringSubmatch(line)
		switch {
		case m == nil:
			return nil, fmt.Errorf("%.200q has no valid name, version, architecture and file; the repository that lists this package is damaged", line)
		case m[4] == "**REMOVE**":
			t.removals = append(t.removals, m[1])
		case m[4] != "**CONFIGURE**":
			t.installs = append(t.installs, install{identity{m[1], m[2], m[3]}, m[4]})
		}
	}
	return &t, nil
}

// removesUnasked reports whether a package goes although the command line does not say so.
func (t *transaction) removesUnasked(name string) bool {
	removing := false
	for _, word := range t.command {
		word, minus := strings.CutSuffix(word, "-")
		pattern, _, _ := strings.Cut(word, ":")
		if named, _ := path.Match(pattern, name); named && (removing || minus) {
			return false
		}
		removing = removing || slices.Contains([]string{"remove", "purge", "autoremove", "autopurge"}, word)
	}
	return slices.Contains(t.removals, name)
}

// names reports whether a file is on the command line. The hook runs in apt's working directory.
func (t *transaction) names(file string) bool {
	return slices.ContainsFunc(t.command, func(word string) bool {
		return strings.Contains(word, "/") && sameFile(word, file)
	})
}

func sameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}
