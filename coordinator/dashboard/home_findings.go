package dashboard

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/service/health"
)

// findingsFresh is how long findings are cached before they are read again. A finding is
// the stored result of one of a coordinator's health checks. Pages show a problem as a
// [Notice], a warning with a link and advice.
const findingsFresh = 2 * time.Second

// findings returns the health findings that the coordinators have stored. On an error it
// returns nil, so that pages still work.
func (b *Board) findings(ctx context.Context) []health.Finding {
	found, err := b.findingsCache.get(ctx, func(ctx context.Context) (*[]health.Finding, error) {
		findings, err := b.reader.Findings(ctx)
		return &findings, err
	})
	if err != nil {
		b.log.DebugContext(ctx, "reading the coordinators' findings failed", slog.Any("reason", err))
		return nil
	}
	return *found
}

// stoppedNotices returns a notice for each finding of the level [health.Stopped]. These
// appear at the top of the pages.
func stoppedNotices(findings []health.Finding) []Notice {
	var notices []Notice
	for _, f := range findings {
		if f.Level == health.Stopped {
			notice := noticeOf(f, 0)
			notice.What = capitalize(health.Consequence(f))
			notice.Link = "/"
			notices = append(notices, notice)
		}
	}
	return notices
}

// noticeOf returns a finding as a notice. Findings about topics without a page of their own
// link to the policy with the given serial number. A caller that does not use that link
// passes 0.
func noticeOf(f health.Finding, serial uint64) Notice {
	if releases := f.SuspectReleases(); len(releases) > 0 {
		// A machine has built different files for these releases. The notice has no advice,
		// so that `explain --dashboard` does not print it. Its text is not capitalized,
		// because it begins with the name of a package.
		return Notice{What: "Suspected machine", Text: f.Text + ".", Link: "/releases/" + releases[0].String()}
	}
	n := Notice{What: capitalize(strings.ReplaceAll(string(f.Topic), "-", " ")), Text: capitalize(f.Text) + ".", Link: "/log"}
	if f.Advice != "" {
		n.Advice = capitalize(f.Advice) + "."
	}
	switch f.Topic {
	// these keep the link to the log
	case health.Log, health.Witness:
	case health.Index:
		n.Link = "/indexes"
	default:
		n.Link = fmt.Sprintf("/policies/%d", serial)
	}
	return n
}

// capitalize makes the first letter of text upper case, unless text begins with a path.
// Findings are in English, so that letter is one byte.
func capitalize(text string) string {
	if word, _, _ := strings.Cut(text, " "); strings.Contains(word, "/") {
		return text
	}
	first := min(1, len(text))
	return strings.ToUpper(text[:first]) + text[first:]
}

// phrase is a text and the command that follows it, if any.
type phrase struct{ Text, Command string }

// commands splits advice at the commands in backquotes. For example, "Run `ls` now" yields
// {"Run ", "ls"} and {" now", ""}.
func commands(advice string) []phrase {
	var phrases []phrase
	// The pieces alternate between text and command. The appended "" completes the last
	// pair.
	for pair := range slices.Chunk(append(strings.Split(advice, "`"), ""), 2) {
		if len(pair) == 2 {
			phrases = append(phrases, phrase{pair[0], pair[1]})
		}
	}
	return phrases
}
