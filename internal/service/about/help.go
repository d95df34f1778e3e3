package about

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/reprosign/reprosign/internal/base/words"
)

// The widths of help, in columns.
const (
	defaultWidth  = 80 // without a terminal
	smallestWidth = 40
	largestWidth  = 120 // longer lines are hard to read
)

// printHelp prints the output of --help.
func printHelp(cmd *cobra.Command, _ []string) {
	out := cmd.OutOrStdout()
	fmt.Fprint(out, Help(cmd, widthOf(out)))
}

// widthOf returns the number of columns to which help that is written to out is wrapped.
func widthOf(out io.Writer) int {
	file, ok := out.(*os.File)
	if !ok {
		return defaultWidth
	}
	width, _, err := term.GetSize(int(file.Fd()))
	if err != nil || width == 0 {
		return defaultWidth
	}
	return min(max(width, smallestWidth), largestWidth)
}

// Help returns the help of a command: its purpose, usage, examples and commands, then its
// description, and then its flags. Lines are wrapped at width columns, but a long word or a
// wide table column can exceed it.
func Help(cmd *cobra.Command, width int) string {
	var usage, flags string
	if cmd.Runnable() || cmd.HasSubCommands() {
		usage = groupedUsage(cmd)
	}
	if at := strings.Index(usage, "\n\nFlags:\n"); at >= 0 {
		usage, flags = usage[:at], usage[at:]
	}
	var parts []string
	for _, part := range []string{
		wrapDescription(cmd.Short, width), wrapUsage(usage, width), wrapDescription(description(cmd), width), wrapUsage(flags, width),
	} {
		if part != "" {
			parts = append(parts, strings.Trim(part, "\n"))
		}
	}
	return strings.Join(parts, "\n\n") + "\n"
}

// description returns cmd.Long, without its first paragraph if that merely repeats
// cmd.Short.
func description(cmd *cobra.Command) string {
	first, rest, _ := strings.Cut(cmd.Long, "\n\n")
	if strings.TrimSuffix(first, ".") == cmd.Short {
		return rest
	}
	return cmd.Long
}

// wrapUsage wraps cobra's text, in which each heading is followed by indented lines.
func wrapUsage(text string, width int) string {
	var lines []string
	var heading string
	for line := range strings.SplitSeq(text, "\n") {
		indent := indentOf(line)
		switch {
		case line == "":
			lines = append(lines, "")
		case indent == "":
			heading = line
			lines = append(lines, fill("", "", strings.Fields(line), "", width))
		case heading == "Examples:":
			lines = append(lines, wrapCommand(line, width))
		case heading == "Usage:":
			lines = append(lines, fill(indent, indent+"    ", strings.Fields(line), "", width))
		default:
			lines = append(lines, wrapTable(line, width))
		}
	}
	return strings.Join(lines, "\n")
}

// block matches consecutive lines that are all indented, or all not indented.
var block = regexp.MustCompile(`(?m)^ .*(\n .*)*|^[^ \n].*(\n[^ \n].*)*`)

// wrapDescription wraps paragraphs. Indented lines are a table if they have columns, and otherwise commands.
func wrapDescription(text string, width int) string {
	return block.ReplaceAllStringFunc(text, func(lines string) string {
		if indentOf(lines) == "" {
			return fill("", "", strings.Fields(lines), "", width)
		}
		if firstColumn.MatchString(lines) {
			return wrapTable(lines, width)
		}
		var commands []string
		for line := range strings.SplitSeq(lines, "\n") {
			commands = append(commands, wrapCommand(line, width))
		}
		return strings.Join(commands, "\n")
	})
}

// firstColumn matches a row of a table up to its second column.
var firstColumn = regexp.MustCompile(`^ +\S.*?  +`)

// wrapTable wraps the rows of table, and aligns the continuation lines with the second
// column.
func wrapTable(table string, width int) string {
	var rows []string
	hang := indentOf(table) + "  "
	for row := range strings.SplitSeq(table, "\n") {
		lead := firstColumn.FindString(row)
		if lead == "" {
			lead = indentOf(row)
		} else {
			hang = strings.Repeat(" ", min(utf8.RuneCountInString(lead), width*2/3))
		}
		rows = append(rows, fill(lead, hang, strings.Fields(row[len(lead):]), "", width))
	}
	return strings.Join(rows, "\n")
}

// shellWord matches a part of a shell command that must stay on one line:
//
//   - a comment
//   - a word, which may contain quoted spaces
//   - a long flag with its value, such as --suite stable
//
// A backslash that continues the line is matched together with the last word.
var shellWord = regexp.MustCompile(`#.*|(--[a-z-]+ ([^-\s'"#|]|"[^"]*"|'[^']*'))?("[^"]*"|'[^']*'|\S)*( \\$)?`)

// wrapCommand wraps a line for the shell, so that it can still be pasted.
func wrapCommand(line string, width int) string {
	if utf8.RuneCountInString(line) <= width {
		return line
	}
	indent := indentOf(line)
	if comment, ok := strings.CutPrefix(line, indent+"# "); ok {
		return fill(indent+"# ", indent+"# ", strings.Fields(comment), "", width)
	}
	var parts []string
	for _, word := range shellWord.FindAllString(line, -1) {
		if word != "" {
			parts = append(parts, word)
		}
	}
	return fill(indent, "    ", parts, ` \`, width)
}

// fill returns the lines of [words.Fill] as one text, or lead if there are no parts.
func fill(lead, hang string, parts []string, tail string, width int) string {
	return cmp.Or(strings.Join(words.Fill(lead, hang, parts, tail, width), "\n"), lead)
}

func indentOf(line string) string { return line[:len(line)-len(strings.TrimLeft(line, " "))] }
