// Package store keeps the coordinator's state in PostgreSQL. It holds all queries of the
// coordinator and the dashboard. Package migrations has the schema.
//
// # Writer and Reader
//
// A [Writer] serves the coordinator, and implements [coordinator.Store] and the Store
// interfaces of the packages sequencer, anchor and webhook. A [Reader] implements
// [coordinator.Reader] and the dashboard's Reader. Each switches to its own
// database role when it connects, so its queries do not run with the privileges of its
// login. The exception is the statement with which a Writer ends abandoned sessions. The
// writer's role may insert votes and decisions, but not change or delete them. The reader's
// role sees the views of the schema public_face.
//
// Call [Migrate] first, as the owner of the database, then [OpenWriter] or [OpenReader].
//
// # Concurrency
//
// A transaction locks a release's row before it reads the data on which a change of that
// release depends. The locking query may return only that row and columns that never
// change. Votes must be counted in a later query: a count in or before the locking query
// would miss votes that commit while it waits, and the quorum would never be recorded
// (docs/design/invariants.md, 6). A transaction that waits for several releases locks them
// in the order of their ids.
//
// Workers lease their work. A lease for deciding or signing has a fencing token, the fence,
// with which the store rejects a worker that has lost its lease. Notifications
// (LISTEN/NOTIFY) only wake workers sooner; the rows determine which work is due.
//
// # SQL conventions
//
//   - A column named leaf is the id of a log entry, which the entry gets when it is stored.
//     The table log_entries maps it to the entry's index once the entry is in the tree. The
//     entry is published when a checkpoint's size exceeds that index. In the table
//     log_leaves and the view entries, however, leaf holds the entry's bytes.
//   - claimable_at is the time from which a worker may lease a row.
//   - OFFSET 0 keeps the planner from turning a subquery into a join, so that each row is
//     looked up by its key.
//   - Batches of rows are passed as parallel arrays, and expanded with unnest.
//
// # Failover
//
// With a synchronous standby, a vote or decision is not acknowledged, and nothing is signed
// for it, before the standby has it. A row can be visible before it is replicated. So a
// Writer also waits for the standby when it finds that data is already stored, and when it
// reads data that leads to a signature or a receipt.
//
// # Errors
//
// A lost connection, a timeout, a server shutdown and a conflict between transactions are
// all reported as [coordinator.ErrUnavailable]. The call may or may not have taken effect,
// and it can be repeated. New connections go to a server of the connection string that
// responds; a Writer requires a writable server.
//
// An error from connecting names the servers' addresses, but not the user, password or
// database of the connection string.
package store
