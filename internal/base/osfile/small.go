//go:build unix

package osfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
)

// maxSmall is the largest size of a file that ReadSmall returns, in bytes.
const maxSmall = 16 << 10

// ReadSmall returns the content of a regular file of at most 16 KiB. It refuses a symbolic
// link, and does not block on a FIFO or device.
func ReadSmall(path string) ([]byte, error) {
	refused := fmt.Errorf("%s is not a small regular file", path)
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if errors.Is(err, syscall.ELOOP) {
		return nil, refused
	} else if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxSmall {
		return nil, refused
	}
	return io.ReadAll(io.LimitReader(file, maxSmall))
}
