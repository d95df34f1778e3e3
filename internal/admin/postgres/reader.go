package postgres

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/base/durable"
)

// Reader lets a process of another system user, such as the dashboard, connect to a private
// PostgreSQL cluster, with one login to one database. The zero value grants no access.
type Reader struct {
	// Dir is an existing directory for a second socket. Its permissions decide who can use the login.
	Dir             string
	Database, Login string
}

// These are the templates of pg_hba.conf and pg_ident.conf for a cluster with a [Reader].
//
// PostgreSQL's access rules cannot distinguish between sockets. So with a second socket,
// all other logins use peer authentication, and require the cluster's own user or root. The
// reader's login cannot use peer authentication: in a systemd unit with PrivateUsers=yes,
// every other user appears as nobody.
const (
	accessRules = `# Written by reprosign at each start.
local "%s" "%s" trust
local all all peer map=owner
`
	accessMap = `# Written by reprosign at each start.
owner "%s" ` + superuser + `
owner root ` + superuser + "\n"
)

// access returns the server arguments that control who can connect, and writes the files
// that they name.
func (p *Postgres) access() ([]string, error) {
	r := p.reader
	if r.Dir == "" {
		return []string{"-c", "unix_socket_directories=" + p.dir, "-c", "unix_socket_permissions=0700"}, nil
	}
	owner, err := user.LookupId(strconv.FormatUint(uint64(p.as.uid), 10))
	if err != nil {
		return nil, fmt.Errorf("looking up the user that runs PostgreSQL: %w", err)
	}
	if !filepath.IsAbs(r.Dir) || strings.ContainsAny(r.Dir+r.Database+r.Login+owner.Username, "\",\n") {
		return nil, fmt.Errorf("directory %q for the reader's socket: expected an absolute path, and names without quotes and commas", r.Dir)
	}
	rules := filepath.Join(p.dir, "hba.conf")
	names := filepath.Join(p.dir, "ident.conf")
	err = errors.Join(p.as.write(rules, fmt.Sprintf(accessRules, r.Database, r.Login)), p.as.write(names, fmt.Sprintf(accessMap, owner.Username)))
	if err != nil {
		return nil, fmt.Errorf("writing the access rules: %w", err)
	}
	return []string{
		"-c", "unix_socket_directories=" + p.dir + "," + r.Dir, "-c", "unix_socket_permissions=0777",
		"-c", "hba_file=" + rules, "-c", "ident_file=" + names,
	}, nil
}

// write creates a file at path that the account can read. It replaces the file instead of
// opening it, because the account may have put a symlink there, which root must not follow.
func (a account) write(path, text string) error {
	fill := func(f *os.File) error {
		_, err := f.WriteString(text)
		if err == nil && a.credential != nil {
			err = f.Chown(int(a.uid), int(a.gid))
		}
		return err
	}
	return durable.File{Path: path, Fill: fill, Mode: 0o600}.Write()
}
