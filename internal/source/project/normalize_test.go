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
		rules   project.Rules
		refusal string
	}{
		{command + "normalize: [a]", project.Rules2, ""},
		{command + "normalize: [a]", project.Rules1, "normalize"},
		{command + "normalize: [../a]", project.Rules2, "leaves the checkout"},
		{command + "normalize: ['[^a]']", project.Rules2, "[^ is not supported"},
		{"normalize: [a]", project.Rules2, "no command"},
	} {
		p, err := project.Read(t.Context(), fstest.MapFS{project.FileName: {Data: []byte(c.file)}}, c.rules)
		switch {
		case (err == nil) != (c.refusal == ""), err != nil && !strings.Contains(err.Error(), c.refusal):
			t.Errorf("%q: got %v, want %q", c.file, err, c.refusal)
		case err == nil && !slices.Equal(p.Packages(), []string{"git", "python3", "zstd"}):
			t.Errorf("%q requires %q", c.file, p.Packages())
		}
	}
}
