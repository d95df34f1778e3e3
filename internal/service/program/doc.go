// Package program contains what all long-running programs of reprosign share: the
// command line, common settings, metrics and health checks, and an orderly start and
// end. Call [Main] first, with a [Command]. The command's function calls [New] and
// [Program.Run].
//
// SIGINT and SIGTERM end the context, and the function that was given to Run must then
// return, which ends the program. It closes what it opened with defer. The health page
// is served until the end.
package program
