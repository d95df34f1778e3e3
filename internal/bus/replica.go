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

// A replica is one of several coordinator or signer processes that serve the same subjects.
// NATS delivers each request to a random replica, healthy or not, and replicas are not
// permitted to talk to each other. So the client finds a healthy ("able") replica itself,
// using these headers. This file implements the replica's side, and [exchange] implements
// the client's side.
const (
	requestHeader = "Reprosign-Request" // a random name that identifies the request
	forHeader     = "Reprosign-For"     // the addressee: a replica's name or anyAble; if absent, even an unhealthy replica handles the request
	probeHeader   = "Reprosign-Probe"   // marks an empty message that queries the state of the named request
	replicaHeader = "Reprosign-Replica" // the name of the replying replica
	stateHeader   = "Reprosign-State"   // the reply to a probe, or to a request that the replica declines

	// anyAble is the value of forHeader that addresses any healthy replica.
	anyAble = "any"

	// maxRequestName bounds the name of a request, in bytes.
	maxRequestName = 64
)

// The values of stateHeader.
const (
	stateWorking = "working" // the replica is handling this request
	stateFree    = "free"    // the replica is healthy, and does not have this request
	stateUnable  = "unable"  // the replica is unhealthy; the body has the reason
)

// checkPause is the interval between the checks of [Conn.WatchAbility].
const checkPause = time.Second

// replica tracks the health of this process, and the requests that it is handling.
type replica struct {
	name string // new at each start: a restarted process has lost its requests

	mu sync.Mutex
	// unable is the error of the last health check, or nil.
	unable     error
	changed    chan struct{}  // closed when the replica becomes able or unable
	inProgress map[string]int // counts by request name, because a request may arrive twice
}

func newReplica() *replica {
	return &replica{name: rand.Text(), changed: make(chan struct{}), inProgress: map[string]int{}}
}

// track records that the named request is in progress, until release is called. It ignores
// an empty or overlong name.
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

// stateReply returns the reply to a probe, or to a request that this replica declines
// because it is unable to work or is not the addressee. It returns nil if the replica
// should handle the request.
func (r *replica) stateReply(header nats.Header) *nats.Msg {
	probe := header.Get(probeHeader)
	to := header.Get(forHeader)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	// The request has no addressee: it is a client's last resort.
	case probe == "" && to == "":
		return nil
	case r.unable != nil:
		return &nats.Msg{Header: nats.Header{stateHeader: {stateUnable}}, Data: []byte(r.unable.Error())}
	case r.inProgress[probe] > 0:
		return &nats.Msg{Header: nats.Header{stateHeader: {stateWorking}}}
	// The request is addressed to this replica, or to any healthy one.
	case to == anyAble, to == r.name:
		return nil
	}
	// This is a probe for a request that this replica does not have, or a request that is
	// addressed to another replica.
	return &nats.Msg{Header: nats.Header{stateHeader: {stateFree}}}
}

// setUnable stores the result of a health check, and reports whether the replica has
// changed between able and unable.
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

// state returns a channel that is closed at the next change between able and unable, and
// the error of the last health check.
func (r *replica) state() (changed <-chan struct{}, unable error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed, r.unable
}

// WatchAbility calls check every second until ctx ends. While check fails, this coordinator
// or signer consumes no votes, and declines requests so that clients turn to another
// replica. It still handles a request without an addressee, which a client sends as its
// last resort. The error of check is sent to clients, so it must not contain secrets.
func (c *Conn) WatchAbility(ctx context.Context, check func(context.Context) error) error {
	for {
		err := check(ctx)
		switch {
		// Log only a change between able and unable.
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

// Unable returns an error if this process should leave work to other replicas: the check of
// [Conn.WatchAbility] is failing, or the connection is down. It does not block.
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
		// period lasts until the replica next changes between able and unable.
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
