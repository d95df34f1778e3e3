// Package ahead reads a stream in one goroutine while another goroutine uses the bytes.
package ahead

import (
	"fmt"
	"io"
	"sync"
)

// With smaller or fewer blocks, goroutine wakeups would use up much of the time saved.
const (
	blockSize = 256 << 10 // bytes of a block
	ringSize  = 8
)

// Read calls consume with a reader for the content of r. If size, the expected length, is
// large, a separate goroutine reads ahead from r while consume runs. This saves time,
// because decompressing, hashing and parsing a list each take about equally long. r is not
// read after Read returns.
func Read(r io.Reader, size int64, consume func(io.Reader) error) error {
	if size <= ringSize*blockSize { // Allocating the ring would cost more than it saves.
		return consume(r)
	}
	// The channel holds two blocks fewer than the ring, because one block is being filled and one is being
	// consumed. Otherwise the reading goroutine would overwrite a block that is still in use.
	q := &queue{blocks: make(chan []byte, ringSize-2)}
	done := make(chan struct{})
	var reading sync.WaitGroup
	defer reading.Wait()
	defer close(done)
	reading.Go(func() { q.readBlocks(r, done) })
	return consume(q)
}

// queue passes blocks from one goroutine to another.
type queue struct {
	blocks chan []byte
	err    error  // the reason why the channel is closed
	left   []byte // the rest of the block that is being consumed
}

// readBlocks sends the content of r to the channel, until r ends or fails, or done is closed.
func (q *queue) readBlocks(r io.Reader, done <-chan struct{}) {
	defer close(q.blocks)
	defer func() {
		// The caller cannot recover from a panic in this goroutine, so one bad list would
		// crash the signer.
		if p := recover(); p != nil {
			q.err = fmt.Errorf("internal error in a decoder: %v", p)
		}
	}()
	ring := new([ringSize][blockSize]byte)
	for i := 0; q.err == nil; i = (i + 1) % ringSize {
		// io.ReadFull would return io.ErrUnexpectedEOF at the regular end of r. A decoder returns the same
		// error for a truncated file, so the consumer could not tell the two cases apart.
		filled := 0
		for filled < blockSize && q.err == nil {
			var n int
			n, q.err = r.Read(ring[i][filled:])
			filled += n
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
		block, open := <-q.blocks
		if !open {
			return 0, q.err
		}
		q.left = block
	}
	n := copy(p, q.left)
	q.left = q.left[n:]
	return n, nil
}
