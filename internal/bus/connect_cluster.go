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
	// isolationTimeout is the timeout of one check in [Conn.leaveIsolated].
	isolationTimeout = 2 * time.Second
	// maxSwitchInterval caps the backoff between server switches, which grows while every
	// server seems isolated.
	maxSwitchInterval = 15 * time.Second
)

// leaveIsolated reconnects to the next server whenever the current server has seemed cut
// off from its cluster for a grace period. It runs until the connection is closed. An
// isolated server still responds to pings, so a coordinator checks that the server reaches
// a majority of the cluster, and other parties check that it reaches a coordinator.
func (c *Conn) leaveIsolated() {
	isolated := c.lacksCoordinator
	gracePeriod := isolationTimeout
	if c.id.Role == RoleCoordinator {
		isolated = c.lacksMajority
		gracePeriod = electionTime
	}
	switches := 0
	for graceStart := time.Now(); c.pause(pingPause); {
		switch {
		// Without a connection or another server in a cluster, there is nothing to switch.
		case !c.Connected() || c.nc.ConnectedClusterName() == "" || len(c.nc.Servers()) == 1:
			graceStart = time.Now()
		case !isolated():
			graceStart = time.Now()
			switches = 0
		// The server is isolated. Leave it after the grace period, which doubles with each
		// switch that has not helped.
		case time.Since(graceStart) > retry.Backoff(gracePeriod, maxSwitchInterval, switches) && c.Connected():
			c.log.Warn("nats server reaches no majority or no coordinator, trying the next", slog.String("url", c.nc.ConnectedUrl()))
			_ = c.nc.ForceReconnect() // fails only if the connection is closed
			graceStart = time.Now()
			switches++
		}
	}
}

// lacksCoordinator reports whether the server knows no coordinator. It sends an empty
// request, which a coordinator refuses without any work, on a subject that the party's role
// may use.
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

// lacksMajority reports whether the votes stream is unreachable, has no leader, or has lost
// contact with most of its replicas. A stream that does not exist yet does not count as
// unreachable.
func (c *Conn) lacksMajority() bool {
	ctx, cancel := context.WithTimeout(context.Background(), isolationTimeout)
	defer cancel()
	stream, err := c.js.Stream(ctx, StreamVotes)
	if err != nil {
		return !errors.Is(err, jetstream.ErrStreamNotFound)
	}
	info := stream.CachedInfo()
	// The majority is missing if the cluster has no leader, or if more than half of the
	// replicas are silent. The second test is needed because a leader that is cut off goes
	// on answering for up to 20 seconds.
	return info.Cluster != nil && info.Cluster.Leader == "" || 2*len(silentServers(info, isolationTimeout)) > info.Config.Replicas
}

// MissingServers returns the names of the cluster's servers that should replicate the
// votes, but are down or cut off. The list is empty while the stream has no leader. Only
// coordinators may call it.
func (c *Conn) MissingServers(ctx context.Context) ([]string, error) {
	info, err := c.streamInfo(ctx, StreamVotes)
	if err != nil {
		return nil, err
	}
	return silentServers(info, maxSilence), nil
}

// silentServers returns the names of the stream's replicas that are offline, or that its
// leader has not heard from for longer than silence. It returns nil if there is no leader,
// because the information comes from the leader.
func silentServers(info *jetstream.StreamInfo, silence time.Duration) (names []string) {
	if info.Cluster == nil || info.Cluster.Leader == "" {
		return nil
	}
	for _, peer := range info.Cluster.Replicas {
		neverSeen := peer.Active == 0 && !peer.Current
		if neverSeen || peer.Offline || peer.Active > silence {
			names = append(names, peer.Name)
		}
	}
	return names
}
