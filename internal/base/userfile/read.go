package userfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"unicode/utf8"

	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// maxPiped bounds what is copied from a pipe to a temporary file, in bytes.
const maxPiped = 4 << 30

// Open opens a file for reading; "-" means standard input. The result is always a regular
// file, so the caller can seek in it: a pipe is first copied to a temporary file.
func Open(path string) (*os.File, error) {
	f, regular, err := open(path)
	if err != nil || regular {
		return f, err
	}
	defer f.Close()
	tmp, err := os.CreateTemp("", "reprosign-input-")
	if err != nil {
		return nil, fmt.Errorf("creating a temporary copy of %s: %w", path, err)
	}
	err = os.Remove(tmp.Name()) // it lives as long as it is open
	if err == nil {
		var n int64
		n, err = io.Copy(tmp, io.LimitReader(f, maxPiped+1))
		if err == nil && n > maxPiped {
			err = fmt.Errorf("more than %d bytes in the pipe", int64(maxPiped))
		}
	}
	if err == nil {
		_, err = tmp.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, errors.Join(err, tmp.Close()))
	}
	return tmp, nil
}

// open opens path, or returns standard input for "-". It rejects directories, and devices
// other than standard input. If regular is false, the file is a stream and can be read only
// once.
func open(path string) (f *os.File, regular bool, err error) {
	if path == "-" {
		f = os.Stdin
	} else if f, err = os.Open(path); err != nil {
		return nil, false, fmt.Errorf("reading a file: %w", err)
	}
	info, err := f.Stat()
	if errors.Is(err, fs.ErrClosed) {
		return nil, false, errors.New("standard input is named twice, and can be read only once")
	}
	if err == nil {
		regular = info.Mode().IsRegular()
		switch {
		case info.IsDir():
			err = errors.New("it is a directory, not a file")
		case !regular && path != "-" && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) == 0:
			err = errors.New("it is a device, not a file")
		}
	}
	if err != nil {
		return nil, false, fmt.Errorf("reading %s: %w", path, errors.Join(err, f.Close()))
	}
	return f, regular, nil
}

// ReadFile reads a whole file of at most limit bytes. Like [Open], it accepts "-" and
// pipes. A larger file is rejected without reading all of it. For a text that a person has
// saved, use [ReadSaved].
func ReadFile(path string, limit int64) ([]byte, error) {
	f, _, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("reading %s: more than %d bytes", path, limit)
	}
	return data, nil
}

// ReadSaved reads a text file that a person has saved, and converts it with
// [savedtext.Normalize]. The limit applies before the conversion.
func ReadSaved(path string, limit int64) ([]byte, error) {
	saved, err := ReadFile(path, limit)
	if err != nil {
		return nil, err
	}
	text, err := savedtext.Normalize(saved)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	return text, nil
}

// ReadText is like [ReadSaved], but fails unless the converted text is valid UTF-8.
func ReadText(path string, limit int64) ([]byte, error) {
	text, err := ReadSaved(path, limit)
	if err != nil {
		return nil, err
	}
	if !utf8.Valid(text) {
		return nil, fmt.Errorf("reading %s: it is not UTF-8 text; save it as UTF-8", path)
	}
	return text, nil
}

// ReadDecoded reads a file that may be text or binary, such as a key or a signature, and
// converts it with [savedtext.Decode]. The caller's parser must accept CRLF in text. The
// limit applies before the conversion.
func ReadDecoded(path string, limit int64) ([]byte, error) {
	saved, err := ReadFile(path, limit)
	if err != nil {
		return nil, err
	}
	return savedtext.Decode(saved), nil
}
