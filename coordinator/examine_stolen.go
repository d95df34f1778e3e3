package coordinator

import (
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// ofStolenReleases warns as long as any release is in the state [bus.StateStolen]: it relied on a
// key that was later declared stolen, and no other release has confirmed its files. counts
// holds the number of releases by suite and state.
func ofStolenReleases(counts map[string]map[bus.State]int) []health.Finding {
	stolen := 0
	for _, byState := range counts {
		stolen += byState[bus.StateStolen]
	}
	if stolen == 0 {
		return nil
	}
	return []health.Finding{{
		Level: health.Warning, Topic: health.Releases, Name: string(bus.StateStolen),
		Text: words.Count(stolen, "release") + " needed a key that is declared stolen, and no other keys have confirmed the files",
		Advice: "`reprosign list --state stolen` shows them; to have each confirmed, repeat its `reprosign submit` command with --again, " +
			"or else withdraw it (docs/operate/stolen-key.md)",
	}}
}
