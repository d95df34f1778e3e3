// Package box starts a private PostgreSQL cluster and a NATS server for the calling
// process. The demo uses it, tests do, and so does a coordinator without configured
// services.
//
// Call [StartPostgres] and [StartNATS].
//
// # Who can connect
//
// PostgreSQL listens on a Unix socket only, in a directory of mode 0700. So only root and the
// system user that runs PostgreSQL can connect, as any database user and without a password.
// NATS accepts connections from other machines only if its configuration says so.
//
// # When the process ends
//
// Both servers end with the calling process, even if it is killed: NATS runs inside it, and
// PostgreSQL is a child process that the kernel then ends (parent-death signal). The package
// therefore works on Linux only.
package box
