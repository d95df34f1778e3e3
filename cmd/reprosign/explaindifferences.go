package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/monitor"
)

// maxDifferences bounds the answer of a dashboard, in bytes.
const maxDifferences = 16 << 20

// differencesOf asks why the builds of a release differ. It returns nil if that is not known
// or may not be known yet.
func differencesOf(ctx context.Context, conn *bus.Conn, release attest.Digest) (*bus.Differences, error) {
	reply, err := conn.Status(ctx, bus.StatusRequest{Release: release, Differences: true})
	if kind := bus.KindOf(err); kind == bus.KindInvalid || kind == bus.KindNotFound {
		return nil, nil //nolint:nilnil // an earlier coordinator does not know the question
	}
	if err != nil {
		return nil, err
	}
	return cleanDifferences(reply.Differences), nil
}

// shownDifferences is the JSON of a dashboard's page about differences.
type shownDifferences struct {
	Release      attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	State        string        `json:"state"`
	Reason       string        `json:"reason"`

	bus.Differences
}

// explainOverHTTP explains a release as the dashboard does.
func (a *app) explainOverHTTP(ctx context.Context, x *explanation, release attest.Digest) error {
	source, err := monitor.Open(a.settings.Dashboard)
	if err != nil {
		return failure.New(failure.Usage, fmt.Errorf("setting dashboard: %w", err))
	}
	data, err := source.Get(ctx, "api/v1/releases/"+release.String()+"/differences", maxDifferences)
	if errors.Is(err, monitor.ErrMissing) {
		return failure.Advise(fmt.Errorf("%s shows no builds of this release", source),
			"builds are shown only when the release is decided, or has ended for good; until then, ask over the message bus")
	}
	if err != nil {
		return err
	}
	var shown shownDifferences
	if err := json.Unmarshal(data, &shown); err != nil {
		return fmt.Errorf("%s answered with something else than differences; is it the URL of a dashboard: %w", source, err)
	}
	if shown.Release != release {
		return fmt.Errorf("%s answered about another release", source)
	}
	x.note("%s %s %s (%s): %s", shown.Source, shown.Version, shown.Architecture, shown.Suite, shown.State)
	x.note("  %s", shown.Reason)
	x.Differences = cleanDifferences(&shown.Differences)
	for i := range x.Differences.Builds {
		if log := x.Differences.Builds[i].Log; log != nil && log.URL != "" {
			log.URL = source.String() + log.URL
		}
	}
	for _, f := range x.Differences.Files {
		for i := range f.Comparisons {
			if c := &f.Comparisons[i]; c.URL != "" {
				c.URL = source.String() + c.URL
			}
		}
	}
	return nil
}

// cleanDifferences takes out of all texts what would rewrite the terminal they are shown on.
func cleanDifferences(d *bus.Differences) *bus.Differences {
	if d == nil {
		return nil
	}
	clean := func(texts ...*string) {
		for _, t := range texts {
			if *t != "" {
				*t = plain(*t)
			}
		}
	}
	all := func(texts []string) {
		for i := range texts {
			clean(&texts[i])
		}
	}
	clean(&d.NotCompared)
	for i := range d.Builds {
		b := &d.Builds[i]
		clean(&b.Rebuilder, &b.Operator, &b.View, (*string)(&b.Outcome))
		if b.Log != nil {
			clean(&b.Log.URL)
		}
	}
	for i := range d.Files {
		f := &d.Files[i]
		clean(&f.Name)
		all(f.Absent)
		for j := range f.Versions {
			clean(&f.Versions[j].Letter)
			all(f.Versions[j].Rebuilders)
		}
		for j := range f.Comparisons {
			c := &f.Comparisons[j]
			clean(&c.First, &c.Second, &c.Outcome, &c.MadeBy, &c.URL)
			lines := strings.Split(c.Head, "\n")
			all(lines)
			c.Head = strings.Join(lines, "\n")
		}
	}
	for i := range d.Environment {
		clean(&d.Environment[i].Name)
		all(d.Environment[i].Values)
	}
	return d
}

func (a *app) printDifferences(d *bus.Differences) {
	for _, f := range d.Files {
		a.print("  %s differs:", f.Name)
		for _, v := range f.Versions {
			from := "built by " + cmp.Or(strings.Join(v.Rebuilders, ", "), "no rebuilder")
			if v.Published {
				from = "published, " + from
			}
			a.print("    %s  %s  %s", v.Letter, v.SHA256.Short(), from)
		}
		if len(f.Absent) > 0 {
			a.print("    not in the build of %s", strings.Join(f.Absent, ", "))
		}
		for _, c := range f.Comparisons {
			a.printComparison(c)
		}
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
	}
}

func (a *app) printComparison(c bus.ComparisonOf) {
	switch c.Outcome {
	case "":
		a.print("    %s and %s are not compared yet", c.First, c.Second)
		return
	case bus.Compared:
		a.print("    %s and %s, as diffoscope says, run by %s:", c.First, c.Second, c.MadeBy)
	case bus.ComparisonTimeout:
		a.print("    %s and %s: the comparison by %s took too long and was ended", c.First, c.Second, c.MadeBy)
	default:
		a.print("    %s and %s: the comparison by %s failed", c.First, c.Second, c.MadeBy)
	}
	for line := range strings.Lines(c.Head) {
		a.print("      %s", strings.TrimSuffix(line, "\n"))
	}
	if c.URL != "" {
		a.print("      whole output: %s", c.URL)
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
