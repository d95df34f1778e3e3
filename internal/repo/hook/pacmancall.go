package hook

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
)

// pacmanCall is a parsed command line of repo-add or repo-remove. The hook runs that tool
// on a copy of the database, and handles the options for signing, verifying and deleting
// files itself.
type pacmanCall struct {
	tool           string
	options        []string // the options that are passed on to the tool
	packages       []string
	deleteUnlisted bool // delete the files of packages that leave the database
	verify         bool // check the signature of the old database

	// The database /srv/pacman/core.db.tar.gz has the dir /srv/pacman, the name core and
	// the ending .tar.gz.
	dir, name, ending string
}

// databaseName splits a name as repo-add does, at the last ".db".
var databaseName = regexp.MustCompile(`^(.+)\.db(\.tar(?:\.(?:gz|bz2|xz|zst|lrz|lzo|Z|lz4|lz))?)$`)

// parsePacmanCall parses command as repo-add does: options may appear anywhere, and short
// options cannot be combined.
func parsePacmanCall(command []string) (*pacmanCall, error) {
	c := &pacmanCall{tool: command[0]}
	var operands []string
	for i := 1; i < len(command); i++ {
		switch word := command[i]; word {
		case "-s", "--sign", "--include-sigs": // ignored: the signer signs, and refuses signatures in entries
		case "-k", "--key":
			// Skip the key's name too.
			i++
		case "-R", "--remove": // the tool would delete package files before the database is signed
			c.deleteUnlisted = true
		case "-v", "--verify":
			c.verify = true
		default:
			if strings.HasPrefix(word, "-") {
				c.options = append(c.options, word)
			} else {
				operands = append(operands, word)
			}
		}
	}
	if len(operands) == 0 {
		return nil, fmt.Errorf("%w: %s needs a database, such as core.db.tar.gz", ErrUsage, c.tool)
	}
	parts := databaseName.FindStringSubmatch(filepath.Base(operands[0]))
	if parts == nil {
		return nil, fmt.Errorf("%w: %s is not the name of a database, such as core.db.tar.gz", ErrUsage, operands[0])
	}
	c.name = parts[1]
	c.ending = parts[2]
	c.packages = operands[1:]
	var err error
	c.dir, err = filepath.Abs(filepath.Dir(operands[0]))
	return c, err
}

// isRepoRemove reports whether the tool is repo-remove.
func (c *pacmanCall) isRepoRemove() bool { return filepath.Base(c.tool) == "repo-remove" }
