package gitsource

import (
	"errors"
	"os"
	"time"
)

// setLinkTime is not supported on Windows, where the package is only used to read tags for
// reprosign-verify.
func setLinkTime(*os.Root, string, time.Time) error { return errors.ErrUnsupported }
