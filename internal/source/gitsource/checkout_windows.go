package gitsource

import (
	"errors"
	"os"
	"time"
)

// setLinkTime fails: on Windows the package only reads tags, for reprosign-verify.
func setLinkTime(*os.Root, string, time.Time) error { return errors.ErrUnsupported }
