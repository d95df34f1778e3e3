package setup

import (
	"context"
	"errors"
)

// BusOptions are the [JoinOptions] that only this role has.
type BusOptions struct{}

func planBus(context.Context, guest) (member, error) { return member{}, errors.ErrUnsupported }
