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
	// firstProbe is how long a client waits for a reply before it probes which replica has
	// the request. A replica is one of several coordinator or signer processes that serve a
	// subject. A probe is an empty message that NATS delivers to a random replica, which
	// reports its state. Probes then follow at the interval fastProbe, and at slowProbe
	// once a replica has confirmed that it has the request.
	firstProbe = 500 * time.Millisecond
	slowProbe  = 2 * time.Second
	fastProbe  = 25 * time.Millisecond

	// probeSpacing keeps the timer-driven probes of all requests of a connection at about
	// 200 a second. Otherwise probes would slow a busy bus further, and so cause more
	// probes.
	probeSpacing = 5 * time.Millisecond

	// enoughProbes is the number of probes after which every replica has very likely been
	// reached: they miss one of two replicas once in 16 million times. Probes are counted,
	// not timed, so that a slow link or a stalled client is not mistaken for a failed
	// replica.
	enoughProbes = 24
	// enoughSignerProbes is higher, to give a stalled signer some seconds: repeating a
	// request would repeat its signatures.
	enoughSignerProbes = 80

	// maxLosses limits how often a lost request is resent, because the request itself may
	// crash the replicas. maxAttempts limits how often a request is sent for any reason.
	maxLosses   = 2
	maxAttempts = 64

	// detourTime is how long requests are addressed to the replica that took over a lost one. NATS
	// needs about as long to drop a silent client.
	detourTime = 30 * time.Second

	probeMark = ".probe." // in a reply subject, between the numbers of attempt and probe
)

// detour records the replica that took over a lost request. For detourTime, later requests
// are addressed to it. If such a request goes to a frozen replica instead, a single probe
// reply from the addressee reveals that. And if the frozen replica resumes, it declines the
// request, so the work is not done twice.
type detour struct {
	replica string
	until   time.Time
}

// exchange is the client's state for one request, which fails over between replicas. It
// alternates between two phases:
//
//   - Watching: the request was sent and the reply is overdue, so the client probes which
//     replica has it. If only replicas without the request respond, the request counts as
//     lost and is resent to one of them.
//   - Searching: a replica has declined the request or replied with [KindUnavailable], so
//     the client probes for a healthy replica. If it finds none, it returns that reply, or
//     else resends the request without an addressee, so that an unhealthy replica handles
//     it and reports the reason.
type exchange struct {
	conn    *Conn
	subject string
	payload []byte
	name    string // random; identifies the request in probes
	inbox   string
	timer   *time.Timer // for the next probe

	attempt attempt
	// number of probes sent
	probes int
	// how often the request has counted as lost
	losses       int
	failed       []string  // replicas that have replied with KindUnavailable
	refusal      *nats.Msg // the last such reply
	unableReason string    // an unhealthy replica's reason; cleared when a healthy one responds
}

// attempt is the part of an exchange's state that is reset when the request is resent.
type attempt struct {
	number     int
	to         string // the addressee: a replica's name, anyAble for any healthy replica, or "" for any replica
	searching  bool   // no replica has the request
	misses     int    // consecutive probe replies that did not end the phase
	unanswered int    // timer-driven probes since a healthy replica last replied
}

// requestWithFailover sends payload on subject and waits for the reply. It prefers a
// healthy replica, as [exchange] describes.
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
	// A single subscription preserves the order: a replica's reply arrives before its
	// report that it is free again.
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

// run sends the request, and handles the messages from incoming until it has the final
// reply or an error.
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
	// An unhealthy replica's reason tells the caller more than a timeout does.
	if errors.Is(err, context.DeadlineExceeded) && x.unableReason != "" {
		return nil, Errorf(KindUnavailable, "%s", x.unableReason)
	}
	return answer, err
}

// replySubject returns the reply subject of the current attempt.
func (x *exchange) replySubject() string { return x.inbox + "." + strconv.Itoa(x.attempt.number) }

// send starts a new attempt, with addressee as the value of forHeader. A reply to an earlier
// attempt is still accepted.
func (x *exchange) send(addressee string) error {
	if x.attempt.number == maxAttempts {
		return errors.New("the request or its answer keeps getting lost; see the log of the NATS server")
	}
	x.attempt = attempt{number: x.attempt.number + 1, to: addressee}
	header := nats.Header{protocolHeader: {strconv.Itoa(protocol)}, requestHeader: {x.name}}
	if addressee != "" {
		header.Set(forHeader, addressee)
	}
	if addressee == "" || addressee == anyAble {
		x.probeAfter(firstProbe)
	} else {
		x.probeAfter(fastProbe)
	}
	return x.conn.nc.PublishMsg(&nats.Msg{Subject: x.subject, Reply: x.replySubject(), Header: header, Data: x.payload})
}

// probeAfter schedules the next probe after pause, or later if the connection has many
// requests in flight.
func (x *exchange) probeAfter(pause time.Duration) {
	x.timer.Reset(max(pause, time.Duration(x.conn.exchanges.Load())*probeSpacing))
}

// tick sends a probe and schedules the next one. It slows down once enoughProbes have had
// no reply from a healthy replica.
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
		return nil // probes would pile up in the reconnect buffer
	}
	x.probes++
	reply := x.replySubject() + probeMark + strconv.Itoa(x.probes) // unique, because NATS permits only one reply on each subject
	return x.conn.nc.PublishMsg(&nats.Msg{Subject: x.subject, Reply: reply, Header: nats.Header{probeHeader: {x.name}}})
}

// handleMessage processes a message on the exchange's inbox. It returns the final reply or
// an error, or nil and nil if the exchange continues.
func (x *exchange) handleMessage(m *nats.Msg) (*nats.Msg, error) {
	attemptSubject, _, isProbeReply := strings.Cut(m.Subject, probeMark)
	responder := m.Header.Get(replicaHeader)
	state := m.Header.Get(stateHeader)
	unavailable := m.Header.Get(micro.ErrorCodeHeader) == string(KindUnavailable)
	if state == stateUnable {
		x.unableReason = attest.CleanReason(string(m.Data))
	}
	switch {
	// A regular reply ends the exchange, even if it belongs to an earlier attempt.
	case !isProbeReply && state == "" && !unavailable && !noResponders(m):
		return m, nil
	// Other messages about earlier attempts are stale.
	case attemptSubject != x.replySubject():
		return nil, nil
	case isProbeReply && x.attempt.searching:
		return x.handleSearchReply(responder, state)
	case isProbeReply && noResponders(m):
		return nil, nil // a replica that is shutting down still replies to its pending requests
	case isProbeReply:
		return nil, x.handleWatchReply(responder, state)
	// The remaining cases are about the reply to the request itself.
	case noResponders(m):
		return nil, nats.ErrNoResponders
	case x.attempt.to == "": // the reply to the final attempt without an addressee
		return m, nil
	case unavailable:
		x.failed = append(x.failed, responder)
		x.refusal = m
	}
	// The replica has declined the request or is unavailable, so search for another.
	x.attempt = attempt{number: x.attempt.number, searching: true}
	return nil, x.tick()
}

// noResponders reports whether m is the server's notice that the subject has no subscriber.
func noResponders(m *nats.Msg) bool { return len(m.Data) == 0 && m.Header.Get("Status") == "503" }

// handleSearchReply processes a probe reply in the searching phase. responder is the
// replica that sent it. If responder is healthy and has not failed the request, the
// request is resent to it. After enoughProbes other replies, handleSearchReply returns the
// last refusal or, if there is none, resends the request without an addressee.
func (x *exchange) handleSearchReply(responder, state string) (*nats.Msg, error) {
	x.attempt.misses++
	switch {
	case (state == stateFree || state == stateWorking) && !slices.Contains(x.failed, responder):
		x.unableReason = ""
		return nil, x.send(responder)
	case x.attempt.misses < enoughProbes:
		return nil, x.probe()
	case x.refusal != nil:
		return x.refusal, nil
	}
	return nil, x.send("")
}

// handleWatchReply processes a probe reply in the watching phase. responder is the replica
// that sent it. The request is resent to responder if that is the addressee and does not
// have it, or if enough consecutive replies indicate that the request was lost.
func (x *exchange) handleWatchReply(responder, state string) error {
	// An unhealthy replica says nothing about where the request is. After maxLosses, the
	// request is no longer moved, so only the addressee's replies matter.
	if state == stateUnable || x.losses == maxLosses && responder != x.attempt.to {
		return nil
	}
	x.unableReason = ""
	if state != stateFree { // this replica has the request
		// Keep watching the same attempt, but reset its counters.
		x.attempt = attempt{number: x.attempt.number, to: x.attempt.to}
		x.probeAfter(slowProbe)
		return nil
	}
	if responder == x.attempt.to {
		return x.send(responder) // the request went elsewhere; otherwise it would have arrived before the probe
	}
	// Probing has slowed down for lack of replies. A healthy replica has now replied, so
	// speed up again.
	if x.attempt.unanswered >= enoughProbes {
		x.probeAfter(fastProbe)
	}
	x.attempt.unanswered = 0
	x.attempt.misses++
	if x.attempt.misses < x.missesUntilLost() {
		return nil
	}
	// The request counts as lost. Move it to responder, and with it the connection's next
	// requests; see [detour].
	x.losses++
	x.conn.detour.Store(&detour{responder, time.Now().Add(detourTime)})
	return x.send(responder)
}

// missesUntilLost returns after how many consecutive replies of other free replicas the
// request counts as lost.
func (x *exchange) missesUntilLost() int {
	if x.subject == subjectSign {
		return enoughSignerProbes
	}
	return enoughProbes
}
