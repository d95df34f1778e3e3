package pgexternal

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/base/process"
)

// clientConnectTimeout is the connect_timeout, in seconds for each host, of the programs
// that a [Client] runs. It is long, because a daily backup does not retry.
const clientConnectTimeout = "20"

// Client runs PostgreSQL's own programs, such as pg_dump, with one login.
type Client struct {
	dsn      string // without a secret, because everybody can read a program's arguments
	password string
}

// NewClient returns a client for dsn, the connection string of a process, in keyword or URL
// form.
func NewClient(dsn string) (Client, error) {
	parse := parseKeywords
	if strings.HasPrefix(dsn, "postgres://") || strings.HasPrefix(dsn, "postgresql://") {
		parse = parseURL
	}
	values, err := parse(dsn)
	c := Client{password: values["password"]}
	if c.password == "" && values["passfile"] != "" {
		// Read the password here, because the processes use one password for all hosts,
		// whereas libpq would need a line for each host. The error is ignored: a login by
		// certificate has no password, and otherwise the program reports what is wrong with
		// the file.
		c.password, _ = ReadPassword(values["passfile"], values["user"])
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !strings.Contains(name, "password") && !strings.HasPrefix(name, "pool_") { // only pgx has pools
			c.dsn += keyword(name, values[name])
		}
	}
	c.dsn += requireWritable
	return c, err
}

// parseURL returns the keywords that a connection URL stands for.
func parseURL(dsn string) (map[string]string, error) {
	u, err := url.Parse(dsn)
	if err != nil {
		return nil, errSyntax // the original error would quote the password
	}
	var hosts, ports []string
	for server := range strings.SplitSeq(u.Host, ",") {
		at := url.URL{Host: server}
		hosts = append(hosts, at.Hostname())
		ports = append(ports, at.Port())
	}
	values := map[string]string{"host": strings.Join(hosts, ","), "port": strings.Join(ports, ","), "user": u.User.Username(), "dbname": strings.TrimPrefix(u.Path, "/")}
	values["password"], _ = u.User.Password()
	for name, list := range u.Query() {
		values[name] = list[0]
	}
	return values, nil
}

// Owner returns a client that acts as the owner of the tables.
func (a Admin) Owner() Client { return Client{a.dsnActingAs(owner), a.password} }

// Coordinator returns a client with the coordinator's login on the admin's server.
func (a Admin) Coordinator(p Passwords) Client {
	return Client{a.Address.dsn(database, CoordinatorLogin, a.caFile) + requireWritable, p.Coordinator}
}

// Run runs program with args, followed by the connection options. The password is passed in
// an in-memory passfile. If the program fails, the error includes its standard error.
func (c Client) Run(ctx context.Context, in io.Reader, out io.Writer, program string, args ...string) error {
	dsn := c.dsn + keyword("connect_timeout", clientConnectTimeout)
	if c.password != "" {
		file, err := passfileInMemory(c.password)
		if err != nil {
			return fmt.Errorf("handing the password to %s: %w", program, err)
		}
		defer file.Close()
		dsn += keyword("passfile", file.Name())
	}
	var stderr bytes.Buffer
	tool := process.Tool{
		Program: program, Args: slices.Concat(args, []string{"--no-password", "--dbname", dsn}),
		Env:     []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "PGCLIENTENCODING=UTF8", "PGTZ=UTC"},
		Streams: process.Streams{Stdin: in, Stdout: out, Stderr: &stderr},
	}
	if err := tool.Run(ctx); err != nil {
		return fmt.Errorf("%w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return nil
}

// passfileInMemory returns a memfd that contains a passfile with password. Child processes
// inherit the descriptor, and open it by the file's name, which is in /proc/self/fd.
func passfileInMemory(password string) (*os.File, error) {
	fd, err := unix.MemfdCreate("pgpass", 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), fmt.Sprintf("/proc/self/fd/%d", fd))
	err = file.Chmod(0o600)
	if err == nil {
		_, err = fmt.Fprintf(file, "*:*:*:*:%s\n", escapeField(password))
	}
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	return file, nil
}
