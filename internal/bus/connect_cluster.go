package bus

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/reprosign/reprosign/internal/base/retry"
)

const (
	// electionTime is how long a cluster may have no leader after it lost one. NATS waits 4 to 9
	// seconds before an election, which no setting changes.
	electionTime = 10 * time.Second
	// isolationTimeout bounds one question of [Conn.leaveIsolated].
	isolationTimeout = 2 * time.Second
	// maxSwitchInterval bounds the time between two moves while no server is better than another.
	maxSwitchInterval = 15 * time.Second
)

// leaveIsolated moves to the next server whenever this one seems cut off from its cluster, until
// the connection is closed. Such a server still answers pings. Coordinators look for the majority,
// and the other parties for a coordinator.
func (c *Conn) leaveIsolated() {
	isolated := c.lacksCoordinator
	gracePeriod := isolationTimeout
	if c.id.Role == RoleCoordinator {
		isolated = c.lacksMajority
		gracePeriod = electionTime
	}
	moves := 0
	for since := time.Now(); c.pause(pingPause); {
		switch {
		case !c.Connected() || c.nc.ConnectedClusterName() == "" || len(c.nc.Servers()) == 1:
			since = time.Now()
		case !isolated():
			since = time.Now()
			moves = 0
		case time.Since(since) > retry.Backoff(gracePeriod, maxSwitchInterval, moves) && c.Connected():
			c.log.Warn("nats server reaches no majority or no coordinator, trying the next", slog.String("url", c.nc.ConnectedUrl()))
			_ = c.nc.ForceReconnect() // fails only if the connection is closed
			since = time.Now()
			moves++
		}
	}
}

// lacksCoordinator sends an empty request, which a coordinator refuses without any work.
func (c *Conn) lacksCoordinator() bool {
	subject := subjectLog
	switch c.id.Role {
	case RolePublisher:
		subject = subjectPolicy
	case RoleMonitor:
		subject = monitorSubject(c.id.Name)
	default:
	}
	_, err := c.nc.Request(subject, nil, isolationTimeout)
	return errors.Is(err, nats.ErrNoResponders)
}

func (c *Conn) lacksMajority() bool {
	ctx, cancel := context.WithTimeout(context.Background(), isolationTimeout)
	defer cancel()
	stream, err := c.js.Stream(ctx, StreamVotes)
	if err != nil {
		return !errors.Is(err, jetstream.ErrStreamNotFound)
	}
	info := stream.CachedInfo()
	// A leader that is cut off goes on answering for up to 20 seconds.
	return info.Cluster != nil && info.Cluster.Leader == "" || 2*len(silentServers(info, isolationTimeout)) > info.Config.Replicas
}

// MissingServers names the servers of a cluster that should keep the votes, and are down or cut
// off from the others. Only coordinators may ask.
func (c *Conn) MissingServers(ctx context.Context) ([]string, error) {
	info, err := c.streamInfo(ctx, StreamVotes)
	if err != nil {
		return nil, err
	}
	return silentServers(info, maxSilence), nil
}

// silentServers names those that a stream's leader has not heard for some time. Without a leader
// nobody knows.
func silentServers(info *jetstream.StreamInfo, silence time.Duration) (names []string) {
	if info.Cluster == nil || info.Cluster.Leader == "" {
		return nil
	}
	for _, peer := range info.Cluster.Replicas {
		never := peer.Active == 0 && !peer.Current
		if never || peer.Offline || peer.Active > silence {
			names = append(names, peer.Name)
		}
	}
	return names
}
