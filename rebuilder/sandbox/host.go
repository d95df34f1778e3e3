package sandbox

import (
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
)

// host provides the facts about this machine that determine the advice in error messages
// and the uids that builds get. Its functions are fields so that tests can replace them.
type host struct {
	uid  int
	user string // the name, or else the uid
	// has reports whether a program is installed.
	has    func(program string) bool
	exists func(file string) bool
	read   func(file string) string // trimmed content; empty if the file cannot be read

	programDir string // directory of the running executable
}

func thisHost() host {
	h := host{
		uid:  os.Geteuid(),
		user: strconv.Itoa(os.Geteuid()),
		has:  func(program string) bool { return filepath.IsAbs(findTool(program)) },
		exists: func(file string) bool {
			_, err := os.Stat(file)
			return err == nil
		},
		read: func(file string) string {
			data, _ := os.ReadFile(file)
			return strings.TrimSpace(string(data))
		},
	}
	if u, err := user.Current(); err == nil {
		h.user = u.Username
	}
	if program, err := os.Executable(); err == nil {
		h.programDir = filepath.Dir(program)
	}
	return h
}

// table splits the lines of a file such as /etc/passwd at colons, and returns the rows that
// have at least three fields.
func (h host) table(file string) [][]string {
	var rows [][]string
	for line := range strings.Lines(h.read(file)) {
		if row := strings.Split(strings.TrimSpace(line), ":"); len(row) >= 3 {
			rows = append(rows, row)
		}
	}
	return rows
}
