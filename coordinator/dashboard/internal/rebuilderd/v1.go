package rebuilderd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// binaryPackage is an installable file, as version 1 of rebuilderd's HTTP API describes it.
// The dashboard serves that API so that the clients of rebuilderd, another rebuilding
// service, can read reprosign's results. In these records, Release is the name of a suite.
//
// A package has an artifact ID only if it has an attestation, or if [assignComparisonIDs]
// gave it one so that clients request its diffoscope report.
type binaryPackage struct {
	numbered

	Name             string               `json:"name"`
	SourceName       string               `json:"source_name"`
	Version          string               `json:"version"`
	Distribution     string               `json:"distribution"`
	Release          string               `json:"release"`
	Component        *string              `json:"component"`
	Architecture     string               `json:"architecture"`
	URL              string               `json:"url"`
	Status           string               `json:"status"`
	BuildID          int32                `json:"build_id"`
	ArtifactID       *int32               `json:"artifact_id"`
	DiffoscopeLogID  *int32               `json:"diffoscope_log_id"`
	AttestationLogID *int32               `json:"attestation_log_id"`
	LastSeen         *string              `json:"last_seen"`
	SeenInLastSync   bool                 `json:"seen_in_last_sync"`
	Insecure         bool                 `json:"insecure,omitzero"`   // an extension; rebuilderd's clients ignore unknown members
	Reproduction     pkgstatus.Comparison `json:"comparison,omitzero"` // whether two builds of its release agree, which the status GOOD does not imply

	builtAt    *string
	releaseID  attest.Digest
	comparison int // number of its diffoscope report within the release; 0 if it has none
}

// sourcePackage is the source of a [rebuild], and has the same ID.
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

// rebuild is what rebuilderd calls a build: one release, with the worst status of its
// packages.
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

// rebuildArtifact is a [binaryPackage] as the list of a build's artifacts shows it.
type rebuildArtifact struct {
	numbered

	Name           string `json:"name"`
	HasDiffoscope  bool   `json:"has_diffoscope"`
	HasAttestation bool   `json:"has_attestation"`
	Status         string `json:"status"`
	Insecure       bool   `json:"insecure,omitzero"`
}

// Job is a release that is being built.
type Job struct {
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

// worker is a rebuilder.
type worker struct {
	numbered

	Name     string  `json:"name"`
	Address  string  `json:"address"` // always empty
	Status   *string `json:"status"`
	LastPing string  `json:"last_ping"` // when the rebuilder was last seen; the Unix epoch if never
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

func (a *API) routesV1(serve func(string, Handler)) {
	const v1 = "/api/v1/"
	packages := func(inv *inventory) []binaryPackage { return inv.packages }
	builds := func(inv *inventory) []rebuild { return inv.builds }
	serve(v1+"packages/binary", listOf(fromInventory(a, packages)))
	serve(v1+"packages/binary/{id}", oneOf(fromInventory(a, packages)))
	serve(v1+"packages/source", listOf(fromInventory(a, sourcesOf)))
	serve(v1+"packages/source/{id}", oneOf(fromInventory(a, sourcesOf)))
	serve(v1+"builds", listOf(fromInventory(a, builds)))
	serve(v1+"builds/{id}", oneOf(fromInventory(a, builds)))
	serve(v1+"builds/{id}/log", a.fileOf(buildV1, a.rebuildLog))
	serve(v1+"builds/{id}/artifacts", a.buildArtifacts)
	serve(v1+"builds/{id}/artifacts/{artifact}", a.buildArtifact)
	serve(v1+"builds/{id}/artifacts/{artifact}/attestation", a.fileOf(artifactV1, a.attestation))
	serve(v1+"builds/{id}/artifacts/{artifact}/diffoscope", a.fileOf(artifactV1, a.diffoscope))
	serve(v1+"queue", listOf(a.source.Queue))
	serve(v1+"queue/{id}", oneOf(a.source.Queue))
	serve(v1+"workers", listOf(a.workers))
	serve(v1+"workers/{id}", oneOf(a.workers))
	serve(v1+"dashboard", a.countBuilds)
	serve(v1+"meta/public-keys", a.linkKeys)
	serve(v1+"meta/distributions", a.distinct(func(p binaryPackage) string { return p.Distribution }))
	serve(v1+"meta/distributions/{distribution}/releases", a.distinct(func(p binaryPackage) string { return p.Release }))
	architectures := a.distinct(func(p binaryPackage) string { return p.Architecture })
	serve(v1+"meta/distributions/{distribution}/architectures", architectures)
	serve(v1+"meta/distributions/{distribution}/releases/{release}/architectures", architectures)
}

// fromInventory returns a function that calls list with the current inventory.
func fromInventory[T record](a *API, list func(*inventory) []T) func(context.Context) ([]T, error) {
	return func(ctx context.Context) ([]T, error) {
		inv, err := a.inventory(ctx)
		if err != nil {
			return nil, err
		}
		return list(inv), nil
	}
}

// listOf returns a handler that serves one page of the records from read.
func listOf[T record](read func(context.Context) ([]T, error)) Handler {
	return func(r *http.Request) (any, error) {
		all, err := read(r.Context())
		if err != nil {
			return nil, err
		}
		return pageOf(all, r.URL.Query())
	}
}

// oneOf returns a handler that serves the record from read whose ID is in the path.
func oneOf[T record](read func(context.Context) ([]T, error)) Handler {
	return func(r *http.Request) (any, error) {
		all, err := read(r.Context())
		if err != nil {
			return nil, err
		}
		return findByPathID(all, r, "id")
	}
}

// findByPathID returns the record whose ID is the value of the named wildcard in r's path,
// or [ErrNotFound] if no record has that ID.
func findByPathID[T record](all []T, r *http.Request, wildcard string) (T, error) {
	var none T
	id, err := numberIn(r, wildcard)
	if err != nil {
		return none, err
	}
	i := slices.IndexFunc(all, func(record T) bool { return record.number() == id })
	if i < 0 {
		return none, ErrNotFound
	}
	return all[i], nil
}

// sourcesOf lists the sources of all builds. Each build has one.
func sourcesOf(inv *inventory) []sourcePackage {
	sources := make([]sourcePackage, len(inv.builds))
	for i, b := range inv.builds {
		sources[i] = sourcePackage{
			numbered: b.numbered, Name: b.Name, Version: b.Version, Distribution: b.Distribution, Release: b.Release, Status: b.Status,
			BuildID: b.ID, LastSeen: b.StartedAt, SeenInLastSync: true, Insecure: b.Insecure,
		}
	}
	return sources
}

// buildV1 finds one of the packages of the build that a path names.
func buildV1(inv *inventory, r *http.Request) (binaryPackage, error) {
	id, err := numberIn(r, "id")
	i := slices.IndexFunc(inv.packages, func(p binaryPackage) bool { return p.BuildID == id })
	if err != nil || i < 0 {
		return binaryPackage{}, ErrNotFound
	}
	return inv.packages[i], nil
}

// artifactV1 finds the package that a path names as an artifact of a build.
func artifactV1(inv *inventory, r *http.Request) (binaryPackage, error) {
	id, err := numberIn(r, "id")
	if err != nil {
		return binaryPackage{}, err
	}
	p, err := findByPathID(inv.packages, r, "artifact")
	if err != nil || p.BuildID != id {
		return binaryPackage{}, ErrNotFound
	}
	return p, nil
}

func (a *API) artifactsOfBuild(r *http.Request) ([]rebuildArtifact, error) {
	id, err := numberIn(r, "id")
	if err != nil {
		return nil, err
	}
	inv, err := a.inventory(r.Context())
	if err != nil {
		return nil, err
	}
	var artifacts []rebuildArtifact
	for _, p := range inv.packages {
		if p.BuildID == id {
			artifacts = append(artifacts, rebuildArtifact{
				numbered: p.numbered, Name: p.Name, HasDiffoscope: p.DiffoscopeLogID != nil, HasAttestation: p.AttestationLogID != nil, Status: p.Status, Insecure: p.Insecure,
			})
		}
	}
	if artifacts == nil {
		return nil, ErrNotFound
	}
	return artifacts, nil
}

func (a *API) buildArtifacts(r *http.Request) (any, error) { return a.artifactsOfBuild(r) }

func (a *API) buildArtifact(r *http.Request) (any, error) {
	artifacts, err := a.artifactsOfBuild(r)
	if err != nil {
		return nil, err
	}
	return findByPathID(artifacts, r, "artifact")
}

func (a *API) countBuilds(r *http.Request) (any, error) {
	inv, err := a.inventory(r.Context())
	if err != nil {
		return nil, err
	}
	queue, err := a.source.Queue(r.Context())
	if err != nil {
		return nil, err
	}
	var c countedBuilds
	for _, build := range filter(inv.builds, r.URL.Query()) {
		switch build.Status {
		case statusGood:
			c.Rebuilds.Good++
		case statusBad:
			c.Rebuilds.Bad++
		default:
			c.Rebuilds.Unknown++
		}
	}
	c.Jobs.Running = len(filter(queue, r.URL.Query()))
	return c, nil
}

// distinct returns a handler that lists the different values that packages have. The handler
// considers only the packages of the distribution and the release that the path names.
func (a *API) distinct(value func(binaryPackage) string) Handler {
	return func(r *http.Request) (any, error) {
		inv, err := a.inventory(r.Context())
		if err != nil {
			return nil, err
		}
		values := map[string]bool{}
		for _, p := range inv.packages {
			distribution := r.PathValue("distribution")
			release := r.PathValue("release")
			if (distribution == "" || distribution == p.Distribution) && (release == "" || release == p.Release) {
				values[value(p)] = true
			}
		}
		// Append to an empty slice, so that the JSON for no values is [] and not null.
		return append([]string{}, slices.Sorted(maps.Keys(values))...), nil
	}
}

// Records on one page of a list.
const (
	defaultRecords = 1000
	maxRecords     = 10000
)

// numbered is embedded in each record to give it an ID. rebuilderd's clients store IDs in
// 32 bits.
type numbered struct {
	ID int32 `json:"id"`
}

func (n numbered) number() int32 { return n.ID }

type record interface{ number() int32 }

// resultPage is one page of a list.
type resultPage[T record] struct {
	Total   int `json:"total"` // records on all pages
	Records []T `json:"records"`
}

// recordFilters are the JSON members by which a list can be filtered.
var recordFilters = []string{"distribution", "release", "component", "architecture", "name", "version", "source_name", "status"}

// column returns a function that reads the field of T whose JSON tag is exactly name, as
// text. Numbers are padded with zeros, so that they sort correctly. column returns false if
// T has no such field; it does not search embedded structs.
func column[T record](name string) (func(*T) string, bool) {
	recordType := reflect.TypeFor[T]()
	for i := range recordType.NumField() {
		if recordType.Field(i).Tag.Get("json") != name {
			continue
		}
		return func(r *T) string {
			v := reflect.ValueOf(r).Elem().Field(i)
			if v.Kind() == reflect.Pointer {
				if v.IsNil() {
					return ""
				}
				v = v.Elem()
			}
			switch {
			case v.Kind() == reflect.String: // a fast path for the most common kind
				return v.String()
			case v.CanInt():
				return fmt.Sprintf("%010d", v.Int())
			}
			return fmt.Sprint(v)
		}, true
	}
	return nil, false
}

// filter returns the records that match all of the recordFilters in q. It ignores a filter
// that T has no field for.
func filter[T record](all []T, q url.Values) []T {
	for _, name := range recordFilters {
		value, ok := column[T](name)
		if !ok || !q.Has(name) {
			continue
		}
		var matching []T
		for i := range all {
			if value(&all[i]) == q.Get(name) {
				matching = append(matching, all[i])
			}
		}
		all = matching
	}
	return all
}

// sorted returns the records ordered by value and then by ID. It does not modify all, but
// may return it.
func sorted[T record](all []T, value func(*T) string) []T {
	type place struct {
		value string
		id    int32
		at    int
	}
	places := make([]place, len(all))
	for i := range all {
		places[i] = place{value(&all[i]), all[i].number(), i}
	}
	order := func(a, b place) int {
		if c := cmp.Compare(a.value, b.value); c != 0 {
			return c
		}
		return cmp.Compare(a.id, b.id)
	}
	if slices.IsSortedFunc(places, order) {
		return all
	}
	slices.SortFunc(places, order)
	out := make([]T, len(all))
	for i, p := range places {
		out[i] = all[p.at]
	}
	return out
}

// pageOf filters and sorts all as q says, and returns the requested page. The parameters
// "after" and "before" name a record by its ID. They refer to the ascending order, even if
// the direction is descending.
func pageOf[T record](all []T, q url.Values) (resultPage[T], error) {
	all = filter(all, q)
	page := resultPage[T]{Total: len(all), Records: []T{}}
	limit, err := numberOf(q, "limit", defaultRecords)
	if err != nil {
		return page, err
	}
	if limit < 1 || limit > maxRecords {
		return page, badRequest("The limit must be from 1 to %d.", maxRecords)
	}
	descending := q.Get("direction") == "Descending"
	if d := q.Get("direction"); d != "" && d != "Ascending" && !descending {
		return page, badRequest("The direction must be Ascending or Descending.")
	}
	sort := q.Get("sort")
	// By default all records have the same value, so they are sorted by ID alone.
	value := func(*T) string { return "" }
	if sort != "" && sort != "id" {
		var ok bool
		value, ok = column[T](sort)
		if !ok {
			return page, badRequest("These records have no member %q to sort by.", sort)
		}
	}
	all = sorted(all, value)
	// Cut the list at each bound. i becomes the index of the first record to keep for
	// "after", and of the first record to drop for "before".
	for _, bound := range []string{"after", "before"} {
		if !q.Has(bound) {
			continue
		}
		id, err := numberOf(q, bound, 0)
		if err != nil {
			return page, err
		}
		i := slices.IndexFunc(all, func(r T) bool { return r.number() == id })
		switch {
		// The record is gone, but in a list that is sorted by ID, its place is still known.
		case i < 0 && (sort == "" || sort == "id"):
			i, _ = slices.BinarySearchFunc(all, id, func(r T, id int32) int { return cmp.Compare(r.number(), id) })
		case i < 0:
			// An empty page would look like the end of the list.
			return page, badRequest("No record has the id %d any more: the list has changed. Begin again with the first page.", id)
		case bound == "after":
			i++
		}
		if bound == "after" {
			all = all[i:]
		} else {
			all = all[:i]
		}
	}
	if descending {
		all = slices.Clone(all)
		slices.Reverse(all)
	}
	page.Records = append(page.Records, all[:min(int(limit), len(all))]...)
	return page, nil
}

// numberOf returns the query parameter name as a number, or fallback if it is absent.
func numberOf(q url.Values, name string, fallback int32) (int32, error) {
	if !q.Has(name) {
		return fallback, nil
	}
	const decimal, bits = 10, 32
	n, err := strconv.ParseInt(q.Get(name), decimal, bits)
	if err != nil {
		return 0, badRequest("The parameter %s must be a 32-bit number.", name)
	}
	return int32(n), nil
}

// numberIn returns the path parameter name as a number, or [ErrNotFound] if it is not a
// 32-bit number.
func numberIn(r *http.Request, name string) (int32, error) {
	const decimal, bits = 10, 32
	n, err := strconv.ParseInt(r.PathValue(name), decimal, bits)
	if err != nil {
		return 0, ErrNotFound
	}
	return int32(n), nil
}
