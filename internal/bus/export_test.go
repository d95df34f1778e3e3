package bus

import (
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
)

// Raw returns the underlying connection, so that tests can send messages that the typed
// methods would not.
func (c *Conn) Raw() *nats.Conn { return c.nc }

// Inbox returns the prefix of a party's inboxes, for tests of access control.
var Inbox = Identity.inbox

// MaxLogGuests limits the concurrent log requests of rebuilders.
const MaxLogGuests = maxLogGuests

// QuestionWait is how long, in seconds, one long-polling request waits at the coordinator.
const QuestionWait = pollSeconds

// Collect fills a batch from the messages that are already queued.
var Collect = collectBatch

// PermissionTable is the table of docs/spec/bus.md, for parties with
// placeholders as names.
func PermissionTable() string {
	var b strings.Builder
	b.WriteString("| Party | May publish | May subscribe | May answer |\n| --- | --- | --- | --- |\n")
	for _, role := range []Role{RoleCoordinator, RoleSigner, RoleRebuilder, RoleMonitor, RolePublisher} {
		p := PermissionsOf(Identity{role, "<name>"})
		answer := "nothing"
		if p.Answer != 0 {
			answer = "each message once, within " + p.Answer.String()
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", role, cell(p.Publish), cell(p.Subscribe), answer)
	}
	return b.String()
}

func cell(subjects []string) string {
	if len(subjects) == 0 {
		return "nothing"
	}
	return "`" + strings.Join(subjects, "`<br>`") + "`"
}

// Answerable reports whether a service would respond to the reply subject. asker is the
// only role that may call the service, or empty if there is no such restriction.
func Answerable(asker Role, reply string) bool {
	return (&endpoint{callerRole: asker}).mayReplyTo(reply)
}

// Encode and Decode serialize and parse a message.
func Encode(m any) ([]byte, error)    { return encode(m, MaxMessage) }
func Decode(data []byte, m any) error { return decode(data, MaxMessage, m) }
