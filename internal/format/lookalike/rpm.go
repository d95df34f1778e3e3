package lookalike

import (
	"bufio"

	"github.com/reprosign/reprosign/internal/format/rpmfile"
)

// checkRPM refuses what the signature in an rpm package is over: a header, alone or followed by
// a payload. Whoever has such a file and its signature can assemble a signed package.
func checkRPM(r *bufio.Reader) error {
	if begins(r, rpmfile.HeaderMagic) {
		return &Error{"rpm would read it as the header of a signed package", "publish the whole package, or compress the file"}
	}
	return nil
}
