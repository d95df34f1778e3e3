package bus

import (
	"fmt"
	"net/url"

	"github.com/reprosign/reprosign/attest"
)

// Link sets the URL of everything that is stored to its path on a dashboard (docs/reference/http.md).
func (d *Differences) Link(release attest.Digest) {
	at := "/releases/" + release.String()
	if d.Packages != nil {
		d.Packages.URL = at + "/environment"
	}
	for _, b := range d.Builds {
		if b.Log != nil {
			b.Log.URL = at + "/logs/" + url.PathEscape(b.Rebuilder)
		}
		if b.BuildInfo != nil {
			b.BuildInfo.URL = at + "/files/" + b.BuildInfo.SHA256.String()
		}
	}
	for _, f := range d.Files {
		for i := range f.Versions {
			if v := &f.Versions[i]; v.Stored {
				v.URL = at + "/files/" + v.SHA256.String()
			}
		}
		for i := range f.Comparisons {
			if c := &f.Comparisons[i]; c.Size > 0 {
				c.URL = fmt.Sprintf("%s/comparisons/%d", at, c.Number)
			}
		}
	}
}
