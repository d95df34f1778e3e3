package dashboard

import (
	"context"
	"errors"
	"net/http"

	"github.com/reprosign/reprosign/coordinator"
)

// fileOf answers with a file about the package that a path names. The file is read each
// time, so that the database decides whether it may be shown.
func (b *Board) fileOf(named func(*inventory, *http.Request) (binaryPackage, error), read func(context.Context, binaryPackage) (file, error)) fill {
	return func(r *http.Request) (any, error) {
		in, err := b.inventories.get(r.Context())
		if err != nil {
			return nil, err
		}
		p, err := named(in, r)
		if err != nil {
			return nil, err
		}
		f, err := read(r.Context(), p)
		if errors.Is(err, coordinator.ErrNotFound) {
			return nil, errNothing
		}
		return f, err
	}
}

// rebuildLog tells what each rebuilder made of a release, since there is no log of all of them.
func (b *Board) rebuildLog(ctx context.Context, p binaryPackage) (file, error) {
	v, err := b.reader.View(ctx, p.releaseID)
	if err != nil {
		return file{}, err
	}
	return file{data: logOf(v, p.Insecure), contentType: typeText, cache: cacheCheck}, nil
}

// diffoscope answers with the first comparison of two builds of a package.
func (b *Board) diffoscope(ctx context.Context, p binaryPackage) (file, error) {
	reader, ok := b.reader.(ExplainReader)
	if !ok || p.DiffoscopeLogID == nil {
		return file{}, errNothing
	}
	text, err := reader.Comparison(ctx, p.releaseID, p.comparison)
	return file{data: text, contentType: typeText, cache: cacheCheck}, err
}
