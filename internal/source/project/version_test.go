package project_test

import (
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestOnlyTheSuffixesOfFinalVersionsCanBeDropped(t *testing.T) {
	t.Parallel()
	for _, tag := range []string{"1.0-RELEASE", "v1.0-final", "HELLO_1_0-RELEASE"} {
		testkit.Check(t, project.CheckTagVersion(tag, "1.0"))
	}
	for _, tag := range []string{"1.0-rc1", "1.0-SNAPSHOT", "1.0-PRE-RELEASE", "1.0-not-final", "1.0-final2", "1.0-final-final", "1.0.Final", "1.1-final"} {
		wantError(t, project.CheckTagVersion(tag, "1.0"), "names version")
	}
	_, err := project.Read(t.Context(), fstest.MapFS{project.FileName: {Data: []byte("tag_suffix: -rc1")}}, project.NewestRules)
	wantError(t, err, "cannot be dropped")
}
