package dashboard

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/reprosign/reprosign/coordinator"
)

const (
	typeSVG = "image/svg+xml"
	// cacheBadge lets the servers of other sites, whose pages show badges, keep them for
	// some minutes.
	cacheBadge = "public, max-age=300"
	// maxBadge bounds the text of a badge, in characters.
	maxBadge = 80
	// letters is the width of ten characters. The text is fitted to the badge, whatever font
	// the browser has.
	letters = 64
)

var badgeParameters = parameters{
	"suite":        "the package in this suite",
	"architecture": "the package for this architecture",
}

// badge draws what is known of the newest version of a package, for pages elsewhere. If the
// package is in several suites or architectures, it is about the release that was opened last,
// unless the same version differs in another of them.
func (b *Board) badge(r *http.Request) (any, error) {
	if r.PathValue("file") != "badge.svg" {
		return nil, errNoPage
	}
	q, err := badgeParameters.read(r)
	if err != nil {
		return nil, err
	}
	q = q.with("name", strings.TrimSpace(r.PathValue("name"))).with("newest", "true")
	found, _, err := b.findPackages(r.Context(), q, coordinator.PackagePosition{}, maxLimit)
	if err != nil {
		return nil, err
	}
	var newest coordinator.PackageView
	for _, p := range found {
		if p.Opened >= newest.Opened {
			newest = p
		}
	}
	for _, p := range found {
		if p.Version == newest.Version && p.Result == coordinator.ResultDiffers && newest.State != coordinator.Withdrawn {
			newest = p
		}
	}
	text, color := badgeOf(newest)
	return file{data: drawBadge(text, color), contentType: typeSVG, cache: cacheBadge}, nil
}

// badgeOf says in a few words what is known of a package.
func badgeOf(p coordinator.PackageView) (text, color string) {
	const good, notice, calm = "#14643f", "#7a4a05", "#4c5654"
	switch {
	case p.State == coordinator.Withdrawn:
		return "withdrawn " + p.Version, notice
	case p.Result == coordinator.ResultEqual:
		return "reproducible: " + lookOfState(p.State).Word + " " + p.Version, good
	case p.Result == coordinator.ResultDiffers:
		return "does not reproduce yet", calm
	}
	return "not rebuilt", calm
}

func drawBadge(text, color string) []byte {
	if runes := []rune(text); len(runes) > maxBadge {
		text = string(runes[:maxBadge-1]) + "…"
	}
	var escaped bytes.Buffer
	_ = xml.EscapeText(&escaped, []byte(text)) // a buffer takes everything
	width := letters * utf8.RuneCountInString(text) / 10
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="20" role="img" aria-label="%[2]s"><title>%[2]s</title>`+
		`<rect width="%[1]d" height="20" rx="3" fill="%[3]s"/>`+
		`<text x="8" y="14" textLength="%[4]d" fill="#fff" font-family="Verdana,DejaVu Sans,sans-serif" font-size="11">%[2]s</text></svg>`+"\n",
		width+16, &escaped, color, width)
}
