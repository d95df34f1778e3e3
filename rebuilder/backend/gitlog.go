package backend

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

var (
	// complaint matches how compilers, interpreters and test runners report a fault.
	complaint = regexp.MustCompile(`(?i)(error|fatal|failed)\b|^\S+:\d+:\d+: `)
	// summary matches lines that only say that something before them has failed.
	summary = regexp.MustCompile(`^g?make(\[\d+\])?: (\*\*\* .*Error \d+|Leaving )|^ERROR Backend subprocess|^collect2: |^\d+ errors? generated|^compilation terminated|: (warning|note): `)
)

// quoteLog returns the failure of a command with the line of its log that most likely says why, or
// nil if [judge] knows better. The whole log reaches the coordinators only later, so this line is
// all that a publisher who waits for the release sees.
func quoteLog(result sandbox.Result, said []byte) error {
	lines := slices.DeleteFunc(strings.Split(string(said), "\n"), func(line string) bool {
		return strings.TrimSpace(line) == "" || summary.MatchString(line)
	})
	if len(lines) == 0 || lacksNetwork.Match(said) {
		return nil
	}
	const lastLines = 12 // before these, builds report errors that they then ignore
	lines = lines[max(0, len(lines)-lastLines):]
	slices.Reverse(lines)
	line := lines[max(0, slices.IndexFunc(lines, complaint.MatchString))]
	// A semicolon would end the reason, and let the source write the advice to operators.
	line = strings.ReplaceAll(strings.TrimSpace(line), ";", ",")
	return failure(attest.BuildFailed, "exit status %d after %.100q; see the build log", result.ExitCode, line)
}
