package scaffold

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAGoProgramGetsTheVersionAndPlatformsThatItsProjectSets(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ file, text, want string }{
		{".goreleaser.yml", "\ufeffdockers: [{}]\r\n", "\n# left out: container images"},
		{".goreleaser.yml", "checksum: {name_template: '{{.Tag}}.txt'}", "checksums: v$REPROSIGN_VERSION.txt"},
		{".goreleaser.yml", "checksum: {split: true}", `checksums: "*.sha256"`},
		{".config/goreleaser.yaml", "", "-X main.version=$REPROSIGN_VERSION"},
		{
			"Makefile", "P := $(shell go list -m)\nV ?= $(shell git describe)\nF = -s -w -X '$(P)/v.Version=$(V)' -X main.sha=`git rev-parse --short HEAD`",
			`"-s -w -X example.org/hello/v.Version=$REPROSIGN_TAG -X main.sha=$(printf %.7s $REPROSIGN_COMMIT)"`,
		},
		{"Makefile", "V = 1.2\nF = -X main.version=${V} -X main.user=$(USER) -X main.by=make", `"-X main.version=$REPROSIGN_VERSION -X main.by=make"`},
		{".github/workflows/release.yml", `run: go build -ldflags "-X main.version=${{ github.ref_name }}"`, `"-X main.version=$REPROSIGN_TAG"`},
		{"Makefile", "GOOS=linux GOARCH=arm go build\nGOARCH=arm64 GOOS=darwin go build", "platforms: [darwin/arm64, linux/arm]"},
		{"Makefile", "T = linux/s390x windows-386\ngox -ldflags '-X main.version=1'", "in linux/s390x windows/386; do"},
		{".github/workflows/release.yml", "goos: [linux, darwin]\ngoarch:\n- '386'\n- arm64", "[darwin/arm64, linux/386, linux/arm64]"},
		{"build.sh", `go build -ldflags "-X main.version=${TAG#v}"`, `"-X main.version=$REPROSIGN_VERSION"`},
	} {
		files := fstest.MapFS{"go.mod": {Data: []byte("module example.org/hello")}, "main.go": {Data: []byte("package main")}, c.file: {Data: []byte(c.text)}}
		d, err := draftGo(&tree{Source: Source{Tree: files, Name: "hello"}})
		testkit.Check(t, err)
		files[project.FileName] = &fstest.MapFile{Data: d.encode()}
		if _, err := project.Read(t.Context(), files, project.NewestRules); err != nil || !strings.Contains(string(d.encode()), c.want) {
			t.Errorf("%v; want %s in:\n%s", err, c.want, d.encode())
		}
	}
}
