// Package submit requests releases, and follows them until they are signed.
//
// [Client.Prepare] reads the source to build. [Client.SubmitSource] requests its releases,
// with their source files and claims (the digests of the publisher's own build).
// [Client.Wait] follows releases and verifies their evidence. Repeating a request continues
// its release, so it is safe to call any of them again.
package submit

import (
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/recipe"
)

// Client requests and follows the releases of one publisher.
type Client struct {
	*publisher.Client

	// CheckRecipe is required to request releases.
	CheckRecipe recipe.Checker
	// Sources, if not nil, checks the URLs of a release's sources before it is requested.
	Sources *SourceCheck
	// Urgent requests that releases are opened at once, and built before others.
	Urgent bool

	// WatchWork adds the rebuilders' activity to [publisher.Waiting] events.
	WatchWork bool
	// Agents, if not nil, warns of missing rebuilders that a release waits for.
	Agents *query.MissingAgents
}
