// Package postgres starts a private PostgreSQL cluster for the calling process: see [StartPostgres].
// Tests use it, and so does a coordinator without configured services. Package natsserver does the
// same for NATS.
//
// PostgreSQL listens on a Unix socket only, in a directory of mode 0700. So only root and the
// system user that runs PostgreSQL can connect, as any database user and without a password.
//
// It ends with the calling process, even if that is killed: the kernel then sends it a signal
// (parent-death signal). The package therefore works on Linux only.
package postgres
