package bus

import (
	"context"
	"fmt"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/nats-io/nats.go"

	"github.com/reprosign/reprosign/attest"
)

// The users through which a host of the bus follows the policy. No policy names them: each server
// admits only the keys of its own host. They are two because a user belongs to one account.
var (
	// Follower asks coordinators and other hosts for policies.
	Follower = Identity{RoleBus, "follower"}
	// Reloader is in the system account of NATS, where it can only ask for a reload.
	Reloader = Identity{RoleBus, "reloader"}
)

const (
	systemAccount = "$SYS"
	// subjectHosts exists only in the account of the followers.
	subjectHosts = "hosts.v1.policy"

	// hostsTimeout is how long the other hosts have to answer. They are silent if they know no more.
	hostsTimeout  = 500 * time.Millisecond
	reloadTimeout = 10 * time.Second
)

func reloadSubject(server string) string { return "$SYS.REQ.SERVER." + server + ".RELOAD" }

// Reload has the server of a [Reloader] read its configuration again. It does so twice, because
// the imports of a new account do not work after the first time (nats-server 2.15.2).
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

// AskHosts returns a policy after a serial from another [Follower]. Nobody has verified it. The
// call fails if none has one.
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

// AnswerHosts answers [Conn.AskHosts] until the connection is closed, unless next returns nil.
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
			_ = m.Respond(answer) // the question is repeated
		}
	})
	return err
}
