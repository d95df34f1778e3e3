package signindex

import (
	"context"
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/verdict"
)

// Origin describes the run of reprosign publish or rollback that has written an index. An
// index that another program has written has none.
type Origin struct {
	Dir     string   // the repository, or the local copy of a remote
	Place   []string // the flags with which rollback names the repository
	Name    Name     // as the user's flags name the index
	Command []string // the first arguments of the command that publishes in this repository

	// Added maps the base name of each added package to the path that the user passed.
	Added map[string]string

	IsRollback bool
	// Awaited holds the base names of the older files to which the admins permit the index
	// to go back.
	Awaited []string

	Site Site
}

// Site is what a request needs from the place that serves its index.
type Site interface {
	// Fetch ensures that the local files with these paths in the repository have their content.
	Fetch(ctx context.Context, files []string) error
	// Announce is called before each request for a signature.
	Announce(ctx context.Context, n Name, request attest.Digest)
}

// AwaitsAllOf reports whether problems is not empty, and each problem objects only to the
// version of a file in o.Awaited.
func (o *Origin) AwaitsAllOf(problems verdict.Problems) bool {
	for _, problem := range problems {
		isAboutVersion := problem.Kind == verdict.Older || problem.Kind == verdict.Fallback
		if !isAboutVersion || !o.awaits(problem.Path) {
			return false
		}
	}
	return len(problems) > 0
}

// awaits reports whether the base name of file is in o.Awaited. o may be nil.
func (o *Origin) awaits(file string) bool {
	return o != nil && slices.Contains(o.Awaited, path.Base(file))
}
