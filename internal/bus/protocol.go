package bus

import (
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go"
)

const (
	// protocol is the version of the requests and replies. Raising it locks out every
	// client with a lower number, including the rebuilders of other operators. See
	// docs/spec/bus.md for the changes that require it.
	protocol = 3

	// protocolHeader carries the sender's protocol number in each request and reply.
	protocolHeader = "Reprosign-Codes"
)

// checkProtocol returns the reason why server must refuse the request of caller that has
// header, or "" if it need not. A missing or malformed number counts as 0.
//
// The refusal must be of [KindUnavailable]. Clients take [KindInvalid] and [KindDenied] for
// a verdict on the request, and a coordinator would end a release for it.
func checkProtocol(header nats.Header, caller string, server Role) (refusal string) {
	theirs, _ := strconv.Atoi(header.Get(protocolHeader))
	if theirs >= protocol {
		return ""
	}
	return fmt.Sprintf("%s uses protocol %d, but the %s requires protocol %d; upgrade %[1]s", caller, theirs, server, protocol)
}

// explainRefusal returns refusal, the error in the reply to a request on subject. If the
// server has found the request invalid and header has a lower protocol number, it adds the
// advice to upgrade the server.
func explainRefusal(refusal *Error, header nats.Header, subject string) error {
	theirs, err := strconv.Atoi(header.Get(protocolHeader))
	if refusal.Kind != KindInvalid || err != nil || theirs >= protocol {
		return refusal
	}
	server := RoleCoordinator
	if subject == subjectDecide || subject == subjectSign {
		server = RoleSigner
	}
	return fmt.Errorf("%w; the %s uses protocol %d, but this program uses protocol %d; upgrade the %[2]s", refusal, server, theirs, protocol)
}
