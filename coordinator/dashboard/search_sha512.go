package dashboard

import (
	"net/http"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// FileReleases lists the releases whose logged decision includes a certain file, the last
// opened first.
type FileReleases struct {
	Schema   string        `json:"schema"`
	Releases []FileRelease `json:"releases"`
}

// FileRelease is one of [FileReleases].
type FileRelease struct {
	Release      attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	State        bus.State     `json:"state"`
	Reason       string        `json:"reason"`
	Insecure     bool          `json:"insecure"` // the release's policy is marked as insecure
}

var sha512Parameters = parameters{"suite": "only releases of this suite"}

// releasesWith lists up to maxLimit releases whose logged decision includes the file with a
// given SHA-512. A file whose digest is still secret gets the same empty list as an unknown
// file.
func (b *Board) releasesWith(r *http.Request) (any, error) {
	q, err := sha512Parameters.read(r)
	if err != nil {
		return nil, err
	}
	var file attest.Digest512
	if file.UnmarshalText([]byte(strings.ToLower(r.PathValue("sha512")))) != nil {
		return nil, badRequest("A SHA-512 has 128 hexadecimal digits.")
	}
	views, err := b.reader.ReleasesWith(r.Context(), file, q["suite"], maxLimit)
	if err != nil {
		return nil, err
	}
	out := FileReleases{Schema: "reprosign.file-releases.v1", Releases: []FileRelease{}}
	for _, v := range views {
		insecure, err := b.marks.insecure(r.Context(), v.Policy)
		if err != nil {
			return nil, err
		}
		out.Releases = append(out.Releases, FileRelease{v.Release, v.Suite, v.Source, v.Version, v.Architecture, v.State, v.Reason, insecure})
	}
	return out, nil
}
