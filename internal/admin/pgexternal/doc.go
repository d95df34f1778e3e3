// Package pgexternal prepares an external PostgreSQL server: it creates the roles, the
// database and the tables of one installation. Package postgres runs a private server instead.
//
// Roles belong to the whole server, so a server holds one installation. The role that owns
// the tables gets no password. An [Admin] acts in its place, and is needed only for setup,
// upgrades and restores.
package pgexternal
