package formats_test

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
)

// Find out how a published Debian package is built again.
func Example() {
	var archives []policy.Archive // from the policy's SuiteArchives

	ctx := context.Background()
	target, err := formats.ParseTarget("pkg:deb/debian/hello@2.10-5", "amd64", archive.Build{})
	if err != nil {
		panic(err)
	}
	catalog, err := formats.Open(ctx, target.Format, archive.Config{Archives: archives, Architecture: target.Machine, Cache: "/var/cache/reprosign"})
	if err != nil {
		panic(err)
	}
	defer catalog.Close()
	plans, err := catalog.Plan(ctx, target)
	if err != nil {
		panic(err)
	}
	for _, plan := range plans {
		fmt.Println(plan.Source, plan.Version, plan.Recipe.Parameters)
	}
}
