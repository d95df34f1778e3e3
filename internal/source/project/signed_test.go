package project_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
)

func TestASignedTagReleasesOnlyItsOwnSource(t *testing.T) {
	t.Parallel()
	check := func(tag string) error {
		return project.CheckSignedRelease(project.Choices{Source: "say-hello", Version: gitsource.TagVersion(tag), Tag: tag}, nil)
	}
	for _, tag := range []string{
		"1.2", "v1.2", "V.1.2", "v1.2-rc1", "r12", "release-1.2", "releases/v1.2", "REL_1_2", "stable",
		"say-hello-1.2", "say_hello/v1.2", "say-hello@1.2", "SAY_HELLO_1_2", "release/say-hello-1.2",
	} {
		if err := check(tag); err != nil {
			t.Errorf("%s: %v", tag, err)
		}
	}
	for _, tag := range []string{
		"sdk/v2.0.0", "helm-chart-2.0.0", "say-hello-sdk-2.0", "charts/say-hello-2.0", "hello-2.0", "say-hello2-1.0", "v2.0/sdk", "2.0/v1.0", "sdk/stable",
	} {
		wantError(t, check(tag), "another source")
	}
}

func TestASignedTagIsBuiltOnHostsOnlyIfTheSuiteHasNoPackages(t *testing.T) {
	t.Parallel()
	apt, pacman := []policy.Archive{{Format: policy.IndexApt}}, []policy.Archive{{Format: policy.IndexPacman}}
	for _, c := range []struct {
		onHosts, refused bool
		archives         []policy.Archive
	}{{true, true, apt}, {false, false, apt}, {true, false, pacman}, {true, false, nil}} {
		err := project.CheckSignedRelease(project.Choices{Source: "hello", Version: "1", Tag: "v1", OnHosts: c.onHosts}, c.archives)
		if (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
