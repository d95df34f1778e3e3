// Package bus carries messages between the parties over NATS: tasks to rebuilders, votes
// and receipts, the request API, and the coordinator's calls to the signer. It is the only
// package that imports the NATS client; other packages use its message types.
//
// The bus is only a transport: the state is in PostgreSQL and in the log. A JetStream
// acknowledgement means that the bus has a vote, and a signed receipt means that the
// coordinator has stored it. Requests for signatures, votes and decisions travel in signed
// envelopes, so an attacker who controls the bus can delay and drop them, but cannot forge
// them.
//
// # Permissions
//
// [PermissionsOf] returns the subjects that each party may publish and subscribe to.
// [ServerConfig] writes them as NATS configuration, and docs/spec/bus.md shows them as a
// table. Coordinators and signers share the NATS account HOUSE ("the house"), which has the
// streams. Every rebuilder and every publisher has an account of its own, which imports
// from HOUSE only the subjects that this party may use.
//
// Permissions alone are not enough: NATS does not check the reply subject of a request, and
// JetStream replies with the server's own rights. In a shared account, a rebuilder could
// request its next task with the reply subject $JS.API.STREAM.DELETE.VOTES, and so delete
// the votes.
//
// # Use
//
// Call [Connect] first. The methods of [Conn] send and receive the messages. Several
// operations may share a subject: see [API].
//
// # Errors
//
// The error of a call wraps an [*Error] if the peer refused the request, the NATS server
// refused it, or no reply arrived. [KindOf] classifies the error. NATS reports a permission
// violation only asynchronously, so the caller would normally see a timeout. This package
// fails the call at once instead.
package bus
