package project_test

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/internal/source/project"
)

func TestNormalizeAddsItsPackagesOrIsRefused(t *testing.T) {
	const command = "command: make\noutputs: [a]\n"
	for _, c := range []struct {
		file    string
		refusal string
	}{
		{command + "normalize: [a]", ""},
		{command + "normalize: [../a]", "leaves the checkout"},
		{command + "normalize: ['[^a]']", "[^ is not supported"},
		{"normalize: [a]", "no command"},
	} {
		p, err := project.Read(t.Context(), fstest.MapFS{project.FileName: {Data: []byte(c.file)}}, project.NewestRules)
		switch {
		case (err == nil) != (c.refusal == ""), err != nil && !strings.Contains(err.Error(), c.refusal):
			t.Errorf("%q: got %v, want %q", c.file, err, c.refusal)
		case err == nil && !slices.Equal(p.Packages(), []string{"git", "python3", "zstd"}):
			t.Errorf("%q requires %q", c.file, p.Packages())
		}
	}
}
