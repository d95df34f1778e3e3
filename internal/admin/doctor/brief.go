package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/service/health"
)

// agentsShown is the largest number of healthy agents (rebuilder processes) that get a line
// each, with version, slots and disk.
const agentsShown = 4

// Brief condenses and orders findings so that they fit on a screen. It returns first one
// summary for each topic's OK findings, and then the remaining findings with the most
// severe last. The OK findings about agents are summarized only if there are more than
// [agentsShown].
func Brief(findings []health.Finding) []health.Finding {
	var topics []health.Topic
	var others []health.Finding
	healthy := map[health.Topic][]health.Finding{}
	for _, f := range findings {
		if f.Level != health.OK {
			others = append(others, f)
			continue
		}
		if healthy[f.Topic] == nil {
			topics = append(topics, f.Topic)
		}
		healthy[f.Topic] = append(healthy[f.Topic], f)
	}
	var brief []health.Finding
	for _, topic := range topics {
		if topic == health.Agent && len(healthy[topic]) <= agentsShown {
			brief = append(brief, healthy[topic]...)
			continue
		}
		brief = append(brief, summarize(healthy[topic]))
	}
	slices.SortStableFunc(others, func(a, b health.Finding) int { return a.Level.Compare(b.Level) })
	for i := 1; i < len(others); i++ {
		if others[i-1].Advice == others[i].Advice { // print repeated advice only after its last finding
			others[i-1].Advice = ""
		}
	}
	return append(brief, others...)
}

// summarize merges the OK findings of one topic into one finding. If some of them have an
// expiry time, it shows the finding that expires first.
func summarize(healthy []health.Finding) health.Finding {
	shown := healthy[0]
	names := make([]string, len(healthy))
	for i, f := range healthy {
		names[i] = f.Name
		if !f.Ends.IsZero() && (shown.Ends.IsZero() || f.Ends < shown.Ends) {
			shown = f
		}
	}
	switch {
	case len(healthy) == 1:
	case shown.Topic == health.Process:
		shown.Text = "these processes run: " + strings.Join(names, ", ")
	default:
		shown.Text += fmt.Sprintf(" (and %d more ok)", len(healthy)-1)
	}
	return shown
}
