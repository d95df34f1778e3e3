package bus_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"slices"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// keeper is a coordinator that has one file.
type keeper struct {
	bus.LogAPI

	file    []byte
	forged  int // number of a piece with a wrong byte
	mu      sync.Mutex
	refuses []bus.Kind // the next answers
}

func (k *keeper) named() bus.RepositoryFile {
	return bus.RepositoryFile{SHA256: attest.SHA256(k.file), Size: int64(len(k.file))}
}

func (k *keeper) DownloadPiece(_ context.Context, p bus.PieceOf) ([]byte, *bus.Error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.refuses) > 0 {
		kind := k.refuses[0]
		k.refuses = k.refuses[1:]
		return nil, bus.Errorf(kind, "not now")
	}
	if p.File != k.named() {
		return nil, bus.Errorf(bus.KindNotFound, "submit it again")
	}
	from := p.Number * bus.MaxPiece
	piece := slices.Clone(k.file[from:min(from+bus.MaxPiece, len(k.file))])
	if p.Number == k.forged {
		piece[0]++
	}
	return piece, nil
}

func TestAgentsReadWholeFilesOfTheCoordinators(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	// The first answer comes from a coordinator that stops.
	k := &keeper{file: make([]byte, 9*bus.MaxPiece+7), forged: -1, refuses: []bus.Kind{bus.KindUnavailable}}
	_, _ = rand.Read(k.file)
	c, agent := h.Connect(t, one), h.Connect(t, alpha)
	run(t, func(ctx context.Context) error { return c.ServeLog(ctx, k) })
	read := func(f bus.RepositoryFile) ([]byte, error) {
		r, err := agent.OpenFile(timeoutContext(t), f)
		if err != nil {
			return nil, err
		}
		defer r.Close()
		return io.ReadAll(r)
	}
	if got, err := read(k.named()); err != nil || !bytes.Equal(got, k.file) {
		t.Errorf("read %d bytes, %v; want the file of %d bytes", len(got), err, len(k.file))
	}
	if got, err := read(bus.RepositoryFile{SHA256: attest.SHA256(nil)}); err != nil || len(got) != 0 {
		t.Errorf("an empty file has %d bytes, %v", len(got), err)
	}
	_, err := read(bus.RepositoryFile{SHA256: attest.Digest{1}, Size: 5})
	wantKind(t, err, bus.KindNotFound, "submit it again")
	k.mu.Lock()
	k.forged = 9
	k.mu.Unlock()
	_, err = read(k.named())
	wantKind(t, err, bus.KindInternal, "does not match its digest")
}
