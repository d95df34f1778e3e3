package query

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/bus"
)

// maxNamesakePages bounds the search among the signed releases of one source, newest first.
const maxNamesakePages = 20

// startOfVersion matches where the name of a source may end in the name of a file.
var startOfVersion = regexp.MustCompile(`[-_]v?\d`)

// Namesake returns the release's file that has the name of a local file, or nil.
func (d *Release) Namesake(path string) *Artifact {
	i := slices.IndexFunc(d.Artifacts, func(a Artifact) bool { return a.Name == filepath.Base(path) })
	if i < 0 {
		return nil
	}
	return &d.Artifacts[i]
}

// findNamesake returns the newest signed release that has a file with the name of a local file, or
// nil. Coordinators cannot search for a file's name, so the source and the version come from the
// file's metadata or from its name.
func findNamesake(ctx context.Context, conn *bus.Conn, path string, d packaging.Description) (*bus.ReleaseStatus, error) {
	name := filepath.Base(path)
	var sources []string
	if d.Source != "" {
		sources = append(sources, d.Source)
	}
	for _, at := range startOfVersion.FindAllStringIndex(name, -1) {
		if source := name[:at[0]]; source != "" && source != d.Source {
			sources = append(sources, source)
		}
	}
	for _, source := range sources {
		status, err := findNamesakeOf(ctx, conn, source, name, d.SourceVersion)
		if bus.KindOf(err) == bus.KindInvalid { // no source can have this name
			continue
		}
		if status != nil || err != nil {
			return status, err
		}
	}
	return nil, nil
}

func findNamesakeOf(ctx context.Context, conn *bus.Conn, source, name, version string) (*bus.ReleaseStatus, error) {
	page := bus.ListRequest{Source: source, State: "signed"}
	for range maxNamesakePages {
		listed, err := conn.ListReleases(ctx, page)
		if err != nil {
			return nil, err
		}
		for _, s := range listed {
			page.Opened = s.Opened
			page.Release = s.Release
			if s.State != "signed" {
				continue
			}
			if s.Version != version && !strings.Contains(name, strings.TrimPrefix(s.Version, "v")) {
				continue
			}
			status, err := Submitted(s.Release, attest.Digest{}).Find(ctx, conn) // a list has no files
			if err != nil {
				return nil, err
			}
			if status.State == "signed" && Describe(status).Namesake(name) != nil {
				return status, nil
			}
		}
		if len(listed) < bus.MaxList {
			break
		}
	}
	return nil, nil
}
