package health

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"
)

// ProbeTimeout bounds one attempt to connect to a server and query it.
const ProbeTimeout = 4 * time.Second

// Server is the result of probing one server of the bus or the database over a new
// connection. An existing connection would reveal nothing about the other servers, or about
// a certificate that was renewed since.
type Server struct {
	Host        string
	Err         error             // why it cannot be used
	Certificate *x509.Certificate // the TLS certificate that expires first, as chosen by [FirstToEnd]; may be nil

	// These fields apply only to database servers.
	Empty       bool // it runs, but does not have our database
	Primary     bool // it accepts writes
	Unconfirmed bool // its synchronous standby did not confirm a test commit in time
	NoFsync     bool // it does not write its commits through to the disk
}

// Works reports whether the server could be used.
func (s Server) Works() bool { return s.Err == nil }

// Probe calls probe for all targets concurrently, and returns the results in the same
// order. It retries once if a server fails or is Unconfirmed, since a lost packet or a busy
// moment is not a fault.
func Probe[T any](ctx context.Context, targets []T, probe func(context.Context, T) Server) []Server {
	attempt := func(target T) Server {
		ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
		defer cancel()
		return probe(ctx, target)
	}
	servers := make([]Server, len(targets))
	var all sync.WaitGroup
	for i, target := range targets {
		all.Go(func() {
			servers[i] = attempt(target)
			if !servers[i].Works() || servers[i].Unconfirmed {
				servers[i] = attempt(target)
			}
		})
	}
	all.Wait()
	return servers
}

// FirstToEnd returns the certificate in a server's chain that expires first. With several
// verified chains, it uses the chain that lasts longest. Without a verified chain, it
// returns the server's own certificate, or nil.
func FirstToEnd(state tls.ConnectionState) *x509.Certificate {
	byEnd := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	var firstOfChains []*x509.Certificate
	for _, chain := range state.VerifiedChains {
		firstOfChains = append(firstOfChains, slices.MinFunc(chain, byEnd))
	}
	switch {
	case len(firstOfChains) > 0:
		return slices.MaxFunc(firstOfChains, byEnd) // one valid chain is enough
	case len(state.PeerCertificates) > 0:
		return state.PeerCertificates[0]
	}
	return nil
}

// OfBus returns health findings about the bus servers, as probed by the coordinator with
// the given name. If connected is true, the coordinator's existing connection still works,
// and no finding is [Stopped].
func OfBus(servers []Server, connected bool, coordinator string, now time.Time) []Finding {
	if !connected && !slices.ContainsFunc(servers, Server.Works) {
		return unreachable(RoleBus, servers, coordinator, now)
	}
	return OfServers(RoleBus, servers, now)
}

// OfDatabase returns health findings about the database servers, as probed by the
// coordinator with the given name. Besides the findings about each server, it reports if
// the database as a whole cannot safely accept writes.
func OfDatabase(servers []Server, coordinator string, now time.Time) []Finding {
	if !slices.ContainsFunc(servers, Server.Works) {
		if i := slices.IndexFunc(servers, func(s Server) bool { return s.Empty }); i >= 0 {
			return []Finding{{
				Level: Stopped, Topic: Database, Name: "writes", Role: RoleDatabase, Party: servers[i].Host, Detail: servers[i].Host,
				Text: "the server runs, but the database is gone", Advice: "run `reprosign restore` (docs/operate/restore-large.md#restore-the-database)",
			}}
		}
		return unreachable(RoleDatabase, servers, coordinator, now)
	}
	findings := OfServers(RoleDatabase, servers, now)
	primaries := slices.DeleteFunc(slices.Clone(servers), func(s Server) bool { return !s.Primary })
	standbys := slices.DeleteFunc(slices.Clone(servers), func(s Server) bool { return s.Primary })
	f := Finding{Level: Stopped, Topic: Database, Name: "writes"}
	switch {
	case len(primaries) == 0:
		f.Text = "no server of the database accepts writes"
		f.Advice = "start the primary, or promote its synchronous standby"
	case len(primaries) > 1:
		f.Level = Problem
		f.Text = "several servers of the database accept writes"
		f.Detail = primaries[0].Host + ", " + primaries[1].Host
		f.Advice = "stop the former primary at once, or the log may fork"
	case primaries[0].Unconfirmed:
		f.Text = "the database waits for its synchronous standby"
		f.Advice = "start the standby, and check pg_stat_replication on the primary; signing then continues by itself"
		if len(standbys) == 1 {
			f = f.About(RoleDatabase, standbys[0].Host)
			f.Detail = standbys[0].Host
		}
	default:
		return findings
	}
	return append(findings, f)
}

// OfPrivateDatabase is [OfDatabase] for the PostgreSQL that a coordinator runs itself. That server
// is reached through a local socket, so no network and no certificate can be at fault.
func OfPrivateDatabase(servers []Server, coordinator string, now time.Time) []Finding {
	// Only a single server that does not respond gets the special finding. A server that
	// merely lacks the database is reported as usual.
	if len(servers) != 1 || servers[0].Works() || servers[0].Empty {
		return OfDatabase(servers, coordinator, now)
	}
	return []Finding{PrivateDatabaseDown(servers[0].Err.Error())}
}

// PrivateDatabaseDown returns the finding that a coordinator's own PostgreSQL does not
// work.
func PrivateDatabaseDown(why string) Finding {
	return Finding{
		Level: Stopped, Topic: Database, Name: "private", Role: RoleDatabase, Text: "the coordinator's private database does not run", Detail: why,
		Advice: "the coordinator starts it again; if that fails, `reprosign doctor` on its machine shows PostgreSQL's last words and what to do",
	}
}

// unreachable returns the findings for a coordinator that can use none of servers. With
// one server, they report both the failed connection and that server's own findings. With
// several, a single finding names the coordinator as the party at fault.
func unreachable(role Role, servers []Server, coordinator string, now time.Time) []Finding {
	f := Finding{
		Level: Stopped, Topic: Topic(role), Name: "connection", Role: RoleCoordinator, Text: "the coordinator cannot connect to the " + string(role),
		Advice: "check that it runs, its TLS certificate, and the network of the coordinator's machine",
	}
	switch len(servers) {
	case 0: // not examined yet
		return nil
	case 1:
		return append(OfServers(role, servers, now), f)
	}
	f.Party = coordinator // several servers rarely fail at once, so suspect the coordinator
	f.Detail = servers[0].Err.Error()
	return []Finding{f}
}

// OfServers returns findings about each server and its certificate. Several servers are
// numbered in the order of the settings, because their host names are not public.
func OfServers(role Role, servers []Server, now time.Time) []Finding {
	var findings []Finding
	for i, s := range servers {
		f := Finding{Level: OK, Topic: Topic(role), Role: role, Party: s.Host}
		what := "the " + string(role)
		if len(servers) > 1 {
			f.Name = strconv.Itoa(i + 1)
			what = "server " + f.Name + " of " + what
		}
		f.Text = what + " answers"
		if !s.Works() {
			f.Level = Problem
			f.Text = what + " is unavailable"
			f.Detail = fmt.Sprintf("%s: %v", s.Host, s.Err)
			f.Advice = "check its machine, its service and the network"
		}
		if s.Works() && s.NoFsync {
			f.Level = Warning
			f.Text = what + " runs with fsync = off"
			f.Detail = s.Host
			f.Advice = "set fsync = on, reload PostgreSQL and run sync there; otherwise a crash of its machine can lose entries and end the log"
		}
		findings = append(findings, f)
		if s.Certificate != nil {
			expiry := OfTLSCertificate(role, "the TLS certificate of "+what, s.Certificate, now).About(role, s.Host)
			expiry.Name = f.Name
			if expiry.Level != OK {
				expiry.Detail = fmt.Sprintf("%s: %v", s.Host, s.Certificate.Subject)
			}
			findings = append(findings, expiry)
		}
	}
	return findings
}
