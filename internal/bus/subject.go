package bus

import "strings"

// These are the names of the JetStream streams, with the subjects that each one stores.
const (
	StreamTasks    = "TASKS"    // task.REBUILDER.SUITE
	StreamVotes    = "VOTES"    // vote.REBUILDER
	StreamReceipts = "RECEIPTS" // receipt.REBUILDER
	StreamEvents   = "EVENTS"   // event.SUITE.STATE
)

const (
	// houseAccount is the NATS account of the coordinators and signers, which has the
	// streams. They reach the JetStream API under the prefix houseAPI. Every other party
	// has an account of its own, which imports that API under the prefix outsideAPI.
	houseAccount = "HOUSE"
	houseAPI     = "$JS.API"
	outsideAPI   = "js"

	// everyone is the name that addresses a task to all rebuilders.
	everyone = "all"

	// votesConsumer is the durable consumer that all coordinators share.
	votesConsumer = "coordinators"
	// signerQueue is the queue group of the signers. logQueue is the queue group of the coordinators
	// that answer for the log.
	signerQueue = "signers"
	logQueue    = "coordinators"

	subjectPolicy   = "api.v1.policy"
	subjectStatus   = "api.v1.status"
	subjectWithdraw = "api.v1.withdraw"
	subjectDecide   = "signer.v1.decide"
	subjectSign     = "signer.v1.sign"
	subjectLog      = "log.v1.read"
)

func taskSubject(rebuilder, suite string) string    { return "task." + rebuilder + "." + suite }
func voteSubject(rebuilder string) string           { return "vote." + rebuilder }
func receiptSubject(rebuilder string) string        { return "receipt." + rebuilder }
func eventSubject(suite string, state State) string { return "event." + suite + "." + string(state) }
func submitSubject(publisher string) string         { return "api.v1.submit." + publisher }
func monitorSubject(monitor string) string          { return "api.v1.monitor." + monitor }
func receiptsSubject(rebuilder string) string       { return "api.v1.receipts." + rebuilder }
func complainSubject(rebuilder string) string       { return "api.v1.complain." + rebuilder }
func explainSubject(rebuilder string) string        { return "api.v1.explain." + rebuilder }

func tasksConsumer(rebuilder string) string    { return "reb-" + rebuilder }
func receiptsConsumer(rebuilder string) string { return "rcpt-" + rebuilder }

// lastToken returns the part of subject after the last dot. In a subject on which only one
// party may publish, such as vote.REBUILDER, this is the sender's name, which the NATS
// server has authenticated.
func lastToken(subject string) string { return subject[strings.LastIndexByte(subject, '.')+1:] }

// topic returns the first token of a subject, for use as a label of metrics.
func topic(subject string) string {
	first, _, _ := strings.Cut(subject, ".")
	return first
}
