package bus

import (
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/reprosign/reprosign/internal/base/retry"
)

// NATS gives each request to a random replica, sick or not, and replicas may not talk to one
// another. So the asker finds one that works, with these headers, which released programs ignore.
// This file implements the replica's side, and [exchange] implements the asker's side.
const (
	requestHeader = "Reprosign-Request" // names a request
	forHeader     = "Reprosign-For"     // who is to handle it: a replica, or anyAble; absent means whoever gets it
	probeHeader   = "Reprosign-Probe"   // of an empty message that asks about the named request
	replicaHeader = "Reprosign-Replica" // names the process that answers
	stateHeader   = "Reprosign-State"   // answers a probe, or a request that the replica declines

	anyAble = "any"

	// maxRequestName bounds the name of a request, in bytes.
	maxRequestName = 64
)

// The values of stateHeader.
const (
	stateWorking = "working" // on this request
	stateFree    = "free"    // it can work, and does not have this request
	stateUnable  = "unable"  // the body says why
)

// checkPause is the time between two checks whether a replica can work.
const checkPause = time.Second

// replica is this process among those that serve the same subjects.
type replica struct {
	name string // new at each start: a restarted process has lost its requests

	mu         sync.Mutex
	unable     error
	changed    chan struct{}  // closed when the replica becomes able or unable
	inProgress map[string]int // by the name of the request, which may come twice
}

func newReplica() *replica {
	return &replica{name: rand.Text(), changed: make(chan struct{}), inProgress: map[string]int{}}
}

// track notes that a request is in hand, until release is called.
func (r *replica) track(request string) (release func()) {
	if request == "" || len(request) > maxRequestName {
		return func() {}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inProgress[request]++
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.inProgress[request]--
		if r.inProgress[request] == 0 {
			delete(r.inProgress, request)
		}
	}
}

// stateReply returns the answer to a probe or to a request that is for another replica, and nil for a
// request that is to be handled.
func (r *replica) stateReply(header nats.Header) *nats.Msg {
	probe := header.Get(probeHeader)
	to := header.Get(forHeader)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case probe == "" && to == "":
		return nil
	case r.unable != nil:
		return &nats.Msg{Header: nats.Header{stateHeader: {stateUnable}}, Data: []byte(r.unable.Error())}
	case r.inProgress[probe] > 0:
		return &nats.Msg{Header: nats.Header{stateHeader: {stateWorking}}}
	case to == anyAble, to == r.name:
		return nil
	}
	return &nats.Msg{Header: nats.Header{stateHeader: {stateFree}}}
}

// setUnable notes the result of a check, and reports whether the replica has become able or unable.
func (r *replica) setUnable(unable error) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	changed = (unable == nil) != (r.unable == nil)
	r.unable = unable
	if changed {
		close(r.changed)
		r.changed = make(chan struct{})
	}
	return changed
}

func (r *replica) state() (changed <-chan struct{}, unable error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed, r.unable
}

// WatchAbility calls check every second until ctx ends. While that fails, this coordinator or
// signer takes no votes, and only the requests that no other replica takes. Everybody on the bus
// can read the error of check.
func (c *Conn) WatchAbility(ctx context.Context, check func(context.Context) error) error {
	for {
		err := check(ctx)
		switch {
		case ctx.Err() != nil, !c.replica.setUnable(err):
		case err != nil:
			c.log.WarnContext(ctx, "unable to work; other replicas take over, if there are any", slog.Any("reason", err))
		default:
			c.log.InfoContext(ctx, "able to work again")
		}
		if err := retry.Sleep(ctx, checkPause); err != nil {
			return err
		}
	}
}

// Unable says why this process should leave work to other replicas: the check of
// [Conn.WatchAbility] fails, or the bus is away. It does not wait.
func (c *Conn) Unable() error {
	if !c.Connected() {
		return errLost
	}
	_, unable := c.replica.state()
	return unable
}

// whileAble runs work whenever the replica is able, and ends its context when it no longer is. It
// returns when ctx ends or work fails.
func (c *Conn) whileAble(ctx context.Context, work func(context.Context) error) error {
	for ctx.Err() == nil {
		changed, unable := c.replica.state()
		period, end := context.WithCancel(ctx)
		go func() {
			defer end()
			select {
			case <-changed:
			case <-period.Done():
			}
		}()
		if unable != nil {
			<-period.Done()
		} else if err := work(period); err != nil {
			end()
			return err
		}
	}
	return nil
}
