// Package webhook tells receivers over HTTP what became of releases: one signed
// POST for each state that others wait for (docs/spec/webhook.md).
//
// A notice stays in the database from the transaction that changed the state until the receiver has
// taken it. The sender therefore delivers each notice at least once, and the notices of one release
// in order. Receivers are independent: a receiver that is slow or away delays only itself. If there
// are several coordinators, one at a time serves a receiver.
//
// Call [New] first, then [Sender.Run].
package webhook
