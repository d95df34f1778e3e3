package bus

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/reprosign/reprosign/attest/policy"
)

// maxPayload is the max_payload of the server: a full message and its headers.
const maxPayload = MaxMessage + 4<<10

// serverPingPause is the interval at which the server pings its clients.
const serverPingPause = 2 * time.Second

// ServerOptions are the parts of a NATS configuration that no policy decides.
type ServerOptions struct {
	// AccountsOnly makes [ServerConfig] write only the accounts, as a file for another
	// configuration to include. That configuration must set max_payload to at least 4 MiB +
	// 4 KiB, and have a jetstream block.
	AccountsOnly bool
	Listen       string // host:port; empty means 127.0.0.1:4222
	WebSocket    string // host:port for WebSocket clients; empty means none
	StoreDir     string // where JetStream keeps its streams
	// SyncInterval is how long acknowledged messages may be in memory only.
	// Zero syncs each one to the disk: the right choice for a single server.
	SyncInterval time.Duration
	// TLSCert and TLSKey are PEM files; empty means no TLS.
	TLSCert, TLSKey string
	// Follower and Reloader are the public nkeys of the users [Follower] and [Reloader],
	// with which the host applies new policies to its server. They are empty if the host
	// does not do that.
	Follower, Reloader string
}

// member is a party that may connect to the server, with its public nkey (NATS key).
type member struct {
	Identity

	nkey string
}

// ServerConfig returns the NATS configuration for the parties of a policy, in the format of
// nats-server's configuration files. The same text configures an embedded server. After a
// policy change, write it again and reload the server.
//
// Coordinators and signers share the NATS account HOUSE ("the house"). Every other party is
// "outside": it has an account of its own, which imports from HOUSE the subjects that the
// party may use.
func ServerConfig(p *policy.Policy, o ServerOptions) (string, error) {
	members, err := membersOf(p)
	if err != nil {
		return "", fmt.Errorf("writing the NATS configuration: %w", err)
	}
	w := &configWriter{}
	w.line("# NATS for policy %d. Written by reprosign; docs/spec/bus.md explains it.", p.Serial)
	if !o.AccountsOnly {
		w.server(o)
	}
	w.open("accounts")
	if o.Follower != "" {
		members = append(members, member{Follower, o.Follower})
		w.system(member{Reloader, o.Reloader})
	}
	w.house(members)
	for _, m := range members {
		if m.isOutside() {
			w.account(m)
		}
	}
	w.close()
	if w.err != nil {
		return "", fmt.Errorf("writing the NATS configuration: %w", w.err)
	}
	return w.text.String(), nil
}

// SameParties reports whether two policies list the same parties with the same nkeys, in
// the same order, so that they give the same accounts. It returns false if either list is
// invalid.
func SameParties(a, b *policy.Policy) bool {
	membersA, errA := membersOf(a)
	membersB, errB := membersOf(b)
	return errA == nil && errB == nil && slices.Equal(membersA, membersB)
}

// membersOf lists the parties that have a key for NATS, in the order of the policy.
func membersOf(p *policy.Policy) ([]member, error) {
	var all []member
	for _, c := range p.Coordinators {
		all = append(all, member{Identity{RoleCoordinator, c.Key.Name()}, c.NATS})
	}
	for _, s := range p.Signers {
		all = append(all, member{Identity{RoleSigner, s.Key.Name()}, s.NATS})
	}
	for _, r := range p.Rebuilders {
		all = append(all, member{Identity{RoleRebuilder, r.Key.Name()}, r.NATS})
	}
	for _, b := range p.Publishers {
		all = append(all, member{Identity{RolePublisher, b.Key.Name()}, b.NATS})
	}
	for _, m := range p.Monitors {
		all = append(all, member{Identity{RoleMonitor, m.Name}, m.NATS})
	}
	var members []member
	names := map[Identity]bool{}
	keys := map[string]Identity{}
	for _, m := range all {
		if err := m.Check(); err != nil {
			return nil, err
		}
		if names[m.Identity] {
			return nil, fmt.Errorf("%s is in the policy twice", m)
		}
		names[m.Identity] = true
		if m.nkey == "" {
			continue // a party without an nkey cannot connect
		}
		if !nkeys.IsValidPublicUserKey(m.nkey) {
			return nil, fmt.Errorf("%s: %q is not a public user nkey", m, m.nkey)
		}
		if other, used := keys[m.nkey]; used {
			return nil, fmt.Errorf("%s and %s have the same nkey", other, m)
		}
		keys[m.nkey] = m.Identity
		members = append(members, m)
	}
	return members, nil
}

// configWriter writes the configuration with indentation and remembers the first error.
type configWriter struct {
	text  strings.Builder
	depth int
	err   error
}

func (w *configWriter) line(format string, args ...any) {
	w.text.WriteString(strings.Repeat("  ", w.depth))
	fmt.Fprintf(&w.text, format, args...)
	w.text.WriteByte('\n')
}

func (w *configWriter) open(name string) {
	w.line("%s {", name)
	w.depth++
}

func (w *configWriter) close() {
	w.depth--
	w.line("}")
}

// quoted returns s in quotation marks, and records an error if s would need escaping. No
// escape syntax works in all versions of NATS, and no legitimate path or address needs one.
func (w *configWriter) quoted(s string) string {
	if strings.ContainsAny(s, "\"\\\r\n$") && w.err == nil {
		w.err = fmt.Errorf("value %q holds a quotation mark, backslash, dollar sign or line break", s)
	}
	return `"` + s + `"`
}

func (w *configWriter) server(o ServerOptions) {
	listen := cmp.Or(o.Listen, "127.0.0.1:4222")
	w.line("listen: %s", w.quoted(listen))
	w.line("max_payload: %d", maxPayload)
	// A client cannot answer a ping while it is sending a message, so allow unanswered
	// pings for as long as a slow upload takes.
	w.line("ping_interval: %s", w.quoted(serverPingPause.String()))
	w.line("ping_max: %d", maxUpload/serverPingPause)
	w.open("jetstream")
	if o.StoreDir != "" {
		w.line("store_dir: %s", w.quoted(o.StoreDir))
	}
	if o.SyncInterval == 0 {
		w.line("sync_interval: always")
	} else {
		w.line("sync_interval: %s", w.quoted(o.SyncInterval.String()))
	}
	w.close()
	if (o.TLSCert == "") != (o.TLSKey == "") && w.err == nil {
		w.err = errors.New("TLS needs both a certificate and a key file")
	}
	tls := o.TLSCert != "" && o.TLSKey != ""
	if tls {
		w.tls(o)
	}
	if o.WebSocket != "" {
		w.open("websocket")
		w.line("listen: %s", w.quoted(o.WebSocket))
		if tls {
			w.tls(o)
		} else {
			w.line("no_tls: true")
		}
		w.close()
	}
}

func (w *configWriter) tls(o ServerOptions) {
	w.open("tls")
	w.line("cert_file: %s", w.quoted(o.TLSCert))
	w.line("key_file: %s", w.quoted(o.TLSKey))
	w.close()
}

// house writes the account HOUSE, which contains the coordinators, the signers and the
// streams. It exports each subject only to the accounts that import it.
func (w *configWriter) house(members []member) {
	w.open(houseAccount)
	w.line("jetstream: enabled")
	w.line("users: [")
	for _, m := range members {
		if !m.isOutside() {
			w.user(m)
		}
	}
	w.line("]")
	w.line("exports: [")
	// accounts maps each export, such as `service: "api.v1.status"`, to the accounts that
	// may import it. order lists the exports as they first occur, so that the output is
	// stable.
	accounts := map[string][]string{}
	var order []string
	grant := func(kind, subject, account string) {
		key := kind + ": " + `"` + subject + `"`
		if _, known := accounts[key]; !known {
			order = append(order, key)
		}
		accounts[key] = append(accounts[key], account)
	}
	for _, m := range members {
		if !m.isOutside() {
			continue
		}
		for _, subject := range importedServices(m.Identity) {
			grant("service", houseSubject(subject), m.account())
		}
		for _, subject := range importedStreams(m.Identity) {
			grant("stream", subject, m.account())
		}
	}
	for _, key := range order {
		response := ""
		if strings.Contains(key, ".CONSUMER.MSG.NEXT.") {
			response = ", response: stream" // one pull request, many messages
		}
		w.line("  { %s%s, accounts: [%s] }", key, response, strings.Join(accounts[key], ", "))
	}
	w.line("]")
	w.close()
}

// account writes the account of one party outside the house.
func (w *configWriter) account(m member) {
	w.open(m.account())
	w.line("users: [")
	w.user(m)
	w.line("]")
	w.line("imports: [")
	for _, subject := range importedServices(m.Identity) {
		to := ""
		if house := houseSubject(subject); house != subject {
			to = fmt.Sprintf(`, to: "%s"`, subject)
		}
		w.line(`  { service: { account: %s, subject: "%s" }%s }`, houseAccount, houseSubject(subject), to)
	}
	for _, subject := range importedStreams(m.Identity) {
		w.line(`  { stream: { account: %s, subject: "%s" } }`, houseAccount, subject)
	}
	w.line("]")
	w.close()
}

// system writes the system account of NATS, with m as its user.
func (w *configWriter) system(m member) {
	w.open(systemAccount)
	w.line("users: [")
	w.user(m)
	w.line("]")
	w.close()
}

func (w *configWriter) user(m member) {
	p := PermissionsOf(m.Identity)
	w.depth++
	w.line("{ nkey: %s, permissions: {", m.nkey)
	w.list("publish", p.Publish)
	w.list("subscribe", p.Subscribe)
	if p.Answer != 0 {
		w.line("  allow_responses: { max: 1, expires: \"%s\" }", p.Answer)
	}
	w.line("} }")
	w.depth--
}

// list writes the subjects of the permission name. NATS treats an empty list as allowing
// everything, so list writes a denial of all subjects instead.
func (w *configWriter) list(name string, subjects []string) {
	if len(subjects) == 0 {
		w.line("  %s: { deny: [\">\"] }", name)
		return
	}
	w.line("  %s: [", name)
	for _, s := range subjects {
		w.line("    \"%s\"", s)
	}
	w.line("  ]")
}

// houseSubject translates a subject of an outside account into its name in the account
// HOUSE.
func houseSubject(subject string) string {
	if rest, ok := strings.CutPrefix(subject, outsideAPI+"."); ok {
		return houseAPI + "." + rest
	}
	return subject
}

// importedServices are the subjects of the house that a party outside may publish to.
func importedServices(id Identity) []string {
	return slices.DeleteFunc(PermissionsOf(id).Publish, id.isLocalSubject)
}

// importedStreams are the subjects of the house that a party outside may subscribe to.
func importedStreams(id Identity) []string {
	return slices.DeleteFunc(PermissionsOf(id).Subscribe, id.isLocalSubject)
}

// isLocalSubject reports whether subject stays in the party's own account, and so needs no
// import. That holds for the subject on which the hosts of the bus talk to each other, and
// for the party's inbox, where the server delivers replies without an import.
func (id Identity) isLocalSubject(subject string) bool {
	return subject == subjectHosts || strings.HasPrefix(subject, id.inbox())
}
