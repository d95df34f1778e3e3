package scaffold_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// jobWithGo returns a release job that gives setup-go some inputs.
func jobWithGo(inputs string) string {
	return "on: release\nenv: {GO: 1.26.3}\njobs:\n  a: {steps: [{uses: actions/setup-go@v6, with: {" + inputs + "}}, {run: go build}]}\n"
}

func TestTheBuildGetsTheGoVersionOfTheReleaseJob(t *testing.T) {
	t.Parallel()
	const module = "module example.org/a\ngo 1.26.1\n"
	const testJob = "  test: {steps: [{uses: actions/setup-go@v6, with: {go-version: stable}}, {run: go test}]}\n"
	exact := jobWithGo("go-version: 1.26.4")
	for name, c := range map[string]struct {
		files files
		want  string
	}{
		"go-version":        {files{publishingJob: exact}, "go1.26.4"},
		"a variable":        {files{publishingJob: jobWithGo("go-version: '${{ env.GO }}'")}, "go1.26.3"},
		"the go line":       {files{publishingJob: jobWithGo("go-version-file: ./go.mod")}, "go1.26.1"},
		"a toolchain line":  {files{publishingJob: jobWithGo("go-version-file: go.mod"), "go.mod": module + "toolchain go1.26.5\n"}, "go1.26.5"},
		".go-version":       {files{publishingJob: jobWithGo("go-version-file: .go-version"), ".go-version": "1.26.2\r\n"}, "go1.26.2"},
		".tool-versions":    {files{publishingJob: jobWithGo("go-version-file: .tool-versions"), ".tool-versions": "nodejs 26.1.0\ngolang 1.26.2\n"}, "go1.26.2"},
		"beside a test job": {files{publishingJob: exact + testJob}, "go1.26.4"},
		"with goreleaser":   {files{publishingJob: exact, ".goreleaser.yml": "version: 2"}, "go1.26.4"},
		"with GOTOOLCHAIN":  {files{publishingJob: exact, ".goreleaser.yml": "env: [GOTOOLCHAIN=go1.26.6]"}, "go1.26.6"},
		"with platforms":    {files{publishingJob: exact, "Makefile": "GOOS=darwin GOARCH=arm64 go build\nGOOS=linux GOARCH=amd64 go build"}, "go1.26.4"},
		"a container":       {files{publishingJob: "on: release\njobs: {a: {container: {image: 'golang:1.26.4'}}}"}, "go1.26.4"},
		"GitLab": {
			files{".gitlab-ci.yml": "image: golang:1.26.2\na: {only: [tags], image: 'docker.io/golang:1.26.4-alpine', script: [go build]}"}, "go1.26.4",
		},
	} {
		t.Run(name, func(t *testing.T) {
			tree := files{"go.mod": module, "main.go": "package main\nfunc main() {}\n"}
			maps.Copy(tree, c.files)
			file, err := scaffold.Generate(t.Context(), sourceOf(tree), scaffold.Options{Archives: noArchives})
			testkit.Check(t, err)
			tree[project.FileName] = string(file.Text)
			p, err := project.Read(t.Context(), sourceOf(tree).Tree, project.NewestRules)
			testkit.Check(t, err)
			if got := p.Go.Toolchain(); got != c.want {
				t.Errorf("got %s, want %s with:\n%s", got, c.want, file.Text)
			}
		})
	}
}

func TestAGoVersionThatCannotBeTakenGetsAWarning(t *testing.T) {
	t.Parallel()
	const otherJob = "  b: {steps: [{uses: actions/setup-go@v6, with: {go-version: 1.26.5}}, {run: go build}]}\n"
	for job, want := range map[string]string{
		jobWithGo("go-version: 1.26"):               `a.yml:4 asks for Go "1.26", which is not one exact release`,
		jobWithGo("go-version: '${{ matrix.go }}'"): "not one exact release",
		jobWithGo("go-version-file: absent"):        "not one exact release",
		jobWithGo("go-version: 1.22.1"):             "the module requires go 1.24.0",
		jobWithGo("go-version: 1.26.4") + otherJob:  "a.yml:5 name different versions of Go",
	} {
		tree := maps.Clone(goProject)
		tree[publishingJob] = job
		file, err := scaffold.Generate(t.Context(), sourceOf(tree), scaffold.Options{Archives: noArchives})
		testkit.Check(t, err)
		expect(t, strings.Join(file.Warnings, "\n"), want, "the build uses go1.")
		expect(t, string(file.Text), "!toolchain")
	}
}

func TestAProjectThatIsNotBuiltWithGoGetsNoToolchain(t *testing.T) {
	t.Parallel()
	for _, tree := range []files{
		{"go.mod": "module example.org/a\ngo 1.24.0\n", "library.go": "package a\n"},
		{"go.mod": "module example.org/a\ngo 1.24.0\n", "configure.ac": "AM_INIT_AUTOMAKE", "Makefile.am": ""},
	} {
		tree[publishingJob] = jobWithGo("go-version: 1.26.4")
		expect(t, generated(t, tree, scaffold.Options{Archives: noArchives}), "!toolchain", "!error")
	}
}

func TestOnlyWhatCanChangeAWholeReleaseIsAWarning(t *testing.T) {
	t.Parallel()
	tree := maps.Clone(npmProject)
	tree[publishingJob] = "jobs: {a: {steps: [{run: ./strip}, {run: npm publish}]}}"
	file, err := scaffold.Generate(t.Context(), sourceOf(tree), scaffold.Options{Archives: noArchives})
	testkit.Check(t, err)
	expect(t, strings.Join(file.Warnings, "\n"), "parts of the release job", "!./strip")
	expect(t, strings.Join(file.Notes, "\n"), "./strip", "!parts of the release job")
}
