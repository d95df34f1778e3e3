// Package bus carries messages between the parties over NATS: tasks to
// rebuilders, votes and receipts, the request API, and the coordinator's calls
// to the signer. It is the only package that imports the NATS client; the others use
// its message types.
//
// The bus only transports: the state is in PostgreSQL and in the log. A JetStream
// acknowledgement says that the bus has a vote, a signed receipt says that the
// coordinator has stored it. Everything that matters travels in signed envelopes, so
// that who controls the bus can delay and drop messages, but not forge them.
//
// # Who may do what
//
// [PermissionsOf] returns what each party may publish and subscribe to.
// [ServerConfig] writes it as NATS configuration, and docs/spec/bus.md shows it as a
// table. Coordinators and signers share the account HOUSE, which has the streams.
// Every rebuilder and every publisher has an account of its own, which imports its
// own subjects from HOUSE and no others. Permissions alone are not enough: NATS does not check the reply
// subject of a request, and JetStream answers with the server's own rights. In
// a common account a rebuilder could ask for its next task with the reply
// subject $JS.API.STREAM.DELETE.VOTES, and the votes would be gone.
//
// # Use
//
// Call [Connect] first. The methods of [Conn] send and receive the messages. Each
// function has a method of its own, also where several share a subject: see [API].
//
// # Errors
//
// Every error of a call holds an [*Error], whether the other side refused, the
// NATS server did, or nobody answered: [KindOf] tells programs what to do about
// it. NATS reports a refused publication only beside the connection, and the
// caller would see a time-out; here the refusal ends the call at once.
package bus
