package setup

import (
	"context"
	"errors"
)

// CoordinatorOptions are the [JoinOptions] that only this role has.
type CoordinatorOptions struct{}

func planCoordinator(context.Context, guest) (member, error) { return member{}, errors.ErrUnsupported }

// coordinatorSecrets is what a further coordinator cannot make itself.
type coordinatorSecrets struct{}

func inviteCoordinator(context.Context, Installer, Place, *Invitation) error {
	return errors.ErrUnsupported
}
