package main

import (
	"net/url"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
)

// maxLocalSources bounds the sources that are sent with one request, in bytes together.
const maxLocalSources = 64 << 20

// localSources returns the sources of a recipe that only this machine has, to be sent with
// the request, and removes their file URLs, which other machines cannot read. If they are
// too large together, it returns none and leaves the recipe as it is.
func localSources(r *attest.Recipe) []publisher.File {
	var files []publisher.File
	sources, left := slices.Clone(r.Sources), int64(maxLocalSources)
	for i, s := range sources {
		if len(s.URLs) != 1 {
			continue
		}
		u, err := url.Parse(s.URLs[0])
		if err != nil || u.Scheme != "file" {
			continue
		}
		if left -= s.Size; left < 0 {
			return nil
		}
		sources[i].URLs = nil
		if s.Size > 0 {
			files = append(files, publisher.File{RepositoryFile: bus.RepositoryFile{SHA256: s.SHA256, Size: s.Size}, Path: u.Path})
		}
	}
	r.Sources = sources
	return files
}
