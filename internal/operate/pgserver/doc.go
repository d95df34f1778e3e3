// Package pgserver prepares a PostgreSQL server that others run: it creates the roles, the database
// and the tables of one installation. Package box runs a private server instead.
//
// Roles belong to the whole server, so a server holds one installation. The owner of the tables
// gets no password. An [Admin] acts in its place, and is needed only for setup, upgrades and restores.
package pgserver
