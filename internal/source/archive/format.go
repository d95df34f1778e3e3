package archive

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest/policy"
)

// format is all that differs between the archives of package managers.
type format struct {
	name    policy.IndexFormat
	urlType string // of its package URLs

	open func(context.Context, Config) (Catalog, error)
	// isLocal reports whether a path describes a build in this format.
	isLocal func(path string) bool
	// complete checks and completes a target. arg is its package URL, or its path.
	complete func(t *Target, arg string) error
	// checkForAll, if not nil, checks that a configuration serves for any source of the archives.
	checkForAll func(Config) error
}

// errNotSet is wrapped by the error of checkForAll if the user has not tried to configure the format.
var errNotSet = errors.New("not set")

var formats = []format{
	{name: policy.IndexApt, urlType: "deb", open: opener(OpenApt), isLocal: isBuildInfo, complete: completeForApt},
	{name: policy.IndexPacman, urlType: "alpm", open: opener(OpenPacman), isLocal: hasPKGBUILD, complete: completeForPacman, checkForAll: checkPackagingURL},
}

func formatNamed(name policy.IndexFormat) (format, error) {
	for _, f := range formats {
		if f.name == name {
			return f, nil
		}
	}
	return format{}, fmt.Errorf("unknown archive format %q; a newer version of reprosign may support it", name)
}

// opener adapts the constructor of a catalog.
func opener[C Catalog](open func(context.Context, Config) (C, error)) func(context.Context, Config) (Catalog, error) {
	return func(ctx context.Context, c Config) (Catalog, error) {
		catalog, err := open(ctx, c)
		if err != nil {
			return nil, err
		}
		return catalog, nil
	}
}
