package rebuilderd

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

const (
	// V0 is the path prefix of version 0 of rebuilderd's API. rebuilderd is another
	// project's rebuilder, whose API the dashboard imitates.
	V0 = "/api/v0/"
	// maxCachedBytes limits the size of the responses that an inventory caches, in bytes. It
	// allows for all of Debian in both encodings, and some filtered lists.
	maxCachedBytes = 128 << 20
	// maxBody bounds the body of a request, in bytes.
	maxBody = 1024
	// maxActive bounds the active builds that [API.countPackages] lists.
	maxActive = 1000
)

func (a *API) routesV0(serve func(string, Handler)) {
	serve(V0+"pkgs/list", a.packageList)
	serve(V0+"builds/{id}/log", a.fileOf(buildV0, a.rebuildLog))
	serve(V0+"builds/{id}/diffoscope", a.fileOf(buildV0, a.diffoscope))
	serve(V0+"builds/{id}/attestation", a.fileOf(buildV0, a.attestation))
	serve(V0+"dashboard", a.countPackages)
	serve(V0+"workers", a.workersV0)
	serve(V0+"public-keys", a.linkKeys)
}

// buildV0 finds the package that a path names. In version 0 a build has one attestation and
// one output of diffoscope, so each package is a build of its own.
func buildV0(inv *inventory, r *http.Request) (binaryPackage, error) {
	return findByPathID(inv.packages, r, "id")
}

// packageV0 is a binaryPackage in version 0.
type packageV0 struct {
	Name           string  `json:"name"`
	Version        string  `json:"version"`
	Status         string  `json:"status"`
	Distro         string  `json:"distro"`
	Suite          string  `json:"suite"`
	Architecture   string  `json:"architecture"`
	ArtifactURL    string  `json:"artifact_url"`
	BuildID        int32   `json:"build_id"`
	BuiltAt        *string `json:"built_at"`
	HasDiffoscope  bool    `json:"has_diffoscope"`
	HasAttestation bool    `json:"has_attestation"`
	Insecure       bool    `json:"insecure,omitzero"`
	// Reproduction says whether two builds of the package's release agree. The status GOOD
	// alone does not tell that.
	Reproduction pkgstatus.Comparison `json:"comparison,omitzero"`
}

// packageList serves the packages that match the query's filters.
func (a *API) packageList(r *http.Request) (any, error) {
	inv, err := a.inventory(r.Context())
	if err != nil {
		return nil, err
	}
	// Version 0 has other names for two filters.
	q := r.URL.Query()
	wanted := url.Values{}
	for name, column := range map[string]string{
		"name": "name", "status": "status", "distro": "distribution", "suite": "release", "architecture": "architecture",
	} {
		if q.Has(name) {
			wanted.Set(column, q.Get(name))
		}
	}
	return inv.list(r, wanted)
}

// list returns the response with the packages that match wanted, from the inventory's cache
// if possible.
func (inv *inventory) list(r *http.Request, wanted url.Values) (response.File, error) {
	key := fmt.Sprintf("%t %s", response.AcceptsGzip(r.Header.Get("Accept-Encoding")), wanted.Encode())
	inv.mu.Lock()
	defer inv.mu.Unlock()
	if f, ok := inv.lists[key]; ok {
		return f, nil
	}
	packages := []packageV0{}
	for _, p := range filter(inv.packages, wanted) {
		packages = append(packages, packageV0{
			Name: p.Name, Version: p.Version, Status: p.Status, Distro: p.Distribution, Suite: p.Release, Architecture: p.Architecture,
			ArtifactURL: p.URL, BuildID: p.ID, BuiltAt: p.builtAt, HasDiffoscope: p.DiffoscopeLogID != nil, HasAttestation: p.AttestationLogID != nil,
			Insecure: p.Insecure, Reproduction: p.Reproduction,
		})
	}
	data, err := json.Marshal(packages)
	if err != nil {
		return response.File{}, err
	}
	f, err := response.File{Data: data, ContentType: response.TypeJSON, Cache: response.CacheCheck, Modified: inv.changed}.Compressed(r)
	if err != nil {
		return response.File{}, err
	}
	f.ETag = f.Tag()
	// Cache the list if there is room. Do not cache lookups by name or empty results,
	// because clients can make any number of those.
	if inv.size+len(f.Data) <= maxCachedBytes && !wanted.Has("name") && len(packages) > 0 {
		inv.size += len(f.Data)
		inv.lists[key] = f
	}
	return f, nil
}

// countPackages serves rebuilderd's dashboard: the packages of each suite counted by
// status, and the queue.
func (a *API) countPackages(r *http.Request) (any, error) {
	inv, err := a.inventory(r.Context())
	if err != nil {
		return nil, err
	}
	queue, err := a.source.Queue(r.Context())
	if err != nil {
		return nil, err
	}
	type suite struct {
		Good    int `json:"good"`
		Unknown int `json:"unknown"`
		Bad     int `json:"bad"`
	}
	suites := map[string]*suite{}
	for _, p := range inv.packages {
		s := suites[p.Release]
		if s == nil {
			s = &suite{}
			suites[p.Release] = s
		}
		switch p.Status {
		case statusGood:
			s.Good++
		case statusBad:
			s.Bad++
		default:
			s.Unknown++
		}
	}
	return struct {
		Suites map[string]*suite `json:"suites"`
		Active []jobV0           `json:"active_builds"`
		Queue  int               `json:"queue_length"`
		Now    *string           `json:"now"`
	}{suites, jobsV0(queue[:min(maxActive, len(queue))]), len(queue), naiveTime(attest.At(time.Now()))}, nil
}

// jobV0 is a Job in version 0.
type jobV0 struct {
	ID        int32   `json:"id"`
	Source    groupV0 `json:"pkgbase"`
	Version   string  `json:"version"`
	QueuedAt  *string `json:"queued_at"`
	WorkerID  *int32  `json:"worker_id"`
	StartedAt *string `json:"started_at"`
	LastPing  *string `json:"last_ping"`
}

// groupV0 is a source package in version 0, which calls it a pkgbase.
type groupV0 struct {
	Name         string     `json:"name"`
	Version      string     `json:"version"`
	Distro       string     `json:"distro"`
	Suite        string     `json:"suite"`
	Architecture string     `json:"architecture"`
	InputURL     string     `json:"input_url"`
	Artifacts    []struct{} `json:"artifacts"` // always empty, because the files are not known before they are built
}

func jobsV0(queue []Job) []jobV0 {
	jobs := make([]jobV0, len(queue))
	for i, j := range queue {
		jobs[i] = jobV0{ID: j.ID, Version: j.Version, QueuedAt: j.QueuedAt, StartedAt: j.StartedAt, Source: groupV0{
			Name: j.Name, Version: j.Version, Distro: j.Distribution, Suite: j.Release, Architecture: j.Architecture, InputURL: j.URL, Artifacts: []struct{}{},
		}}
	}
	return jobs
}

// QueueV0 lists the jobs of the queue (see [Jobs]), up to the limit in the request's JSON
// body.
func (a *API) QueueV0(w http.ResponseWriter, r *http.Request) (any, error) {
	var request struct {
		Limit *int `json:"limit"`
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil || json.Unmarshal(body, &request) != nil || request.Limit != nil && *request.Limit < 0 {
		return nil, badRequest(`The body must be JSON such as {"limit": 25}, or {} for no limit.`)
	}
	queue, err := a.source.Queue(r.Context())
	if err != nil {
		return nil, err
	}
	if request.Limit != nil {
		queue = queue[:min(*request.Limit, len(queue))]
	}
	return struct {
		Now   *string `json:"now"`
		Queue []jobV0 `json:"queue"`
	}{naiveTime(attest.At(time.Now())), jobsV0(queue)}, nil
}

// workersV0 lists the rebuilders by their names, in place of keys and addresses.
func (a *API) workersV0(r *http.Request) (any, error) {
	workers, err := a.workers(r.Context())
	if err != nil {
		return nil, err
	}
	type workerV0 struct {
		Key      string  `json:"key"`
		Address  string  `json:"addr"`
		Status   *string `json:"status"`
		LastPing string  `json:"last_ping"`
		Online   bool    `json:"online"`
	}
	list := make([]workerV0, len(workers))
	for i, w := range workers {
		list[i] = workerV0{Key: w.Name, LastPing: w.LastPing, Online: w.IsOnline}
	}
	return list, nil
}
