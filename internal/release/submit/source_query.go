package submit

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/project"
)

// withholdQueries removes each URL with a query from the recipe of r, because the query may
// hold a token, and a request is public for ever. If that leaves a source without a URL, it
// downloads the source into dir, and adds it to the files that r uploads.
func (c *Client) withholdQueries(ctx context.Context, r *Request, dir string) error {
	recipe := &r.Statement.Recipe
	recipe.Sources = slices.Clone(recipe.Sources)
	var withheld []attest.Source
	for i, s := range recipe.Sources {
		recipe.Sources[i].URLs = slices.DeleteFunc(slices.Clone(s.URLs), project.HasQuery)
		if len(s.URLs) > 0 && len(recipe.Sources[i].URLs) == 0 && takesUploads(*recipe) {
			withheld = append(withheld, s)
		}
	}
	if err := checkUploadSize(withheld); err != nil {
		return failure.Advise(err, "a file whose URL has a query is uploaded, because the query may hold a token")
	}
	for _, s := range withheld {
		f := publisher.File{RepositoryFile: bus.RepositoryFile{SHA256: s.SHA256, Size: s.Size}, Path: filepath.Join(dir, s.Name)}
		c.Progress.Notef("rebuilders get %s from the coordinators, so that the query in its URL stays out of the log", s.Name)
		if err := (fetch.Client{Waiting: c.Progress.Wait}).Save(ctx, s.URLs, buildenv.File(f.RepositoryFile), f.Path); err != nil {
			// The coordinators may have the file from an earlier request.
			f.Absent = failure.Advise(fmt.Errorf("downloading source %s for its upload: %w", s.Name, err), "fix its URL, or give it a URL without a query")
		}
		r.Files = append(slices.Clip(r.Files), f)
	}
	return nil
}

// hasQuery reports whether any URL of s has a query.
func hasQuery(s attest.Source) bool { return slices.ContainsFunc(s.URLs, project.HasQuery) }
