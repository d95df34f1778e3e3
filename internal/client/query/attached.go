package query

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/derive"
)

// FileTarget returns the target for a file or a pipe, which it hashes.
func FileTarget(path string) (Target, error) {
	f, err := userfile.Open(path)
	if err != nil {
		return Target{}, err
	}
	defer f.Close()
	t := Target{Given: path}
	if !userfile.IsPiped(path) {
		t.File = path
	}
	if t.Digest, _, err = osfile.ReadDigest(f); err != nil {
		return Target{}, fmt.Errorf("hashing %s: %w", path, err)
	}
	if file, unfit := derive.ReadSigned(f); unfit == nil && file.LooksAttached() {
		t.Derived, _, err = osfile.ReadDigest(file.Value())
		return t, err
	}
	t.document, err = readDocument(f)
	return t, err
}

// Withdrawable returns the decided releases that hold the target, and the withdrawals that cover it.
// Unless a release has these very bytes, a file with an attached signature also stands for the one
// that was built.
func (t Target) Withdrawable(ctx context.Context, c Coordinator) (*bus.Withdrawable, error) {
	own, err := c.Withdrawable(ctx, t.Digest)
	if err != nil || t.Derived.IsZero() || len(own.Holders) > 0 {
		return own, err
	}
	built, err := c.Withdrawable(ctx, t.Derived)
	if err != nil {
		return nil, err
	}
	built.Withdrawals = append(built.Withdrawals, own.Withdrawals...)
	return built, nil
}

// findAttached returns the newest release that decided the derived value of a signed file, if possible
// under its name. The request for a status knows only files as they were built.
func (t Target) findAttached(ctx context.Context, c Coordinator) (*bus.ReleaseStatus, error) {
	if t.File == "" { // it could not be compared with the evidence afterwards
		return nil, fmt.Errorf("%s has an attached signature; name the file itself, not a pipe", t.Given)
	}
	found, err := c.Withdrawable(ctx, t.Derived)
	if err != nil {
		return nil, err
	}
	var newest *bus.ReleaseStatus
	for _, h := range slices.Backward(found.Holders) {
		s, err := Submitted(h.Release, attest.Digest{}).Find(ctx, c)
		if err != nil || slices.ContainsFunc(s.Artifacts, func(a bus.ArtifactStatus) bool { return a.Name == filepath.Base(t.File) }) {
			return s, err
		}
		newest = cmp.Or(newest, s)
	}
	if newest == nil {
		return nil, fmt.Errorf("%s: %w", t.Given, ErrUnknown)
	}
	return newest, nil
}
