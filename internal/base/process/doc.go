// Package process runs other programs. Call [Keep] to keep several long-running programs of
// reprosign alive and stop them in order, or use a [Tool] to run an external program once.
//
// A [Process] receives SIGTERM when its parent exits, even if the parent is killed.
// [Process] and [Keep] require Linux; [Tool] also works on other systems.
package process
