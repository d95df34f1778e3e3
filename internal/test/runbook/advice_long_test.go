//go:build long

package runbook_test

import (
	"regexp"
	"strings"
	"testing"
)

// runAdvised runs the command that message advises, exactly as printed. See
// [result.command] for the arguments.
func (m *machine) runAdvised(t *testing.T, message result, firstWords string, fill ...string) result {
	t.Helper()
	return m.try(t, message.command(t, firstWords, fill...))
}

// placeholder matches what a reader would have to replace, such as KEY or an ellipsis.
var placeholder = regexp.MustCompile(`\b[A-Z]{2,}\b|…`)

// command returns the first command in the output that begins with firstWords, such as
// "reprosign retry". The flag --config may follow the program's name. The command is either
// enclosed in backquotes or is the rest of a line.
//
// Some values are known only to the user, such as the path of an admin's key. For these,
// fill has pairs of a placeholder and its value. The test fails if any other placeholder
// remains.
func (r result) command(t *testing.T, firstWords string, fill ...string) string {
	t.Helper()
	program, arguments, _ := strings.Cut(firstWords, " ")
	start := regexp.QuoteMeta(program) + `(?: --config (?:'[^']*'|\S+))? ` + regexp.QuoteMeta(arguments)
	quoted := "`(" + start + "[^`]*)`"
	restOfLine := ` (` + start + `.*)$`
	match := regexp.MustCompile(`(?m)` + quoted + `|` + restOfLine).FindStringSubmatch(r.output)
	if match == nil {
		t.Fatalf("the message has no command that begins with %q:\n%v", firstWords, r)
	}
	command := strings.NewReplacer(fill...).Replace(match[1] + match[2])
	if word := placeholder.FindString(command); word != "" {
		t.Fatalf("%q cannot be pasted, because it has the placeholder %s:\n%v", command, word, r)
	}
	return command
}
