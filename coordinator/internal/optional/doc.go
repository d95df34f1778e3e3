// Package optional lists the methods that the sequencer and the dashboard use if their store has them.
//
// Outside programs implement sequencer.Store and dashboard.Reader, so these interfaces cannot get
// more methods. Later methods are declared here instead, where package store can import them. It
// checks at compile time that it has all of them, so that our own programs never go without.
package optional
