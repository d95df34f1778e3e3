package repoindex

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"sync"
)

// aheadSize is how many bytes [readAhead] hands over at a time. With fewer, waking the other
// goroutine takes much of the saved time.
const aheadSize = 512 << 10

// readAhead calls consume with the content of r, which another goroutine reads: unpacking and hashing
// a list take as long as parsing it. Nothing reads r after readAhead has returned.
func readAhead(r io.Reader, consume func(io.Reader) error) error {
	from, to := io.Pipe()
	var reading sync.WaitGroup
	defer reading.Wait()
	defer from.Close()
	reading.Go(func() {
		defer func() {
			if p := recover(); p != nil { // the caller could not, and one list would end the signer
				to.CloseWithError(fmt.Errorf("internal error in a decoder: %v", p))
			}
		}()
		buffer := bufio.NewWriterSize(to, aheadSize)
		_, err := buffer.ReadFrom(r)
		to.CloseWithError(cmp.Or(err, buffer.Flush()))
	})
	return consume(bufio.NewReaderSize(from, aheadSize))
}
