package main

import (
	"path"
	"regexp"
	"strings"
)

// contentsPage lists all pages. It is also the site's first page.
const contentsPage = "docs/README.md"

// An entry is a line of the navigation. Exactly one of part, group and file is set.
type entry struct {
	part    string // a heading of the second level
	group   string // a heading of the third level, whose pages are folded
	file    string // a page, by its path in the repository
	grouped bool   // whether the page is in a group
}

// wholePage matches a relative link that has no fragment.
var wholePage = regexp.MustCompile(`\]\(([^)#:]+)\)`)

// parseContents returns the headings of the contents page, and the pages that its tables
// link to. A page appears at the position of its first link in a table. Links in paragraphs
// and links to sections are ignored.
func parseContents(text string) []entry {
	var entries []entry
	listed := map[string]bool{}
	grouped := false
	for line := range strings.SplitSeq(text, "\n") {
		marker, rest, _ := strings.Cut(line, " ")
		switch marker {
		case "##":
			entries = append(entries, entry{part: rest})
			grouped = false
		case "###":
			entries = append(entries, entry{group: rest})
			grouped = true
		case "|":
			for _, link := range wholePage.FindAllStringSubmatch(rest, -1) {
				file := path.Join(path.Dir(contentsPage), link[1])
				if !listed[file] {
					entries = append(entries, entry{file: file, grouped: grouped})
				}
				listed[file] = true
			}
		}
	}
	return entries
}
