package scaffold

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/scaffold/yamlnode"
)

const gitLabFile = ".gitlab-ci.yml"

var (
	// publishes matches the commands and actions that publish a package.
	publishes = regexp.MustCompile(upload.String() + `|\b(npm|yarn|pnpm|bun|lerna|changeset|cargo|uv|poetry|hatch|flit|pdm|maturin)( \S+){0,3} publish\b|` +
		`(npm|pypi|clean)-publish|semantic-release|changesets/action|release-plz|twine upload|gem push|packages/generic`)
	// mayRelease matches signs of a job for tags or releases. A file that matches neither
	// it nor publishes is not parsed.
	mayRelease      = regexp.MustCompile(`\b(tags|release|include|CI_COMMIT_TAG)\b`)
	forTags         = regexp.MustCompile(`\Atags\z|CI_COMMIT_TAG|refs/tags/|ref_type == .tag`)
	usesReprosign   = regexp.MustCompile(`\breprosign (build|submit)\b`)
	uploadsArtifact = regexp.MustCompile(`upload-artifact`)
)

// noteReleaseJobs compares the draft of a build file with the project's release jobs in
// GitHub Actions and GitLab CI. It adds notes on the parts that the draft does not seem to
// reproduce, except those known to be harmless, so that the maintainer can copy what
// affects the released files.
func (d *draft) noteReleaseJobs(t *tree) {
	top := t
	if t.subdirectory != "" {
		top = &tree{Source: Source{Tree: t.top}}
	}
	for _, file := range append(top.list(".github/workflows", "*.y*ml"), gitLabFile) {
		code := top.code(file)
		if !publishes.MatchString(code) && !mayRelease.MatchString(code) {
			continue
		}
		config, err := yamlnode.Parse(top.text(file))
		if err != nil {
			d.warnf("%s was not read, so check yourself what it does for a release: %v", words.Plain(file), err)
			continue
		}
		r := newJobReader(d, top, file, t.subdirectory)
		if file == gitLabFile {
			r.readGitLab(config)
		} else {
			r.readGitHub(config)
		}
		for _, line := range slices.Sorted(maps.Keys(r.unsupported)) {
			d.notef("not followed: %s:%d: %s", words.Plain(file), line, words.And(r.unsupported[line]))
		}
		if len(r.unsupported) > 0 {
			d.omitf("left out: parts of the release job in %s; if they change the released files, add them to command", words.Plain(file))
		}
	}
	if t.err == nil {
		t.err = top.err
	}
}

// jobReader reads the release jobs in one file of GitHub Actions or GitLab CI, and collects
// the steps and settings that the draft does not reproduce.
type jobReader struct {
	draft *draft
	top   *tree // the whole repository
	file  string
	// dir is the project's directory in the repository, or "".
	dir string
	// unsupported holds the descriptions of those steps and settings, by line number.
	unsupported map[int][]string

	// These maps cache results and suppress repetitions, because YAML aliases can lead to
	// the same node many times.
	mentioned map[search]bool
	// scripts caches the results of readScript.
	scripts  map[*yamlnode.Node]bool
	visited  map[*yamlnode.Node]bool
	reported map[string]bool
	// goFiles has the Go version in each file that a go-version-file input names.
	goFiles map[string]goChoice
}

// search is the cache key of [jobReader.mentions].
type search struct {
	node    *yamlnode.Node
	pattern *regexp.Regexp
}

func newJobReader(d *draft, top *tree, file, dir string) *jobReader {
	return &jobReader{
		draft: d, top: top, file: file, dir: dir, unsupported: map[int][]string{}, goFiles: map[string]goChoice{},
		mentioned: map[search]bool{}, scripts: map[*yamlnode.Node]bool{}, visited: map[*yamlnode.Node]bool{}, reported: map[string]bool{},
	}
}

// report records that the draft does not reproduce the node at. kind and text describe it,
// as in: the command "make docs".
func (r *jobReader) report(at *yamlnode.Node, kind, text string) {
	what := fmt.Sprintf("the %s %.100q", kind, text)
	if key := fmt.Sprint(at.Line, what); !r.reported[key] {
		r.reported[key] = true
		r.unsupported[at.Line] = append(r.unsupported[at.Line], what)
	}
}

// firstVisit reports whether the node exists, and is read for the first time.
func (r *jobReader) firstVisit(n *yamlnode.Node) bool {
	first := n != nil && !r.visited[n]
	r.visited[n] = true
	return first
}

// mentions reports whether a pattern matches a text in or below a node.
func (r *jobReader) mentions(n *yamlnode.Node, pattern *regexp.Regexp) bool {
	found, known := r.mentioned[search{n, pattern}]
	if known || n == nil {
		return found
	}
	children := slices.AppendSeq(slices.Clone(n.List), maps.Values(n.Members))
	found = pattern.MatchString(n.Scalar) || slices.ContainsFunc(children, func(child *yamlnode.Node) bool { return r.mentions(child, pattern) })
	r.mentioned[search{n, pattern}] = found
	return found
}

// reportUnknownKeys reports each key of n that is not in known, a space-separated list.
func (r *jobReader) reportUnknownKeys(n *yamlnode.Node, kind, known string) {
	for _, key := range n.Keys() {
		if !slices.Contains(strings.Fields(known), key) {
			r.report(n.Get(key), kind, key)
		}
	}
}

// releaseJobs returns the jobs for which isRelease or providesFiles is true, or nil if
// isRelease is true for none. providesFiles selects the jobs that may build files for a
// release job. It ignores jobs that already run reprosign.
func (r *jobReader) releaseJobs(jobs *yamlnode.Node, isRelease, providesFiles func(job *yamlnode.Node) bool) []*yamlnode.Node {
	var found []*yamlnode.Node
	anyReleases := false
	for _, name := range jobs.Keys() {
		job := jobs.Get(name)
		switch {
		case r.mentions(job, usesReprosign):
		case isRelease(job):
			anyReleases = true
			found = append(found, job)
		case providesFiles(job):
			found = append(found, job)
		}
	}
	if !anyReleases {
		return nil
	}
	return found
}

// readGitHub reads the release jobs of a GitHub workflow. A job counts as a release job if
// the workflow runs only for releases or tags, if the job publishes a package, or if its
// condition tests for a tag. If there is such a job, the jobs that upload an artifact or
// call another workflow are read too.
func (r *jobReader) readGitHub(workflow *yamlnode.Node) {
	push := workflow.Get("on").Get("push")
	onRelease := workflow.Get("on").Get("release") != nil || slices.Contains(workflow.Get("on").Texts(), "release")
	// A workflow that also runs for branches or pull requests is mostly tests.
	onlyReleases := (onRelease || push.Get("tags") != nil) && push.Get("branches") == nil && workflow.Get("on").Get("pull_request") == nil
	jobs := r.releaseJobs(workflow.Get("jobs"),
		func(job *yamlnode.Node) bool {
			return onlyReleases || r.mentions(job, publishes) || r.mentions(job.Get("if"), forTags)
		},
		func(job *yamlnode.Node) bool { return r.mentions(job, uploadsArtifact) || job.Get("uses") != nil })
	for _, job := range jobs {
		for _, level := range []*yamlnode.Node{workflow, job} {
			r.readVariables(level.Get("env"))
			r.readDirectory(level.Get("defaults").Get("run").Get("working-directory"))
		}
		r.reportUnknownKeys(job, "setting", "name if needs runs-on permissions environment concurrency timeout-minutes continue-on-error outputs secrets env defaults steps uses")
		if called := job.Get("uses"); called != nil {
			r.report(called, "workflow", called.Scalar)
		}
		r.readGoImage(job, job.Get("container"))
		for _, step := range job.Get("steps").Items() {
			r.readStep(workflow, job, step)
		}
	}
}

func (r *jobReader) readStep(workflow, job, step *yamlnode.Node) {
	if !r.firstVisit(step) {
		return
	}
	if step.Get("uses") != nil {
		r.readAction(step)
		r.readSetupGo(workflow, job, step)
	} else if !r.readScript(step.Get("run")) {
		return // The script is harmless, so its directory and variables do not matter.
	}
	r.readDirectory(step.Get("working-directory"))
	r.readVariables(step.Get("env"))
}

// readGitLab reads the release jobs of a .gitlab-ci.yml. A job counts as a release job if
// it has the key "release", publishes a package, or has rules that mention tags. If there
// is such a job, the jobs that keep artifacts are read too.
func (r *jobReader) readGitLab(config *yamlnode.Node) {
	if included := config.Get("include"); included != nil { // The release job may be there.
		r.report(included, "setting", "include")
	}
	// Jobs are top-level keys beside other settings. GitLab's job templates count as jobs,
	// since extends is not resolved.
	gitLabJobs := &yamlnode.Node{Members: map[string]*yamlnode.Node{}}
	for _, name := range config.Keys() {
		if job := config.Get(name); job.Get("script", "extends", "trigger", "release", "run") != nil && name != "variables" {
			gitLabJobs.Members[name] = job
		}
	}
	jobs := r.releaseJobs(gitLabJobs,
		func(job *yamlnode.Node) bool {
			return job.Get("release") != nil || r.mentions(job, publishes) || r.mentions(job.Get("rules", "only"), forTags)
		},
		func(job *yamlnode.Node) bool { return job.Get("artifacts").Get("paths") != nil })
	for _, job := range jobs {
		for _, level := range []*yamlnode.Node{config, config.Get("default"), job} {
			r.readVariables(level.Get("variables"))
			r.readScript(level.Get("before_script"))
			r.readScript(level.Get("after_script"))
			if image := level.Get("image"); image != nil {
				r.report(image, "image", image.Scalar+image.Text("name"))
			}
		}
		r.readGoImage(job, cmp.Or(job.Get("image"), config.Get("default").Get("image"), config.Get("image")))
		r.readScript(job.Get("script"))
		for _, rule := range job.Get("rules").Items() {
			r.readVariables(rule.Get("variables"))
		}
		r.reportUnknownKeys(job, "setting", "stage rules only except when needs dependencies tags cache artifacts environment id_tokens "+
			"allow_failure interruptible resource_group retry timeout image variables before_script script after_script")
	}
}
