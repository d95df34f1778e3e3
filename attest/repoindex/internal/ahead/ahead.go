// Package ahead reads a stream in another goroutine than the one that uses it.
package ahead

import (
	"fmt"
	"io"
	"sync"
)

// With smaller or fewer blocks, waking the other goroutine takes much of the saved time.
const (
	blockSize = 256 << 10 // bytes of a block
	ringSize  = 8
)

// Read calls consume with the content of r, which another goroutine reads if its expected size is
// worth it: unpacking, hashing and parsing a list each take about as long. Nothing reads r after
// Read has returned.
func Read(r io.Reader, size int64, consume func(io.Reader) error) error {
	if size <= blockSize {
		return consume(r)
	}
	// One block is being filled, and one is being consumed.
	q := &queue{blocks: make(chan []byte, ringSize-2)}
	done := make(chan struct{})
	var reading sync.WaitGroup
	defer reading.Wait()
	defer close(done)
	reading.Go(func() { q.fill(r, done) })
	return consume(q)
}

// queue passes blocks from one goroutine to another.
type queue struct {
	blocks chan []byte
	err    error  // why blocks is closed
	left   []byte // of the block that is being consumed
}

func (q *queue) fill(r io.Reader, done <-chan struct{}) {
	defer close(q.blocks)
	defer func() {
		if p := recover(); p != nil { // the caller could not, and one list would end the signer
			q.err = fmt.Errorf("internal error in a decoder: %v", p)
		}
	}()
	ring := new([ringSize][blockSize]byte)
	for i := 0; q.err == nil; i = (i + 1) % ringSize {
		// Not io.ReadFull: it gives the same error for the end of r as a decoder for a truncated file.
		filled := 0
		for n := 0; filled < blockSize && q.err == nil; filled += n {
			n, q.err = r.Read(ring[i][filled:])
		}
		select {
		case q.blocks <- ring[i][:filled]:
		case <-done:
			return
		}
	}
}

// Read implements [io.Reader].
func (q *queue) Read(p []byte) (int, error) {
	for len(q.left) == 0 {
		var open bool
		if q.left, open = <-q.blocks; !open {
			return 0, q.err
		}
	}
	n := copy(p, q.left)
	q.left = q.left[n:]
	return n, nil
}
