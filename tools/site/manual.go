package main

import (
	"fmt"
	"regexp"
	"strings"
)

// unescapeRoff undoes the roff escapes in the manual pages, which the package "about"
// generates.
var unescapeRoff = strings.NewReplacer(`\e`, `\`, `\-`, "-", `\&`, "")

// manualToMarkdown converts the output of a program's hidden command __manual to Markdown.
// It supports only the man(7) requests that the package "about" writes.
func manualToMarkdown(program, manual string) (string, error) {
	var page, paragraph strings.Builder
	fmt.Fprintf(&page, "# %s\n", program)
	_, body, _ := strings.Cut(manual, ".SH DESCRIPTION\n")
	for line := range strings.Lines(body) {
		if !strings.HasPrefix(line, ".") {
			paragraph.WriteString(unescapeRoff.Replace(line))
			continue
		}
		// Each request ends a paragraph.
		text := paragraph.String()
		paragraph.Reset()
		request, argument, _ := strings.Cut(unescapeRoff.Replace(strings.TrimSpace(line)), " ")
		// .nf and .fi enclose preformatted text.
		if request == ".fi" {
			page.WriteString(codeBlock(text))
			continue
		}
		page.WriteString(prose(text))
		switch request {
		case ".SH":
			fmt.Fprintf(&page, "\n## %s\n", strings.ToLower(argument))
		case ".SS": // As headings, the groups of flags would bury the commands in the navigation.
			fmt.Fprintf(&page, "\n**%s**\n", argument)
		case ".B":
			page.WriteString(codeBlock(argument + "\n"))
		case ".PP", ".nf":
		default:
			return "", fmt.Errorf("unknown request %s", request)
		}
	}
	return page.String() + prose(paragraph.String()), nil
}

func codeBlock(lines string) string { return "\n```text\n" + lines + "```\n" }

// markup matches code between backquotes, a flag, the path of a page, or a character that has a meaning in Markdown.
var markup = regexp.MustCompile("`[^`]*`" + `|\B--[a-z][a-z0-9-]*|docs/[a-z0-9/-]+\.md(#[a-z0-9-]+)?|[\\*_<>\[\]#~|&]`)

// prose returns a paragraph of plain text as Markdown. Flags get the font for code, and paths of pages
// become links from the directory of the programs' pages.
func prose(text string) string {
	if text == "" {
		return ""
	}
	line := strings.Join(strings.Fields(text), " ")
	return "\n" + markup.ReplaceAllStringFunc(line, func(match string) string {
		switch {
		case strings.HasPrefix(match, "`"):
			return match
		case strings.HasPrefix(match, "--"):
			return "`" + match + "`"
		case strings.HasPrefix(match, "docs/"):
			return fmt.Sprintf("[%s](../../%s)", match, strings.TrimPrefix(match, "docs/"))
		}
		return `\` + match
	}) + "\n"
}
