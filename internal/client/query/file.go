package query

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/monitor"
)

// ReleasesWith returns the decided releases that have a file, newest first: those of a suite, or
// of all suites for "". It sets only id, suite, source, version, architecture, state and reason.
func (d Dashboard) ReleasesWith(ctx context.Context, file attest.Digest512, suite string) ([]Listed, error) {
	var found struct {
		Releases []Listed `json:"releases"`
	}
	err := d.get(ctx, fmt.Sprintf("api/v1/sha512/%v?suite=%s", file, url.QueryEscape(suite)), maxPage, &found)
	if errors.Is(err, monitor.ErrMissing) {
		return nil, failure.Advise(err, "a dashboard that is older than this program cannot find files by SHA-512; upgrade it")
	}
	for i := range found.Releases {
		found.Releases[i].clean()
	}
	return found.Releases, err
}

// ReleaseFiles returns one release, and the names of its files if it is decided.
func (d Dashboard) ReleaseFiles(ctx context.Context, id attest.Digest) (_ Listed, names []string, err error) {
	var r struct {
		Listed

		Artifacts []struct {
			Name string `json:"name"`
		} `json:"artifacts"`
	}
	err = d.get(ctx, fmt.Sprintf("api/v1/releases/%v", id), maxDifferences, &r)
	r.clean()
	for _, a := range r.Artifacts {
		names = append(names, a.Name)
	}
	return r.Listed, names, err
}

// Evidence downloads the evidence of a release, with the proof for later policies if there are
// any. The error wraps [monitor.ErrMissing] if there is no evidence yet.
func (d Dashboard) Evidence(ctx context.Context, release attest.Digest) ([]byte, error) {
	return d.source.Get(ctx, fmt.Sprintf("api/v1/releases/%v/evidence?proof=true", release), evidence.MaxBundle)
}
