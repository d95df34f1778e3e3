package bus

import (
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
)

// Raw is the connection itself: tests try what the typed calls would not.
func (c *Conn) Raw() *nats.Conn { return c.nc }

// Inbox is the prefix of a party's inboxes, for attacks on them.
var Inbox = Identity.inbox

// MaxLogGuests is how many questions of agents for the log may wait.
const MaxLogGuests = maxLogGuests

// QuestionWait is how long one question of a client that waits does so at the coordinator.
const QuestionWait = pollSeconds

// Collect is how a batch is filled.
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

// Answerable reports whether a service that one role of the house may ask, or
// any if it is empty, answers to a reply subject.
func Answerable(asker Role, reply string) bool {
	return (&endpoint{callerRole: asker}).mayReplyTo(reply)
}

// Encode and Decode are how a message comes to its bytes and back, for a party that asks for no codes.
func Encode(m any) ([]byte, error)    { return encode(m, MaxMessage, withoutCodes) }
func Decode(data []byte, m any) error { return decode(data, MaxMessage, m) }
