// Package daemon contains the code that all long-running programs of reprosign share: the
// command line, common settings, metrics and health checks, and an orderly startup and
// shutdown. Call [Main] first, with a [Command]. The command's function calls [New] and
// [Program.Run].
//
// SIGINT and SIGTERM cancel the context. The function that was passed to Run must then
// return, which ends the program. It should release its resources with defer. Health checks
// are served until it has returned.
package daemon
