// Package postgresql embeds the scripts that prepare a PostgreSQL server, so that reprosign init
// runs the same statements as an administrator.
package postgresql

import _ "embed" // for the scripts

// Roles is the psql script that creates the roles.
//
//go:embed roles.sql
var Roles string

// Database is the psql script that creates the empty database.
//
//go:embed database.sql
var Database string
