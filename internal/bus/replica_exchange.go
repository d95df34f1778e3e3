package bus

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/reprosign/reprosign/attest"
)

const (
	// firstProbe is how long an answer may take before the replicas are asked who has the request,
	// and slowProbe how often that is repeated. Until one says that it has, probes follow at fastProbe.
	firstProbe = 500 * time.Millisecond
	slowProbe  = 2 * time.Second
	fastProbe  = 25 * time.Millisecond

	// probeSpacing keeps all requests of a connection together at 200 probes a second. Otherwise
	// probes would slow a busy bus further, and so cause more probes.
	probeSpacing = 5 * time.Millisecond

	// enoughProbes reach every replica: they miss one of two once in 16 million times. Probes are
	// counted, not timed, so that a slow link or a stalled asker does not look like a fault of others.
	enoughProbes = 24
	// enoughSignerProbes give a stalled signer some seconds: a repeated request costs signatures.
	enoughSignerProbes = 80

	// maxLosses bounds how often a lost request is repeated: it may be what crashes the replicas.
	// maxAttempts bounds how often it is sent for any reason.
	maxLosses   = 2
	maxAttempts = 64

	// detourTime is how long requests are addressed to the replica that took over a lost one. NATS
	// needs about as long to drop a silent client.
	detourTime = 30 * time.Second

	probeMark = ".probe." // in a reply subject, between the numbers of attempt and probe
)

// detour is the replica that took over a lost request. The next requests are addressed to it, so
// that it can tell at once when one has gone astray, and so that a thawed replica declines them.
type detour struct {
	replica string
	until   time.Time
}

// exchange brings one request to a replica that works, and its answer back.
//
// While a replica may have the request, probes ask who has it. If only others answer, it is sent
// again. When a replica has declined it or is unavailable, probes search for another. If there is
// none, the sick one gets to say why.
type exchange struct {
	conn    *Conn
	subject string
	payload []byte
	name    string // of the request
	inbox   string
	timer   *time.Timer // for the next probe

	attempt attempt
	probes  int
	losses  int
	failed  []string  // replicas that have answered with KindUnavailable
	refusal *nats.Msg // the last such answer
	unable  string    // why a replica cannot work, unless one has been heard since that can
}

// attempt is what is known since the request was sent last.
type attempt struct {
	number     int
	to         string // see forHeader
	searching  bool   // no replica has the request
	misses     int    // answers to probes in a row that were not the wanted one
	unanswered int    // probes since an able replica has answered
}

// requestWithFailover sends a question to a replica that can work, or else to any, and waits for the answer.
func (c *Conn) requestWithFailover(ctx context.Context, subject string, payload []byte) (*nats.Msg, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	x := &exchange{conn: c, subject: subject, payload: payload, name: rand.Text(), inbox: c.nc.NewInbox(), timer: time.NewTimer(firstProbe)}
	defer x.timer.Stop()
	c.exchanges.Add(1)
	defer c.exchanges.Add(-1)
	// One subscription keeps the order: a replica's answer comes before its word that it is free.
	incoming := make(chan *nats.Msg)
	sub, err := c.nc.Subscribe(x.inbox+".>", func(m *nats.Msg) {
		select {
		case incoming <- m:
		case <-ctx.Done():
		}
	})
	if err != nil {
		return nil, err
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the connection is closed
	return x.run(ctx, incoming)
}

func (x *exchange) run(ctx context.Context, incoming <-chan *nats.Msg) (answer *nats.Msg, err error) {
	to := anyAble
	if d := x.conn.detour.Load(); d != nil && time.Now().Before(d.until) {
		to = d.replica
	}
	for err = x.send(to); answer == nil && err == nil; {
		select {
		case m := <-incoming:
			answer, err = x.handleMessage(m)
		case <-x.timer.C:
			err = x.tick()
		case <-x.conn.closed:
			err = nats.ErrConnectionClosed
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if errors.Is(err, context.DeadlineExceeded) && x.unable != "" {
		return nil, Errorf(KindUnavailable, "%s", x.unable)
	}
	return answer, err
}

// reply is the subject for the answer to the newest attempt.
func (x *exchange) reply() string { return x.inbox + "." + strconv.Itoa(x.attempt.number) }

// send begins an attempt. An answer to an earlier one is still welcome.
func (x *exchange) send(to string) error {
	if x.attempt.number == maxAttempts {
		return errors.New("the request or its answer keeps getting lost; see the log of the NATS server")
	}
	x.attempt = attempt{number: x.attempt.number + 1, to: to}
	header := nats.Header{codesHeader: {allCodes}, requestHeader: {x.name}}
	if to != "" {
		header.Set(forHeader, to)
	}
	if to == "" || to == anyAble {
		x.probeAfter(firstProbe)
	} else {
		x.probeAfter(fastProbe)
	}
	return x.conn.nc.PublishMsg(&nats.Msg{Subject: x.subject, Reply: x.reply(), Header: header, Data: x.payload})
}

// probeAfter sets the timer to a pause, or a longer one if many requests wait.
func (x *exchange) probeAfter(pause time.Duration) {
	x.timer.Reset(max(pause, time.Duration(x.conn.exchanges.Load())*probeSpacing))
}

func (x *exchange) tick() error {
	x.attempt.unanswered++
	if x.attempt.unanswered < enoughProbes {
		x.probeAfter(fastProbe)
	} else {
		x.probeAfter(slowProbe)
	}
	return x.probe()
}

func (x *exchange) probe() error {
	if !x.conn.Connected() {
		return nil // they would pile up
	}
	x.probes++
	reply := x.reply() + probeMark + strconv.Itoa(x.probes) // NATS permits one answer on a subject
	return x.conn.nc.PublishMsg(&nats.Msg{Subject: x.subject, Reply: reply, Header: nats.Header{probeHeader: {x.name}}})
}

// handleMessage takes a message. It returns neither answer nor error while the exchange goes on.
func (x *exchange) handleMessage(m *nats.Msg) (*nats.Msg, error) {
	reply, _, probed := strings.Cut(m.Subject, probeMark)
	from := m.Header.Get(replicaHeader)
	state := m.Header.Get(stateHeader)
	unavailable := m.Header.Get(micro.ErrorCodeHeader) == string(KindUnavailable)
	if state == stateUnable {
		x.unable = attest.CleanReason(string(m.Data))
	}
	switch {
	case !probed && state == "" && !unavailable && !noResponders(m):
		return m, nil
	case reply != x.reply():
		return nil, nil
	case probed && x.attempt.searching:
		return x.handleSearchReply(from, state)
	case probed && noResponders(m):
		return nil, nil // a replica that is stopping still answers what it has
	case probed:
		return nil, x.handleWatchReply(from, state)
	case noResponders(m):
		return nil, nats.ErrNoResponders
	case from == "", x.attempt.to == "": // of a released version, or the last resort
		return m, nil
	case unavailable:
		x.failed = append(x.failed, from)
		x.refusal = m
	}
	x.attempt = attempt{number: x.attempt.number, searching: true}
	return nil, x.tick()
}

// noResponders reports whether a message is the server's word that nobody serves the subject.
func noResponders(m *nats.Msg) bool { return len(m.Data) == 0 && m.Header.Get("Status") == "503" }

// handleSearchReply takes the answer to a probe for a replica that would handle the request.
func (x *exchange) handleSearchReply(from, state string) (*nats.Msg, error) {
	x.attempt.misses++
	switch {
	case (state == stateFree || state == stateWorking) && !slices.Contains(x.failed, from):
		x.unable = ""
		return nil, x.send(from)
	case x.attempt.misses < enoughProbes:
		return nil, x.probe()
	case x.refusal != nil:
		return x.refusal, nil
	}
	return nil, x.send("")
}

// handleWatchReply takes the answer to a probe for the replica that has the request.
func (x *exchange) handleWatchReply(from, state string) error {
	if state == stateUnable || x.losses == maxLosses && from != x.attempt.to {
		return nil
	}
	x.unable = ""
	if state != stateFree { // a released version does not say, so it may have it
		x.attempt = attempt{number: x.attempt.number, to: x.attempt.to}
		x.probeAfter(slowProbe)
		return nil
	}
	if from == x.attempt.to {
		return x.send(from) // the request would have reached it before the probe
	}
	if x.attempt.unanswered >= enoughProbes {
		x.probeAfter(fastProbe)
	}
	x.attempt.unanswered = 0
	x.attempt.misses++
	if x.attempt.misses < x.missesUntilLost() {
		return nil
	}
	x.losses++
	x.conn.detour.Store(&detour{from, time.Now().Add(detourTime)})
	return x.send(from)
}

func (x *exchange) missesUntilLost() int {
	if x.subject == subjectSign {
		return enoughSignerProbes
	}
	return enoughProbes
}
