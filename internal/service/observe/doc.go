// Package observe lets operators see how a process is doing. It writes the log, serves
// metrics and health checks over HTTP, and reports the state of the process to systemd.
// Call [Run] with the work of the process.
//
// The HTTP server has no authentication: let it listen on a private address only.
package observe
