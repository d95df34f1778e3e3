package main

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/userfile"
)

// publisherKey returns the key that requests are signed with.
func (a *app) publisherKey() (attest.SigningKey, error) {
	if a.settings.Role != string(bus.RolePublisher) {
		return attest.SigningKey{}, failure.Usagef("role is %q; only publishers submit", a.settings.Role)
	}
	if a.settings.Key == "" {
		return attest.SigningKey{}, failure.Usagef("no publisher key; give --key FILE or put it into the configuration file")
	}
	return config.LoadKey(a.settings.Key, a.settings.Name)
}

// wantedRelease is a release that is to be requested.
type wantedRelease struct {
	request attest.Request
	claim   *attest.Claim
	files   []publisher.File // that agents need and get from no URL
	try     archive.Try      // zero unless other ways to build may follow
}

// described returns the release that a recipe or a .dsc describes.
func (a *app) described(s submission, key attest.SigningKey) (wantedRelease, error) {
	w := wantedRelease{request: s.request}
	err := a.readSource(&w.request, s)
	if err != nil {
		return w, failure.New(failure.Usage, err)
	}
	if s.inputs != "" {
		if w.request.Inputs, err = userfile.Digest(s.inputs); err != nil {
			return w, err
		}
	}
	if w.claim, err = s.makeClaim(key, w.request); err != nil {
		return w, err
	}
	return w, w.check()
}

func (w *wantedRelease) check() error {
	if w.claim != nil {
		w.request.Claim = w.claim.Digest()
	}
	if err := errors.Join(w.request.Check(), checkRecipe(w.request, w.files...)); err != nil {
		return failure.New(failure.Usage, err)
	}
	return nil
}

// seal makes the signed request.
func (w *wantedRelease) seal(key attest.SigningKey) (*attest.Envelope, error) {
	if err := w.check(); err != nil {
		return nil, err
	}
	return w.request.Seal(key)
}

// makeClaim returns what the flags claim about a request, or nil.
func (s *submission) makeClaim(key attest.SigningKey, r attest.Request) (*attest.Claim, error) {
	var set attest.Artifacts
	var err error
	switch {
	case len(s.claim) > 0:
		set, err = claimedSet(s.claim, r)
	case s.claimSet != "":
		set, err = readSet(s.claimSet)
	default:
		return nil, nil // nothing is claimed
	}
	if err != nil {
		return nil, fmt.Errorf("claim: %w", err)
	}
	return claimOf(key, r, set, len(s.claim) > 0) // a set is all that was built
}
