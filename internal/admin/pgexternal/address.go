package pgexternal

import (
	"errors"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/base/httpclient"
)

// The names of the roles and the database, as in the scripts of deploy/postgresql.
const (
	CoordinatorLogin = "reprosign_coordinator_login"
	DashboardLogin   = "reprosign_dashboard_login"

	owner    = "reprosign_owner"
	database = "reprosign"
)

// noTLS is the sslmode that turns TLS off. Only a server on this machine may use it.
const noTLS = "disable"

// Address locates a server and its standbys. It contains no secret. Its fields have the
// same meaning as in a connection string.
type Address struct {
	Host    string `json:"host" toml:"host"` // separated by commas
	Port    string `json:"port" toml:"port"` // a single port, or one for each host
	SSLMode string `json:"sslmode" toml:"sslmode"`
}

// hostForm matches a host name, an IP address, and the directory of a socket.
var hostForm = regexp.MustCompile(`^([\w.:-]+|/[ -~]*)$`)

// Check returns an error if the address is invalid, or if its sslmode does not verify a
// remote server. The error quotes no part of the address, because in a mistyped connection
// string any part may be the password.
func (a Address) Check() error {
	if n := strings.Count(a.Port, ","); n != 0 && n != strings.Count(a.Host, ",") {
		return errors.New("specify a single port, or one port for each host")
	}
	for _, s := range a.servers() {
		if !hostForm.MatchString(s.Host) {
			return errors.New("host must name the servers, separated by commas")
		}
		if port, err := strconv.ParseUint(s.Port, 10, 16); err != nil || port == 0 {
			return errors.New("a port is a number from 1 to 65535")
		}
	}
	if a.SSLMode != "verify-full" && a.SSLMode != "verify-ca" && (a.SSLMode != noTLS || !a.Local()) {
		return errors.New("sslmode must be verify-full or verify-ca, because votes are secret; a server on this machine also allows disable")
	}
	return nil
}

// TLS reports whether connections need the server's certificate authority.
func (a Address) TLS() bool { return a.SSLMode != noTLS }

// Local reports whether the address works only on this machine.
func (a Address) Local() bool {
	return !slices.ContainsFunc(a.servers(), func(s Address) bool {
		return !strings.HasPrefix(s.Host, "/") && !httpclient.IsLoopback(&url.URL{Host: net.JoinHostPort(s.Host, "")})
	})
}

// servers returns an address for each host. A single port applies to all hosts.
func (a Address) servers() []Address {
	ports := strings.Split(a.Port, ",")
	var list []Address
	for i, host := range strings.Split(a.Host, ",") {
		list = append(list, Address{host, ports[i%len(ports)], a.SSLMode})
	}
	return list
}

// DSN returns the connection string for login. It selects the server that accepts writes,
// because a disconnected standby would serve stale data.
func (a Address) DSN(login, caFile, passfile string) string {
	return a.dsn(database, login, caFile) + requireWritable + keyword("passfile", passfile)
}

// requireWritable is appended to a connection string to select the server that accepts
// writes.
const requireWritable = " target_session_attrs=read-write"

func (a Address) dsn(db, login, caFile string) string {
	dsn := keyword("host", a.Host) + keyword("port", a.Port) + keyword("dbname", db) + keyword("user", login) + keyword("sslmode", a.SSLMode)
	if a.TLS() {
		dsn += keyword("sslrootcert", caFile)
	}
	return strings.TrimPrefix(dsn, " ")
}
