package dashboard

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// ExplainReader is a [Reader] that also reads why builds differ. If the Reader of a board does
// not implement it, the board has no pages about that.
type ExplainReader interface {
	Reader
	coordinator.BuildReader

	// BuildLog returns the end of a rebuilder's build log, and Comparison the text of a
	// comparison. Both return nothing before the embargo of the release is over.
	BuildLog(ctx context.Context, release attest.Digest, rebuilder string) ([]byte, error)
	Comparison(ctx context.Context, release attest.Digest, number int) ([]byte, error)
}

// Differences holds the contents of the page that says why the builds of a release differ.
type Differences struct {
	Schema       string            `json:"schema"`
	Release      attest.Digest     `json:"release"`
	Suite        string            `json:"suite"`
	Source       string            `json:"source"`
	Version      string            `json:"version"`
	Architecture string            `json:"architecture"`
	State        coordinator.State `json:"state"`
	Reason       string            `json:"reason"`
	Git          *evidence.Git     `json:"git,omitzero"`

	bus.Differences
}

// ViewOf returns what a rebuilder made of the release.
func (Differences) ViewOf(b bus.BuildOf) policy.View { return policy.View(b.View) }

// Rows returns the rows of the environments that differ, or the others.
func (d Differences) Rows(differ bool) []bus.EnvironmentRow {
	var rows []bus.EnvironmentRow
	for _, r := range d.Environment {
		if r.Differs == differ {
			rows = append(rows, r)
		}
	}
	return rows
}

// Environments are some rows of the environments, with the builds that they are of.
type Environments struct {
	Builds []bus.BuildOf
	Rows   []bus.EnvironmentRow
}

// Table returns rows in the form in which the page shows them.
func (d Differences) Table(rows []bus.EnvironmentRow) Environments {
	return Environments{d.Builds, rows}
}

// explained returns the release that a URL names and the reader for it.
func (b *Board) explained(r *http.Request) (attest.Digest, ExplainReader, error) {
	reader, ok := b.reader.(ExplainReader)
	if !ok {
		return attest.Digest{}, nil, errNoPage
	}
	id, err := digestIn(r, "id")
	return id, reader, err
}

func (b *Board) differences(r *http.Request) (any, error) {
	id, reader, err := b.explained(r)
	if err != nil {
		return nil, err
	}
	v, err := reader.View(r.Context(), id)
	if err != nil {
		return nil, err
	}
	if !v.Disclosed {
		return nil, errNotFound
	}
	found, err := coordinator.DifferencesOf(r.Context(), reader, id)
	if err != nil {
		return nil, err
	}
	for i := range found.Builds {
		if log := found.Builds[i].Log; log != nil {
			log.URL = fmt.Sprintf("/releases/%v/logs/%s", id, url.PathEscape(found.Builds[i].Rebuilder))
		}
	}
	for _, f := range found.Files {
		for i := range f.Comparisons {
			if c := &f.Comparisons[i]; c.Size > 0 {
				c.URL = fmt.Sprintf("/releases/%v/comparisons/%d", id, c.Number)
			}
		}
	}
	git, err := b.gitOf(r.Context(), v)
	if err != nil {
		return nil, err
	}
	return Differences{
		Schema: "reprosign.differences.v1", Release: id, Suite: v.Suite, Source: v.Source, Version: v.Version, Architecture: v.Architecture,
		State: v.State, Reason: v.Reason, Git: git, Differences: *found,
	}, nil
}

// buildLog serves the end of a build log, byte for byte as its signed digest says.
func (b *Board) buildLog(r *http.Request) (any, error) {
	id, reader, err := b.explained(r)
	if err != nil {
		return nil, err
	}
	text, err := reader.BuildLog(r.Context(), id, r.PathValue("rebuilder"))
	return file{data: text, contentType: typeText, cache: cacheCheck}, err
}

// comparison serves the text of a comparison.
func (b *Board) comparison(r *http.Request) (any, error) {
	id, reader, err := b.explained(r)
	if err != nil {
		return nil, err
	}
	number, err := strconv.ParseInt(r.PathValue("number"), 10, 32)
	if err != nil {
		return nil, errNoPage
	}
	text, err := reader.Comparison(r.Context(), id, int(number))
	return file{data: text, contentType: typeText, cache: cacheCheck}, err
}
