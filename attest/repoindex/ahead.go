package repoindex

import (
	"fmt"
	"io"
	"sync"
)

// With smaller or fewer blocks, waking the other goroutine takes much of the saved time.
const (
	aheadSize   = 256 << 10 // bytes of a block
	aheadBlocks = 8
)

// readAhead calls consume with the content of r, which another goroutine reads if its expected size is
// worth it: unpacking, hashing and parsing a list each take about as long. Nothing reads r after
// readAhead has returned.
func readAhead(r io.Reader, size int64, consume func(io.Reader) error) error {
	if size <= aheadSize {
		return consume(r)
	}
	// One block is being filled, and one is being consumed.
	a := &ahead{blocks: make(chan []byte, aheadBlocks-2)}
	done := make(chan struct{})
	var reading sync.WaitGroup
	defer reading.Wait()
	defer close(done)
	reading.Go(func() { a.fill(r, done) })
	return consume(a)
}

// ahead passes blocks from one goroutine to another.
type ahead struct {
	blocks chan []byte
	err    error  // why blocks is closed
	left   []byte // of the block that is being consumed
}

func (a *ahead) fill(r io.Reader, done <-chan struct{}) {
	defer close(a.blocks)
	defer func() {
		if p := recover(); p != nil { // the caller could not, and one list would end the signer
			a.err = fmt.Errorf("internal error in a decoder: %v", p)
		}
	}()
	ring := new([aheadBlocks][aheadSize]byte)
	for i := 0; a.err == nil; i = (i + 1) % aheadBlocks {
		// Not io.ReadFull: it gives the same error for the end of r as a decoder for a truncated file.
		filled := 0
		for n := 0; filled < aheadSize && a.err == nil; filled += n {
			n, a.err = r.Read(ring[i][filled:])
		}
		select {
		case a.blocks <- ring[i][:filled]:
		case <-done:
			return
		}
	}
}

// Read implements [io.Reader].
func (a *ahead) Read(p []byte) (int, error) {
	for len(a.left) == 0 {
		var open bool
		if a.left, open = <-a.blocks; !open {
			return 0, a.err
		}
	}
	n := copy(p, a.left)
	a.left = a.left[n:]
	return n, nil
}
