// Package webhook notifies HTTP receivers of the outcome of releases. It sends one signed
// POST request, called a notice, for each state that other systems wait for
// (docs/spec/webhook.md).
//
// A notice is stored by the transaction that changes the state, and stays in the database
// until the receiver has accepted it or it is too old. Within that time, the sender
// delivers notices at least once, and the state changes of one release in order. Receivers
// are independent: a slow or unreachable receiver delays only its own notices. If there are
// several coordinators, only one at a time serves a receiver.
//
// Call [New] first, then [Sender.Run].
package webhook
