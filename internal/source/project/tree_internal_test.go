package project

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// crowded is a tree in which the directory "many" has as many entries as may be read in four listings.
type crowded struct {
	fstest.MapFS

	entries []fs.DirEntry
}

func newCrowded(t *testing.T) crowded {
	t.Helper()
	tree := fstest.MapFS{"go.mod": {Data: []byte("module example.org/hello\n")}, "many/file": {}}
	one, err := tree.ReadDir("many")
	if err != nil {
		t.Fatal(err)
	}
	return crowded{tree, slices.Repeat(one, maxReadNames/4)}
}

func (c crowded) ReadDir(name string) ([]fs.DirEntry, error) {
	if name == "many" {
		return c.entries, nil
	}
	all, err := c.MapFS.ReadDir(name)
	return slices.Repeat(all, 5), err // as if there were links to it
}

func TestTheWorkOnATreeIsBounded(t *testing.T) {
	t.Parallel()
	tree := newCrowded(t)
	_, reading := Read(t.Context(), tree, NewestRules)
	_, finding := (&Project{outputs: []string{"*/none"}}).FindOutputs(t.Context(), tree, "hello", "1")
	_, nearLimit := fs.ReadFile(&meteredFS{ctx: t.Context(), tree: tree, bytes: maxReadBytes - 1}, "go.mod")
	for i, err := range []error{reading, finding, nearLimit} {
		if err == nil || !strings.Contains(err.Error(), "would have to be read") {
			t.Errorf("%d: %v", i, err)
		}
	}
}

func TestTheWorkOnATreeEndsWithItsContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	tree := fstest.MapFS{"file": {Mode: 0o644}}
	_, reading := Read(ctx, tree, NewestRules)
	_, finding := (&Project{outputs: []string{"file"}}).FindOutputs(ctx, tree, "hello", "1")
	if !errors.Is(reading, context.Canceled) || !errors.Is(finding, context.Canceled) {
		t.Errorf("got %v and %v", reading, finding)
	}
}
