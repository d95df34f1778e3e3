package lookalike

import (
	"bufio"
	"bytes"
	"compress/zlib"
	"context"
	"io"
	"regexp"
)

// storedObject matches the beginning of an object as Git hashes and stores it.
var storedObject = regexp.MustCompile(`^(?:blob|commit|tag|tree) \d+\x00`)

// CheckStrictly is a stricter [Check] for a file that people approve for signing, and that
// nobody rebuilds. It also rejects Git objects in their stored form, and compressed Git
// objects and apt Release files. These additional checks read only the beginning of the
// file and of each decompressed layer.
func CheckStrictly(ctx context.Context, r io.ReaderAt, size int64) error {
	return check(ctx, r, size, checkHead)
}

// checkHead applies the additional checks of [CheckStrictly] to the beginning of a file or
// of a decompressed layer.
func checkHead(head []byte) error {
	const remedy = "approve the file that is published, not an index or an object"
	if storedObject.Match(head) || storedObject.Match(inflatedStart(head)) {
		return &Error{"Git would read it as a stored object", remedy}
	}
	// Stop at the first zero byte, so that the members of an archive, which follow a header
	// with zero bytes, are not checked. A signature over an archive is not valid for its
	// members.
	text, _, _ := bytes.Cut(head, []byte{0})
	switch {
	case checkGit(bufio.NewReader(bytes.NewReader(text))) != nil:
		return &Error{"it is a compressed Git object", remedy}
	case checkApt(bufio.NewReader(bytes.NewReader(text))) != nil:
		return &Error{"it is a compressed Release file of apt", remedy}
	}
	return nil
}

// inflatedStart returns the first bytes of a zlib stream, and nothing for other data.
func inflatedStart(data []byte) []byte {
	z, err := zlib.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil
	}
	start, _ := io.ReadAll(io.LimitReader(z, longestHeader)) // use the bytes that were decoded before any error
	return start
}
