// Package process starts programs of reprosign and ends them in order. Call [Keep] to keep
// several of them running, or use a [Tool] to run another program once.
//
// A [Process] ends with the one that started it, even if that is killed. Only a [Tool] also works on
// other systems than Linux.
package process
