package coordinator

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/health"
)

// dissentWindow is how long dissent (a vote for other files than the majority built) and a
// [Suspect] are reported.
const dissentWindow = 7 * 24 * time.Hour

// LateDissent is a logged or signed release for which some rebuilders voted for other
// files, without stopping it. They voted either after the votes were closed, or earlier and
// within the suite's max_dissent.
type LateDissent struct {
	Release      attest.Digest
	Source       string
	Version      string
	Architecture string
	Rebuilders   []string // sorted
}

// examineDissent warns of recent dissent on releases that the signer has decided to sign.
// The dissenting vote has not stopped the signature, so only a person can still act on it.
func (e *Examiner) examineDissent(ctx context.Context) ([]health.Finding, error) {
	newest, count, err := e.config.Reader.LateDissent(ctx, dissentWindow, stuckListed)
	if err != nil || count == 0 {
		return nil, err
	}
	parts := []string{"dissent on " + words.Count(count, "decided release")}
	for _, d := range newest {
		parts = append(parts, fmt.Sprintf("%s built other files for %s %s (release %s)", words.And(d.Rebuilders), d.Source, d.Version, d.Release.Short()))
	}
	if more := count - len(newest); more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return []health.Finding{{
		Level: health.Warning, Topic: health.Releases, Name: "late-dissent", Text: strings.Join(parts, "; "),
		Advice: fmt.Sprintf("`reprosign explain %s` shows who differs and how; if the decided files may be wrong, withdraw the release", newest[0].Release.Short()),
	}}, nil
}
