package query

import (
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// cleanDifferences removes control characters from all texts, and puts base before each URL.
func cleanDifferences(d *bus.Differences, base string) {
	link := func(url *string) {
		if *url != "" {
			*url = base + words.Plain(*url)
		}
	}
	clean(&d.NotCompared, &d.Cause, &d.Advice)
	if d.Packages != nil {
		link(&d.Packages.URL)
	}
	for i := range d.Builds {
		b := &d.Builds[i]
		clean(&b.Rebuilder, &b.Operator, &b.View, (*string)(&b.Outcome))
		if b.Log != nil {
			link(&b.Log.URL)
		}
		if b.BuildInfo != nil {
			link(&b.BuildInfo.URL)
		}
	}
	for i := range d.Files {
		f := &d.Files[i]
		clean(&f.Name)
		cleanEach(f.Absent)
		for j := range f.Versions {
			clean(&f.Versions[j].Letter)
			cleanEach(f.Versions[j].Rebuilders)
			link(&f.Versions[j].URL)
		}
		for j := range f.Comparisons {
			c := &f.Comparisons[j]
			clean(&c.First, &c.Second, &c.Outcome, &c.MadeBy, &c.Cause)
			link(&c.URL)
			lines := strings.Split(c.Head, "\n")
			cleanEach(lines)
			c.Head = strings.Join(lines, "\n")
		}
	}
	for i := range d.Environment {
		clean(&d.Environment[i].Name)
		cleanEach(d.Environment[i].Values)
	}
}

func cleanEach(texts []string) {
	for i := range texts {
		clean(&texts[i])
	}
}
