//go:build long

package main

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongDemoSignsAndInstallsADebianPackage(t *testing.T) {
	s := runDemo(t, []string{goProgram + " signed", stampedName + " conflict", debianName + " signed"})
	if s.Repository == nil {
		t.Error("apt installed nothing")
	}
}

func TestLongDemoWithAllAlsoReleasesFromAGitTag(t *testing.T) {
	testkit.Require(t, testkit.Namespaces)
	s := runDemo(t, []string{goProgram + " signed", goProgram + " signed", stampedName + " conflict", debianName + " signed", projectName + " signed"}, "--all")
	if s.Repository == nil || s.Skipped != nil {
		t.Errorf("the repository is %+v, and the demo left out %q", s.Repository, s.Skipped)
	}
	signed := s.Releases[len(s.Releases)-1].Artifacts
	for _, name := range []string{"greeting-1.2-source.tar.gz", "greeting-1.2.tar.gz", "greeting-1.2-py3-none-any.whl"} {
		if !slices.ContainsFunc(signed, func(a artifactSummary) bool { return filepath.Base(a.File) == name }) {
			t.Errorf("%s is not among the signed files %v", name, signed)
		}
	}
}
