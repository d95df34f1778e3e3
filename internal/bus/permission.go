package bus

import (
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Time limits for replies. The NATS server lets a coordinator or signer reply once to each
// message that it received, within this time. Apart from that, they may not publish to any
// inbox.
const (
	// MaxAPITime is the limit for the request API. A status request may spend MaxWait
	// seconds of it waiting.
	MaxAPITime = 2 * time.Minute
	// MaxSignerTime is the limit for the signer, which may have to make 1,024 signatures on
	// a slow device.
	MaxSignerTime = 10 * time.Minute
)

// Permissions are all that one party may do on the bus.
type Permissions struct {
	// Publish are the subjects that the party may publish to.
	Publish []string
	// Subscribe are the subjects that the party may subscribe to. An item "subject group"
	// permits a subscription only in that queue group.
	Subscribe []string
	// Answer, if not zero, lets the party reply once to each message that it received,
	// within this time.
	Answer time.Duration
}

// PermissionsOf returns the NATS permissions of id. Only a coordinator can read votes or
// call a signer. The subjects for votes, release requests, complaints and requests for
// receipts contain the sender's name, so no party can publish these under another party's
// name.
func PermissionsOf(id Identity) Permissions {
	p := Permissions{Subscribe: []string{id.inbox() + ".>"}}
	switch id.Role {
	case RoleCoordinator:
		p.Publish = []string{"task.*.*", "receipt.*", "event.*.*", subjectDecide, subjectSign}
		for _, s := range []string{StreamTasks, StreamVotes, StreamReceipts, StreamEvents} {
			p.Publish = append(p.Publish, houseAPI+".STREAM.INFO."+s, houseAPI+".STREAM.CREATE."+s, houseAPI+".STREAM.UPDATE."+s)
		}
		p.Publish = append(p.Publish,
			houseAPI+".CONSUMER.CREATE."+StreamTasks+".>",
			houseAPI+".CONSUMER.CREATE."+StreamReceipts+".>",
			houseAPI+".CONSUMER.CREATE."+StreamVotes+"."+votesConsumer,
			houseAPI+".STREAM.PURGE."+StreamVotes)
		p.Publish = append(p.Publish, consumerSubjects(houseAPI, StreamVotes, votesConsumer)...)
		p.Subscribe = append(p.Subscribe, "api.v1.>", "$SRV.>", subjectLog+" "+logQueue)
		p.Answer = MaxAPITime
	case RoleSigner:
		// A signer reads the log. It uses the policy subject for older policies, and for
		// its other requests to coordinators, such as health reports.
		p.Publish = []string{subjectLog, subjectPolicy}
		p.Subscribe = append(p.Subscribe, subjectDecide+" "+signerQueue, subjectSign+" "+signerQueue)
		p.Answer = MaxSignerTime
	case RoleRebuilder:
		p.Publish = []string{voteSubject(id.Name), receiptsSubject(id.Name), complainSubject(id.Name), explainSubject(id.Name), subjectPolicy, subjectStatus, subjectWithdraw, subjectLog}
		p.Publish = append(p.Publish, consumerSubjects(outsideAPI, StreamTasks, tasksConsumer(id.Name))...)
		p.Publish = append(p.Publish, consumerSubjects(outsideAPI, StreamReceipts, receiptsConsumer(id.Name))...)
	case RolePublisher:
		p.Publish = []string{submitSubject(id.Name), subjectPolicy, subjectStatus, subjectWithdraw}
		p.Subscribe = append(p.Subscribe, "event.>")
	case RoleBus:
		if id == Reloader {
			p.Publish = []string{reloadSubject("*")}
			break
		}
		// On each bus host a [Follower] keeps the server's accounts in line with the
		// policy. All followers share one inbox prefix, and reply to each other through it.
		p.Publish = []string{subjectPolicy, subjectHosts, id.inbox() + ".>"}
		p.Subscribe = append(p.Subscribe, subjectHosts)
	case RoleMonitor:
		p.Publish = []string{monitorSubject(id.Name)}
	}
	return p
}

// consumerSubjects returns the subjects that a party must publish to in order to read one
// durable consumer. api is the prefix of the JetStream API. Acknowledgements have a longer
// form where JetStream has a domain.
func consumerSubjects(api, stream, consumer string) []string {
	return []string{
		api + ".CONSUMER.INFO." + stream + "." + consumer,
		api + ".CONSUMER.MSG.NEXT." + stream + "." + consumer,
		"$JS.ACK." + stream + "." + consumer + ".>",
		"$JS.ACK.*.*." + stream + "." + consumer + ".>",
	}
}

// Role is the role of a party on the bus.
type Role string

// The roles. Admins have no connection of their own: any party may deliver their signed
// statements.
const (
	RoleCoordinator Role = "coordinator"
	RoleSigner      Role = "signer"
	RoleRebuilder   Role = "rebuilder"
	RolePublisher   Role = "publisher"
	RoleBus         Role = "bus" // a host that keeps its NATS server in line with the policy; see [Follower] and [Reloader]
	RoleMonitor     Role = "monitor"
)

// Identity is a party on the bus. Name is the party's name in the policy, except for
// [RoleBus], which no policy lists.
type Identity struct {
	Role Role
	Name string
}

// String returns "role name".
func (id Identity) String() string { return string(id.Role) + " " + id.Name }

// Check returns an error if the role is unknown, or if the name is invalid or reserved.
func (id Identity) Check() error {
	switch id.Role {
	case RoleCoordinator, RoleSigner, RoleRebuilder, RolePublisher, RoleBus, RoleMonitor:
	default:
		return fmt.Errorf("bus identity: unknown role %q", id.Role)
	}
	if err := attest.CheckName(id.Name); err != nil {
		return fmt.Errorf("bus identity: %s: %w", id.Role, err)
	}
	if id.Role == RoleRebuilder && id.Name == everyone {
		return fmt.Errorf("bus identity: a rebuilder cannot be named %q, which addresses tasks to all of them", everyone)
	}
	return nil
}

// inbox returns the prefix of the subjects on which the party receives replies. With the
// default prefix of NATS, _INBOX, the parties of one account could read each other's
// replies.
func (id Identity) inbox() string { return fmt.Sprintf("_INBOX_%s_%s", id.Role, id.Name) }

// account is the NATS account that the party connects to.
func (id Identity) account() string {
	if id.isOutside() {
		return fmt.Sprintf("%s-%s", id.Role, id.Name)
	}
	return houseAccount
}

// isOutside reports whether the party has an account of its own, outside the account HOUSE
// that coordinators and signers share.
func (id Identity) isOutside() bool { return id.Role != RoleCoordinator && id.Role != RoleSigner }

// jetStreamPrefix returns the prefix of the JetStream API for the party. The server handles
// $JS.API itself in every account, so outside parties import the API of HOUSE under another
// name.
func (id Identity) jetStreamPrefix() string {
	if id.isOutside() {
		return outsideAPI
	}
	return houseAPI
}
