package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// commandsPage introduces the command reference. The page of each program is nested below
// it in the navigation.
const commandsPage = "docs/reference/commands.md"

// A book collects the input for mdBook, which renders the manual as a website: the pages,
// and the navigation in SUMMARY.md.
type book struct {
	repository fs.FS
	sourceURL  string  // the URL of the repository's files
	entries    []entry // the navigation

	files   map[string]string // by their path in the book
	summary strings.Builder   // the navigation, in mdBook's format
}

// prepare returns the files that mdBook reads, by their paths. manuals has the manual
// page of each program, and sourceURL is the URL of the repository's files.
func prepare(repository, manuals fs.FS, sourceURL string) (map[string]string, error) {
	contents, err := fs.ReadFile(repository, contentsPage)
	if err != nil {
		return nil, err
	}
	b := &book{repository: repository, sourceURL: sourceURL, entries: parseContents(string(contents)), files: map[string]string{}}
	b.summary.WriteString("# Summary\n\n")
	if err := b.addPage("", contentsPage); err != nil {
		return nil, err
	}
	for _, e := range b.entries {
		if err := b.addEntry(e, manuals); err != nil {
			return nil, err
		}
	}
	b.files["SUMMARY.md"] = b.summary.String()
	return b.files, nil
}

func (b *book) addEntry(e entry, manuals fs.FS) error {
	switch {
	case e.part != "":
		fmt.Fprintf(&b.summary, "\n# %s\n\n", e.part)
		return nil
	case e.group != "":
		fmt.Fprintf(&b.summary, "- [%s]()\n", e.group)
		return nil
	}
	bullet := "- "
	if e.grouped {
		bullet = "  - "
	}
	if err := b.addPage(bullet, e.file); err != nil {
		return err
	}
	if e.file == commandsPage {
		return b.addPrograms("  "+bullet, manuals)
	}
	return nil
}

// addPage adds a file of the repository as a page, and lists it in the navigation after
// bullet, the list marker with its indentation. A file that is not Markdown, such as an
// example of settings, becomes a page with one block of code.
func (b *book) addPage(bullet, file string) error {
	data, err := fs.ReadFile(b.repository, file)
	if err != nil {
		return err
	}
	text := string(data)
	if ext := path.Ext(file); ext != ".md" {
		text = fmt.Sprintf("# %s\n\n```%s\n%s```\n", path.Base(file), ext[1:], text)
	}
	firstLine, _, _ := strings.Cut(text, "\n")
	title, ok := strings.CutPrefix(firstLine, "# ")
	if !ok {
		return fmt.Errorf("%s does not begin with a title", file)
	}
	fmt.Fprintf(&b.summary, "%s[%s](%s)\n", bullet, title, pageName(file))
	b.files[pageName(file)], err = b.rewriteLinks(file, text)
	return err
}

// addPrograms adds a page for each manual page, and lists these pages at the end of commandsPage.
func (b *book) addPrograms(bullet string, manuals fs.FS) error {
	programs, err := fs.Glob(manuals, "*")
	if err != nil {
		return err
	}
	overview := pageName(commandsPage)
	b.files[overview] += "\n"
	for _, program := range programs {
		manual, err := fs.ReadFile(manuals, program)
		if err != nil {
			return err
		}
		link := "commands/" + program + ".md"
		name := path.Join(path.Dir(overview), link)
		b.files[name], err = manualToMarkdown(program, string(manual))
		if err != nil {
			return fmt.Errorf("manual page of %s: %w", program, err)
		}
		b.files[overview] += fmt.Sprintf("- [`%s`](%s)\n", program, link)
		fmt.Fprintf(&b.summary, "%s[%s](%s)\n", bullet, program, name)
	}
	return nil
}

// pageName returns the path in the book of a page of the repository.
func pageName(file string) string {
	if file == contentsPage {
		return "index.md"
	}
	return strings.TrimSuffix(strings.TrimPrefix(file, "docs/"), ".md") + ".md"
}

// codeOrLink matches a block of code, code in a line, or the target of a relative link. It
// matches code so that text which looks like a link in it is skipped.
var codeOrLink = regexp.MustCompile("(?ms)^ *```.*?^ *```|`[^`]*`" + `|\]\([^)#:\s]+[)#]`)

// rewriteLinks makes the links of a page work in the book.
func (b *book) rewriteLinks(file, text string) (string, error) {
	var rewritten strings.Builder
	copiedUpTo := 0
	for _, match := range codeOrLink.FindAllStringIndex(text, -1) {
		if text[match[0]] != ']' {
			continue
		}
		// The match ends with ")", or with the "#" of a fragment, which is kept.
		start, end := match[0]+len("]("), match[1]-len(")")
		target, err := b.linkTo(file, path.Join(path.Dir(file), text[start:end]))
		if err != nil {
			return "", fmt.Errorf("%s: %w", file, err)
		}
		rewritten.WriteString(text[copiedUpTo:start] + target)
		copiedUpTo = end
	}
	return rewritten.String() + text[copiedUpTo:], nil
}

// linkTo returns the URL by which a page reaches a file of the repository. It copies a picture into
// the book, because the site loads nothing from other hosts.
func (b *book) linkTo(from, target string) (string, error) {
	root := strings.Repeat("../", strings.Count(pageName(from), "/"))
	isPage := target == contentsPage || slices.ContainsFunc(b.entries, func(e entry) bool { return e.file == target })
	if isPage {
		return root + pageName(target), nil
	}
	if ext := path.Ext(target); ext == ".png" || ext == ".svg" {
		name := strings.TrimPrefix(target, "docs/")
		picture, err := fs.ReadFile(b.repository, target)
		b.files[name] = string(picture)
		return root + name, err
	}
	return b.sourceURL + "/" + target, nil
}
