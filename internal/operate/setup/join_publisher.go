package setup

import (
	"context"
	"errors"
)

const publisherSettings = "publisher.toml"

func planPublisher(context.Context, guest) (member, error) { return member{}, errors.ErrUnsupported }
