package project_test

import (
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/internal/source/project"
)

func TestAToolchainLineMayNameASeries(t *testing.T) {
	t.Parallel()
	tree := fstest.MapFS{
		"go.mod":  {Data: []byte("module hello\ngo 1.23\ntoolchain go1.24\n")},
		"main.go": {Data: []byte("package main\n")},
	}
	if p, err := project.Read(t.Context(), tree, project.NewestRules); err != nil || p.Go.Toolchain() != "go1.24.0" {
		t.Errorf("got %+v, %v", p, err)
	}
}
