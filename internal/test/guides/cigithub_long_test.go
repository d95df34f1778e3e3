//go:build long

package guides_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cgi"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// pushPassword is the password of the Git repositories below http://[ciServer]/git/.
const pushPassword = "password-for-the-packages"

// fakeGitHub implements the parts of GitHub's API for releases and Pages that the workflows use.
type fakeGitHub struct {
	t    *testing.T
	home string // has the projects' Git repositories

	mu          sync.Mutex
	releases    []githubRelease
	latest      string     // the tag of the release that is marked as the latest
	pagesBranch string     // the source of the site; empty if Pages is off
	pagesResult string     // how the next build ends: built or errored
	newestBuild pagesBuild // zero before the first build
	nextStates  []pagesBuild
	builds      int
}

type githubRelease struct {
	Project    string `json:"-"`
	Tag        string `json:"tag_name"`
	Prerelease bool   `json:"prerelease"`
	MakeLatest string `json:"make_latest,omitempty"`
}

type pagesBuild struct {
	URL    string `json:"url"`
	Commit string `json:"commit"`
	Status string `json:"status"`
	Error  struct {
		Message string `json:"message,omitempty"`
	} `json:"error"`
}

// releaseReply describes any release.
const releaseReply = `{"url": "https://api.github.com/release", "upload_url": "https://uploads.github.com/assets{?name,label}",
	"assets": [{"name": "hello-1.0.txt", "url": "https://api.github.com/asset"}]}`

// newFakeGitHub adds the API to mux, and a Git server that requires [pushPassword] for a
// push.
func newFakeGitHub(t *testing.T, mux *http.ServeMux, home string) *fakeGitHub {
	g := &fakeGitHub{t: t, home: home, pagesBranch: "gh-pages", pagesResult: "built"}
	const project = "/repos/example/{project}/"
	for pattern, handler := range map[string]http.HandlerFunc{
		"POST /graphql":                          g.query,
		"POST " + project + "releases":           g.createRelease,
		"GET " + project + "releases":            g.listReleases,
		"GET " + project + "releases/tags/{tag}": g.getRelease,
		"PATCH /release":                         func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, releaseReply) },
		"DELETE /asset":                          func(http.ResponseWriter, *http.Request) {},
		"GET " + project + "git/ref/heads/{ref}": g.getBranch,
		"GET " + project + "pages":               g.getSite,
		"POST " + project + "pages/builds":       g.requestBuild,
		"GET " + project + "pages/builds":        g.listBuilds,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			g.mu.Lock()
			defer g.mu.Unlock()
			handler(w, r)
		})
	}
	mux.HandleFunc("/git/", g.serveGit)
	return g
}

func (g *fakeGitHub) setPages(branch, result string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.pagesBranch = branch
	g.pagesResult = result
}

func (g *fakeGitHub) latestTag() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.latest
}

// lastBuild returns the state of the newest Pages build that a job has seen.
func (g *fakeGitHub) lastBuild() pagesBuild {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.newestBuild
}

func (g *fakeGitHub) query(w http.ResponseWriter, r *http.Request) {
	if query, _ := io.ReadAll(r.Body); strings.Contains(string(query), "ref(") {
		fmt.Fprint(w, `{"data": {"repository": {"ref": {"id": "tag"}}}}`)
		return
	}
	fmt.Fprint(w, `{"data": {"repository": {}}}`) // there is no draft
}

func (g *fakeGitHub) hasRelease(project, tag string) bool {
	for _, release := range g.releases {
		if release.Project == project && release.Tag == tag {
			return true
		}
	}
	return false
}

func (g *fakeGitHub) createRelease(w http.ResponseWriter, r *http.Request) {
	release := githubRelease{Project: r.PathValue("project")}
	if err := json.NewDecoder(r.Body).Decode(&release); err != nil {
		g.t.Errorf("the request for a release: %v", err)
	}
	if want := strings.Contains(release.Tag, "-"); release.Prerelease != want {
		g.t.Errorf("%s is a pre-release: got %t, want %t", release.Tag, release.Prerelease, want)
	}
	// A pre-release cannot be the latest release. Any other release becomes it by default.
	if g.hasRelease(release.Project, release.Tag) || release.Prerelease && release.MakeLatest == "true" {
		http.Error(w, "{}", http.StatusUnprocessableEntity)
		return
	}
	g.releases = append(g.releases, release)
	if !release.Prerelease && release.MakeLatest != "false" {
		g.latest = release.Tag
	}
	fmt.Fprint(w, releaseReply)
}

func (g *fakeGitHub) listReleases(w http.ResponseWriter, r *http.Request) {
	// The job must disregard these three, although they sort after every version in the tests.
	list := []any{
		map[string]any{"tag_name": "v98.0", "draft": true},
		githubRelease{Tag: "v99.0-rc1", Prerelease: true},
		githubRelease{Tag: "website"},
	}
	for _, release := range g.releases {
		if release.Project == r.PathValue("project") {
			list = append(list, release)
		}
	}
	g.reply(w, list)
}

func (g *fakeGitHub) getRelease(w http.ResponseWriter, r *http.Request) {
	if !g.hasRelease(r.PathValue("project"), r.PathValue("tag")) {
		w.WriteHeader(http.StatusNotFound)
	}
	fmt.Fprint(w, releaseReply)
}

func (g *fakeGitHub) headOf(r *http.Request, branch string) string {
	out, err := exec.CommandContext(r.Context(), "git", "-C", filepath.Join(g.home, r.PathValue("project")), "rev-parse", "refs/heads/"+branch).Output()
	if err != nil {
		g.t.Errorf("%s: reading the branch %s: %v", r.URL, branch, err)
	}
	return strings.TrimSpace(string(out))
}

func (g *fakeGitHub) getBranch(w http.ResponseWriter, r *http.Request) {
	fmt.Fprintf(w, `{"object": {"sha": %q}}`, g.headOf(r, r.PathValue("ref")))
}

func (g *fakeGitHub) getSite(w http.ResponseWriter, _ *http.Request) {
	if g.pagesBranch == "" {
		http.Error(w, `{"message": "Not Found"}`, http.StatusNotFound)
		return
	}
	fmt.Fprintf(w, `{"build_type": "legacy", "source": {"branch": %q}}`, g.pagesBranch)
}

// requestBuild schedules the states that the next calls of listBuilds return. The first call still shows the earlier build.
func (g *fakeGitHub) requestBuild(w http.ResponseWriter, r *http.Request) {
	g.builds++
	running := pagesBuild{URL: fmt.Sprint("https://api.github.com/builds/", g.builds), Commit: g.headOf(r, g.pagesBranch), Status: "building"}
	ended := running
	ended.Status = g.pagesResult
	if ended.Status == "errored" {
		ended.Error.Message = "Page build failed."
	}
	g.nextStates = []pagesBuild{g.newestBuild, running, ended}
	fmt.Fprint(w, `{"status": "queued"}`)
}

func (g *fakeGitHub) listBuilds(w http.ResponseWriter, _ *http.Request) {
	if len(g.nextStates) > 0 {
		g.newestBuild = g.nextStates[0]
		g.nextStates = g.nextStates[1:]
	}
	list := []pagesBuild{}
	if g.newestBuild.URL != "" {
		list = append(list, g.newestBuild)
	}
	g.reply(w, list)
}

func (g *fakeGitHub) reply(w http.ResponseWriter, value any) {
	if err := json.NewEncoder(w).Encode(value); err != nil {
		g.t.Errorf("sending a reply: %v", err)
	}
}

func (g *fakeGitHub) serveGit(w http.ResponseWriter, r *http.Request) {
	_, password, _ := r.BasicAuth()
	if strings.HasSuffix(r.URL.String(), "git-receive-pack") && password != pushPassword {
		w.Header().Set("WWW-Authenticate", "Basic")
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	backend := &cgi.Handler{
		Path: testkit.Must(exec.LookPath("git")), Args: []string{"http-backend"}, Root: "/git",
		Env: []string{"GIT_PROJECT_ROOT=" + g.home, "HOME=" + g.home, "GIT_HTTP_EXPORT_ALL=1", "REMOTE_USER=job"},
	}
	backend.ServeHTTP(w, r)
}
