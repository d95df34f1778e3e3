package backend

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/project"
)

const aProgram = "the program"

// How programs say what is not installed. Only names and versions are taken: people read them, and a source could print anything.
var absences = []struct {
	what    string
	pattern *regexp.Regexp
}{
	{"the Python package", regexp.MustCompile(`(?m)ERROR.* (?:Missing|Unmet) dependencies.*:\n\t([\w.*~!<=>,\[\] -]{1,80})`)},
	{"the Python module", regexp.MustCompile(`(?m)(?:No module named '?|Backend '|Cannot import ')([\w.:]{1,80})(?:'| is not available|$)`)},
	{aProgram, regexp.MustCompile(`(?m)[ /]([\w.+-]{1,80}): (?:command )?not found$`)},
	{aProgram, regexp.MustCompile(`(?m)^g?make(?:\[\d+\])?: ([\w.+-]{1,80}): No such file or directory\n.*Error 127$`)},
	{aProgram, regexp.MustCompile(`(?m)^(?:error: command|(?:/usr/bin/)?env:) ['‘](?:[\w/]*/)?([\w.+-]{1,80})['’](?: failed)?: No such file or directory$`)},
}

// lacking returns the failure of a build whose log says that it lacks the network or something that is not installed, else
// nil. notRun says that its status confirms that a program is missing.
func lacking(site *Site, p *project.Project, said []byte, notRun bool) error {
	if lacksNetwork.Match(said) {
		return failure(attest.BuildFailed, "the build failed after it had tried to use the network, which builds do not have; "+
			"add what it downloads to the repository, or to inputs or packages in %s", project.FileName)
	}
	// Builds look for optional programs too, so only the last lines count.
	const lastBytes = 2 << 10
	said = said[max(0, len(said)-lastBytes):]
	for _, a := range absences {
		all := a.pattern.FindAllSubmatch(said, -1)
		// On a host the build would be retried, so there the log alone is not enough.
		if all == nil || site.Root == "" && a.what == aProgram && !notRun {
			continue
		}
		name := a.what + " " + strings.TrimSpace(string(all[len(all)-1][1]))
		switch {
		case site.Root == "":
			return Fault(attest.CauseDependencies, "install "+name, fmt.Errorf("the build requires %s, which is not installed on this machine", name))
		case p.Image != "":
			return failure(attest.BuildFailed, "the build requires %s, which the image lacks; name another image in %s", name, project.FileName)
		}
		return failure(attest.BuildFailed, "the build requires %s, which the build environment lacks; add its Debian package to packages in %s", name, project.FileName)
	}
	return nil
}
