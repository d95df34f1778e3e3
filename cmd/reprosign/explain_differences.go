package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/reason"
)

func (a *app) printDifferences(d *bus.Differences) {
	if d.Cause != "" {
		a.print("  likely cause: %s", d.Cause)
	}
	for _, f := range d.Files {
		a.print("  %s differs:", f.Name)
		for _, v := range f.Versions {
			from := "built by " + cmp.Or(strings.Join(v.Rebuilders, ", "), "no rebuilder")
			if v.Published {
				from = "published, " + from
			}
			a.print("    %s  %s  %s", v.Letter, v.SHA256.Short(), from)
			if v.URL != "" {
				a.print("       download, not signed: %s", v.URL)
			}
		}
		if len(f.Absent) > 0 {
			a.print("    not in the build of %s", strings.Join(f.Absent, ", "))
		}
		for _, c := range f.Comparisons {
			a.printComparison(c)
		}
	}
	if why := reason.NoDownloads(d.Files); why != "" {
		a.print("  %s", why)
	}
	if d.NotCompared != "" {
		a.print("  %s", d.NotCompared)
	}
	if len(d.Files) > 0 {
		for _, r := range d.Environment {
			if r.Differs {
				a.print("  %s: %s", r.Name, valuesOf(r, d.Builds))
			}
		}
	}
	for _, b := range d.Builds {
		if b.Log != nil && b.Log.URL != "" {
			a.print("  log of %s: %s", b.Rebuilder, b.Log.URL)
		}
		if b.BuildInfo != nil && b.BuildInfo.URL != "" {
			a.print("  buildinfo of %s: %s", b.Rebuilder, b.BuildInfo.URL)
		}
	}
	if d.Packages != nil && d.Packages.URL != "" {
		a.print("  packages of the build environment: %s", d.Packages.URL)
	}
}

func (a *app) printComparison(c bus.ComparisonOf) {
	switch c.Outcome {
	case "":
		a.print("    %s and %s are not compared yet", c.First, c.Second)
		return
	case bus.Compared:
		a.print("    %s and %s, compared with diffoscope by %s:", c.First, c.Second, c.MadeBy)
	case bus.ComparisonTimeout:
		a.print("    %s and %s: the comparison by %s timed out", c.First, c.Second, c.MadeBy)
	default:
		a.print("    %s and %s: the comparison by %s failed", c.First, c.Second, c.MadeBy)
	}
	for line := range strings.Lines(c.Head) {
		a.print("      %s", strings.TrimSuffix(line, "\n"))
	}
	if c.URL != "" {
		a.print("      full output: %s", c.URL)
	}
}

// valuesOf lists the values of a row, each with the rebuilders that name it.
func valuesOf(r bus.EnvironmentRow, builds []bus.BuildOf) string {
	var values []string
	by := map[string][]string{}
	for i, v := range r.Values[:min(len(r.Values), len(builds))] {
		if v == "" {
			continue
		}
		if !slices.Contains(values, v) {
			values = append(values, v)
		}
		by[v] = append(by[v], builds[i].Rebuilder)
	}
	for i, v := range values {
		values[i] = fmt.Sprintf("%s (%s)", v, strings.Join(by[v], ", "))
	}
	return strings.Join(values, ", ")
}
