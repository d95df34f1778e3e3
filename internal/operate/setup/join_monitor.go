package setup

import (
	"context"
	"errors"
)

// MonitorOptions are the [JoinOptions] that only this role has.
type MonitorOptions struct{}

func planMonitor(context.Context, guest) (member, error) { return member{}, errors.ErrUnsupported }
