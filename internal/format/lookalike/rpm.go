package lookalike

import (
	"bufio"

	"github.com/reprosign/reprosign/internal/format/rpmfile"
)

// checkRPM rejects a file that begins with an rpm header. An rpm signature covers the
// header, alone or followed by the payload, so anyone with such a file and its signature
// could assemble a signed package.
func checkRPM(r *bufio.Reader) error {
	if begins(r, rpmfile.HeaderMagic) {
		return &Error{"rpm would read it as the header of a signed package", "publish the whole package, or compress the file"}
	}
	return nil
}
