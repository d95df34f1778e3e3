package bus

import (
	"context"
	"fmt"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/nats-io/nats.go"

	"github.com/reprosign/reprosign/attest"
)

// Each host that runs a NATS server for the bus also runs a process that fetches new
// policies, rewrites the server's accounts from them, and reloads the server. That process
// connects as these two NATS users. No policy lists them: each server admits only the keys
// of its own host. Two users are needed because a user belongs to a single account.
var (
	// Follower asks coordinators and other hosts for policies.
	Follower = Identity{RoleBus, "follower"}
	// Reloader is in the system account of NATS, where it can only ask for a reload.
	Reloader = Identity{RoleBus, "reloader"}
)

const (
	systemAccount = "$SYS"
	// subjectHosts is where the hosts ask each other for policies. It exists only in the
	// account of [Follower].
	subjectHosts = "hosts.v1.policy"

	// hostsTimeout is how long to wait for the other hosts. A host does not reply if it has
	// no newer policy.
	hostsTimeout  = 500 * time.Millisecond
	reloadTimeout = 10 * time.Second
)

func reloadSubject(server string) string { return "$SYS.REQ.SERVER." + server + ".RELOAD" }

// Reload makes the connected server reload its configuration. The connection must be that
// of a [Reloader]. It reloads twice, because the imports of a new account do not work after
// the first reload (nats-server 2.15.2).
func (c *Conn) Reload(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	for range 2 {
		m, err := c.nc.RequestWithContext(ctx, reloadSubject(c.nc.ConnectedServerId()), nil)
		if err != nil {
			return c.classify(ctx, err, "reloading NATS")
		}
		var reply struct {
			Error *struct {
				Description string `json:"description"`
			} `json:"error"`
		}
		if err := json.Unmarshal(m.Data, &reply); err != nil {
			return fmt.Errorf("reloading NATS: %w", err)
		}
		if reply.Error != nil {
			return fmt.Errorf("NATS refuses its configuration: %s", reply.Error.Description)
		}
	}
	return nil
}

// AskHosts fetches a policy whose serial is greater than after from another [Follower]. The
// caller must verify it. The call fails if no host has such a policy.
func (c *Conn) AskHosts(ctx context.Context, after uint64) (*attest.Envelope, error) {
	ctx, cancel := context.WithTimeout(ctx, hostsTimeout)
	defer cancel()
	q, err := encodeMessage(subjectHosts, PolicyRequest{After: after}, MaxMessage)
	if err != nil {
		return nil, err
	}
	m, err := c.nc.RequestMsgWithContext(ctx, q)
	if err != nil {
		return nil, c.classify(ctx, err, "asking %s", subjectHosts)
	}
	e := new(attest.Envelope)
	return e, decode(m.Data, MaxMessage, e)
}

// AnswerHosts subscribes to the requests of [Conn.AskHosts] and returns. Until the
// connection is closed, it calls next for each request, and replies with the policy that
// next returns. If that is nil, it sends no reply.
func (c *Conn) AnswerHosts(next func(after uint64) *attest.Envelope) error {
	_, err := c.nc.Subscribe(subjectHosts, func(m *nats.Msg) {
		var q PolicyRequest
		if decode(m.Data, MaxMessage, &q) != nil {
			return
		}
		e := next(q.After)
		if e == nil {
			return
		}
		if answer, err := encode(e, MaxMessage); err == nil {
			_ = m.Respond(answer) // the other host retries
		}
	})
	return err
}
