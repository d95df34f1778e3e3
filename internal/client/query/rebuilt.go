package query

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// DownloadRebuilt returns a rebuilt file of a release with a public claim. It comes from the
// dashboard, and is compared with its digest.
func (d *Release) DownloadRebuilt(ctx context.Context, v bus.FileVersion) ([]byte, error) {
	if !v.Stored {
		return nil, errors.New("no rebuilder has uploaded its file")
	}
	page := "releases/" + d.Release.String()
	base := strings.TrimSuffix(d.Page, "/"+page)
	if !strings.HasPrefix(base, "https://") && !strings.HasPrefix(base, "http://") {
		return nil, errors.New("only the dashboard has the rebuilt file, and the setting dashboard is not its URL")
	}
	dashboard, err := OpenDashboard(base)
	if err != nil {
		return nil, err
	}
	data, err := dashboard.source.Get(ctx, page+"/files/"+v.SHA256.String(), min(v.Size, bus.MaxOutput))
	if err != nil {
		return nil, err
	}
	if attest.SHA256(data) != v.SHA256 {
		return nil, fmt.Errorf("the file from %s does not match its digest", dashboard)
	}
	return data, nil
}
