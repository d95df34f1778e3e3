package pgexternal

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Admin is the PostgreSQL login of a superuser, or of a role with CREATEROLE and CREATEDB.
type Admin struct {
	Address Address
	CA      []byte // PEM; empty without TLS

	user, password string
	firstDatabase  string // for connections that must work before reprosign's database exists
	caFile         string
}

// adminKeywords are the keywords allowed in an admin's connection string. Other keywords
// would not be passed on to the coordinator and the dashboard, which would then connect
// differently than the admin expects. The last two are accepted but ignored.
var adminKeywords = []string{"host", "port", "dbname", "user", "password", "sslmode", "sslrootcert", "connect_timeout", "target_session_attrs"}

// ReadAdmin reads a secret file with a connection string, of at most [config.MaxSecret] bytes.
func ReadAdmin(file string) (Admin, error) {
	text, err := config.ReadSecretFile(file)
	if err != nil {
		return Admin{}, err
	}
	a, err := parseAdmin(string(text))
	if err == nil {
		err = a.readCA()
	}
	if err != nil {
		return Admin{}, failure.Usagef("%s: %w", file, err)
	}
	return a, nil
}

func parseAdmin(text string) (Admin, error) {
	v, err := parseKeywords(text)
	if err != nil {
		return Admin{}, err
	}
	for name := range v {
		if !slices.Contains(adminKeywords, name) {
			return Admin{}, fmt.Errorf("the connection string may only have %s", strings.Join(adminKeywords, ", "))
		}
	}
	return adminOf(v)
}

// ReadAddress returns the address in dsn, the connection string of a process, and reads the
// CA certificates that dsn names. They are in PEM, and nil without TLS.
func ReadAddress(dsn string) (Address, []byte, error) {
	v, err := parseKeywords(dsn)
	if err != nil {
		return Address{}, nil, err
	}
	a, err := adminOf(v)
	if err == nil {
		err = a.readCA()
	}
	return a.Address, a.CA, err
}

// adminOf returns the Admin that the keywords v describe. sslmode defaults to verify-full,
// or to disable for a local server without sslrootcert.
func adminOf(v map[string]string) (Admin, error) {
	if v["host"] == "" || v["user"] == "" {
		return Admin{}, errSyntax
	}
	a := Admin{
		Address: Address{Host: v["host"], Port: cmp.Or(v["port"], "5432"), SSLMode: cmp.Or(v["sslmode"], "verify-full")},
		user:    v["user"], password: v["password"], firstDatabase: cmp.Or(v["dbname"], "postgres"), caFile: v["sslrootcert"],
	}
	if v["sslmode"] == "" && a.caFile == "" && a.Address.Local() {
		a.Address.SSLMode = noTLS
	}
	return a, a.Address.Check()
}

func (a *Admin) readCA() (err error) {
	if !a.Address.TLS() {
		return nil
	}
	if a.caFile == "" {
		return errors.New("sslrootcert must name the file with the server's certificate authority")
	}
	if a.caFile, err = filepath.Abs(a.caFile); err != nil {
		return err
	}
	a.CA, err = config.ReadAuthority(a.caFile)
	return err
}

// dsnActingAs returns a connection string, without the password, that logs in as the admin
// and then assumes role.
func (a Admin) dsnActingAs(role string) string {
	return a.Address.dsn(database, a.user, a.caFile) + requireWritable + keyword("options", "-c role="+role)
}
