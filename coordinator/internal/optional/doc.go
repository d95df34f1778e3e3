// Package optional declares the methods that the sequencer and the dashboard use if their
// store has them.
//
// External programs implement sequencer.Store and dashboard.Reader, so those interfaces
// cannot get more methods. Additional methods are declared here instead. Package store
// asserts at compile time that it implements all of them, so reprosign's own programs
// always have them.
package optional
