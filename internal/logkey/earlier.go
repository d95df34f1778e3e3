package logkey

import "errors"

// No error wraps these any more.
var (
	ErrInput   = errors.New("unusable input")
	ErrTimeout = errors.New("timeout")
)
