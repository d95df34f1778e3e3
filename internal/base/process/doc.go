// Package process starts programs of reprosign and stops them in order. Call [Keep] to keep
// several of them running, or use a [Tool] to run another program once.
//
// A [Process] is terminated when its parent exits, even if the parent is killed. [Process]
// and [Keep] require Linux; [Tool] also works on other systems.
package process
