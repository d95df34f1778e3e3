// Package store keeps the coordinator's state in PostgreSQL. It holds all queries of the coordinator
// and the dashboard. Package migrations has the schema.
//
// # Two types for two rights
//
// A [Writer] is for the coordinator ([coordinator.Store] and [coordinator.LogStore]),
// a [Reader] for the dashboard. Each sets its group role when it connects, so that a
// login with more rights has no more than these: the writer may add signed statements
// and never change or delete one; the reader sees the views of the schema
// public_face.
//
// Call [Migrate] first, as the owner of the database, then [OpenWriter] or [OpenReader].
//
// # How writes are made safe
//
// A transaction that changes a release locks the release's row first. The locking
// query may return that row and columns that never change, and nothing else: a
// count in it, or before it, would miss votes that commit meanwhile, and a quorum
// would never be recorded (docs/design/invariants.md, 6). Rows are locked in the order of
// their ids. Work is leased with a number, the fence, that has to come back with every
// result. Notifications (LISTEN/NOTIFY) only let work start sooner; what is due is
// read from the rows.
//
// # Failover
//
// With a synchronous standby, nothing is signed or acknowledged before the standby has it. That a
// row is visible does not prove this. So a Writer also waits for the standby when it finds that
// something is stored already, and when it reads what leads to a signature or a receipt.
//
// # Errors
//
// A lost connection, a server that does not answer in time or shuts down, and a
// conflict between transactions all come out as [coordinator.ErrUnavailable]:
// nothing was stored, or it is not known whether it was, and the call may be
// repeated. New connections go to whichever server of the connection string then
// answers, a writer's to one that can be written to.
//
// No error holds a part of the connection string but the servers' addresses.
package store
