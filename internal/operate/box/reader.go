package box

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

// Reader lets a process of another system user into a private cluster, with one login to one
// database. The zero value lets nobody in.
type Reader struct {
	// Dir is an existing directory for a second socket. Its permissions decide who can use the login.
	Dir             string
	Database, Login string
}

// PostgreSQL does not know by which socket a client came. So with a second socket, all other
// logins require that the kernel names the client as the cluster's own user or as root. The
// reader's login cannot be checked like this: in a unit with PrivateUsers=yes, every other user
// appears as nobody.
const (
	accessRules = `# Written by reprosign at each start.
local "%s" "%s" trust
local all all peer map=owner
`
	accessMap = `# Written by reprosign at each start.
owner "%s" ` + superuser + `
owner root ` + superuser + "\n"
)

// access returns the server's arguments that say who can connect, and writes the files that they name.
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

// write makes a file that the account can read. The account's directory may hold a link in its
// place, which root must not follow.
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
