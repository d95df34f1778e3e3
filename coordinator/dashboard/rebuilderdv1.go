package dashboard

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// binaryPackage is a file that people install. It has an artifact id only if it has an
// attestation, or from numberCompared.
type binaryPackage struct {
	numbered

	Name             string  `json:"name"`
	SourceName       string  `json:"source_name"`
	Version          string  `json:"version"`
	Distribution     string  `json:"distribution"`
	Release          string  `json:"release"`
	Component        *string `json:"component"`
	Architecture     string  `json:"architecture"`
	URL              string  `json:"url"`
	Status           string  `json:"status"`
	BuildID          int32   `json:"build_id"`
	ArtifactID       *int32  `json:"artifact_id"`
	DiffoscopeLogID  *int32  `json:"diffoscope_log_id"`
	AttestationLogID *int32  `json:"attestation_log_id"`
	LastSeen         *string `json:"last_seen"`
	SeenInLastSync   bool    `json:"seen_in_last_sync"`
	Insecure         bool    `json:"insecure,omitzero"` // not of rebuilderd; its clients ignore other members

	builtAt    *string
	releaseID  attest.Digest
	comparison int // its number in the release
}

type sourcePackage struct {
	numbered

	Name           string  `json:"name"`
	Version        string  `json:"version"`
	Distribution   string  `json:"distribution"`
	Release        string  `json:"release"`
	Status         string  `json:"status"`
	BuildID        int32   `json:"build_id"`
	LastSeen       *string `json:"last_seen"`
	SeenInLastSync bool    `json:"seen_in_last_sync"`
	Insecure       bool    `json:"insecure,omitzero"`
}

type rebuild struct {
	numbered

	Name         string  `json:"name"`
	Version      string  `json:"version"`
	Distribution string  `json:"distribution"`
	Release      string  `json:"release"`
	Component    *string `json:"component"`
	Architecture string  `json:"architecture"`
	Backend      string  `json:"backend"`
	Retries      int     `json:"retries"`
	StartedAt    *string `json:"started_at"`
	BuiltAt      *string `json:"built_at"`
	Status       string  `json:"status"`
	Insecure     bool    `json:"insecure,omitzero"`
}

type rebuildArtifact struct {
	numbered

	Name           string `json:"name"`
	HasDiffoscope  bool   `json:"has_diffoscope"`
	HasAttestation bool   `json:"has_attestation"`
	Status         string `json:"status"`
	Insecure       bool   `json:"insecure,omitzero"`
}

type queuedJob struct {
	numbered

	Name         string  `json:"name"`
	Version      string  `json:"version"`
	Distribution string  `json:"distribution"`
	Release      string  `json:"release"`
	Component    *string `json:"component"`
	Architecture string  `json:"architecture"`
	Backend      string  `json:"backend"`
	URL          string  `json:"url"`
	NextRetry    *string `json:"next_retry"`
	Priority     int     `json:"priority"`
	QueuedAt     *string `json:"queued_at"`
	StartedAt    *string `json:"started_at"`
}

type worker struct {
	numbered

	Name     string  `json:"name"`
	Address  string  `json:"address"` // always empty
	Status   *string `json:"status"`
	LastPing string  `json:"last_ping"` // its newest answer, or when one of its agents was there
	IsOnline bool    `json:"is_online"`
}

// countedBuilds says how many builds have which status, and how many are under way.
type countedBuilds struct {
	Rebuilds struct {
		Good    int `json:"good"`
		Bad     int `json:"bad"`
		Fail    int `json:"fail"`
		Unknown int `json:"unknown"`
	} `json:"rebuilds"`
	Jobs struct {
		Running   int `json:"running"`
		Available int `json:"available"`
		Pending   int `json:"pending"`
	} `json:"jobs"`
}

func (b *Board) serveRebuilderdV1(mux *http.ServeMux) {
	const v1 = "/api/v1/"
	packages := func(in *inventory) []binaryPackage { return in.packages }
	builds := func(in *inventory) []rebuild { return in.builds }
	b.serve(mux, v1+"packages/binary", asJSON, listOf(known(b, packages)))
	b.serve(mux, v1+"packages/binary/{id}", asJSON, oneOf(known(b, packages)))
	b.serve(mux, v1+"packages/source", asJSON, listOf(known(b, sourcesOf)))
	b.serve(mux, v1+"packages/source/{id}", asJSON, oneOf(known(b, sourcesOf)))
	b.serve(mux, v1+"builds", asJSON, listOf(known(b, builds)))
	b.serve(mux, v1+"builds/{id}", asJSON, oneOf(known(b, builds)))
	b.serve(mux, v1+"builds/{id}/log", download, b.fileOf(buildV1, b.rebuildLog))
	b.serve(mux, v1+"builds/{id}/artifacts", asJSON, b.buildArtifacts)
	b.serve(mux, v1+"builds/{id}/artifacts/{artifact}", asJSON, b.buildArtifact)
	b.serve(mux, v1+"builds/{id}/artifacts/{artifact}/attestation", download, b.fileOf(artifactV1, b.attestation))
	b.serve(mux, v1+"builds/{id}/artifacts/{artifact}/diffoscope", download, b.fileOf(artifactV1, b.diffoscope))
	b.serve(mux, v1+"queue", asJSON, listOf(b.queue))
	b.serve(mux, v1+"queue/{id}", asJSON, oneOf(b.queue))
	b.serve(mux, v1+"workers", asJSON, listOf(b.workers))
	b.serve(mux, v1+"workers/{id}", asJSON, oneOf(b.workers))
	b.serve(mux, v1+"dashboard", asJSON, b.countBuilds)
	b.serve(mux, v1+"meta/public-keys", asJSON, b.linkKeys)
	b.serve(mux, v1+"meta/distributions", asJSON, b.distinct(func(p binaryPackage) string { return p.Distribution }))
	b.serve(mux, v1+"meta/distributions/{distribution}/releases", asJSON, b.distinct(func(p binaryPackage) string { return p.Release }))
	architectures := b.distinct(func(p binaryPackage) string { return p.Architecture })
	b.serve(mux, v1+"meta/distributions/{distribution}/architectures", asJSON, architectures)
	b.serve(mux, v1+"meta/distributions/{distribution}/releases/{release}/architectures", asJSON, architectures)
}

// known reads a list of the inventory.
func known[T record](b *Board, list func(*inventory) []T) func(context.Context) ([]T, error) {
	return func(ctx context.Context) ([]T, error) {
		in, err := b.inventories.get(ctx)
		if err != nil {
			return nil, err
		}
		return list(in), nil
	}
}

// listOf answers with a part of a list.
func listOf[T record](read func(context.Context) ([]T, error)) fill {
	return func(r *http.Request) (any, error) {
		all, err := read(r.Context())
		if err != nil {
			return nil, err
		}
		return pageOf(all, r.URL.Query())
	}
}

// oneOf answers with one record of a list.
func oneOf[T record](read func(context.Context) ([]T, error)) fill {
	return func(r *http.Request) (any, error) {
		all, err := read(r.Context())
		if err != nil {
			return nil, err
		}
		return find(all, r, "id")
	}
}

func find[T record](all []T, r *http.Request, name string) (T, error) {
	var none T
	id, err := numberIn(r, name)
	if err != nil {
		return none, err
	}
	i := slices.IndexFunc(all, func(record T) bool { return record.number() == id })
	if i < 0 {
		return none, errNothing
	}
	return all[i], nil
}

// sourcesOf lists the sources of all builds. Each build has one.
func sourcesOf(in *inventory) []sourcePackage {
	sources := make([]sourcePackage, len(in.builds))
	for i, b := range in.builds {
		sources[i] = sourcePackage{
			numbered: b.numbered, Name: b.Name, Version: b.Version, Distribution: b.Distribution, Release: b.Release, Status: b.Status,
			BuildID: b.ID, LastSeen: b.StartedAt, SeenInLastSync: true, Insecure: b.Insecure,
		}
	}
	return sources
}

// buildV1 finds one of the packages of the build that a path names.
func buildV1(in *inventory, r *http.Request) (binaryPackage, error) {
	id, err := numberIn(r, "id")
	i := slices.IndexFunc(in.packages, func(p binaryPackage) bool { return p.BuildID == id })
	if err != nil || i < 0 {
		return binaryPackage{}, errNothing
	}
	return in.packages[i], nil
}

// artifactV1 finds the package that a path names as an artifact of a build.
func artifactV1(in *inventory, r *http.Request) (binaryPackage, error) {
	id, err := numberIn(r, "id")
	if err != nil {
		return binaryPackage{}, err
	}
	p, err := find(in.packages, r, "artifact")
	if err != nil || p.BuildID != id {
		return binaryPackage{}, errNothing
	}
	return p, nil
}

func (b *Board) artifactsOfBuild(r *http.Request) ([]rebuildArtifact, error) {
	id, err := numberIn(r, "id")
	if err != nil {
		return nil, err
	}
	in, err := b.inventories.get(r.Context())
	if err != nil {
		return nil, err
	}
	var artifacts []rebuildArtifact
	for _, p := range in.packages {
		if p.BuildID == id {
			artifacts = append(artifacts, rebuildArtifact{
				numbered: p.numbered, Name: p.Name, HasDiffoscope: p.DiffoscopeLogID != nil, HasAttestation: p.AttestationLogID != nil, Status: p.Status, Insecure: p.Insecure,
			})
		}
	}
	if artifacts == nil {
		return nil, errNothing
	}
	return artifacts, nil
}

func (b *Board) buildArtifacts(r *http.Request) (any, error) { return b.artifactsOfBuild(r) }

func (b *Board) buildArtifact(r *http.Request) (any, error) {
	artifacts, err := b.artifactsOfBuild(r)
	if err != nil {
		return nil, err
	}
	return find(artifacts, r, "artifact")
}

func (b *Board) countBuilds(r *http.Request) (any, error) {
	in, err := b.inventories.get(r.Context())
	if err != nil {
		return nil, err
	}
	queue, err := b.queue(r.Context())
	if err != nil {
		return nil, err
	}
	var c countedBuilds
	for _, build := range narrow(in.builds, r.URL.Query()) {
		switch build.Status {
		case statusGood:
			c.Rebuilds.Good++
		case statusBad:
			c.Rebuilds.Bad++
		default:
			c.Rebuilds.Unknown++
		}
	}
	c.Jobs.Running = len(narrow(queue, r.URL.Query()))
	return c, nil
}

// distinct answers with the different values that packages have, among those of the
// distribution and the release in the path.
func (b *Board) distinct(value func(binaryPackage) string) fill {
	return func(r *http.Request) (any, error) {
		in, err := b.inventories.get(r.Context())
		if err != nil {
			return nil, err
		}
		values := map[string]bool{}
		for _, p := range in.packages {
			distribution, release := r.PathValue("distribution"), r.PathValue("release")
			if (distribution == "" || distribution == p.Distribution) && (release == "" || release == p.Release) {
				values[value(p)] = true
			}
		}
		return append([]string{}, slices.Sorted(maps.Keys(values))...), nil
	}
}
