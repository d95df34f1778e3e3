package publish

import (
	"cmp"
	"slices"

	"github.com/reprosign/reprosign/internal/publisher"
)

// place returns the repository's remote address or else its directory, for messages.
func (p Publication) place() string { return cmp.Or(p.Remote, p.Dir) }

// commandStart returns the first arguments of the command that publishes in the repository of p.
func (p Publication) commandStart() []string {
	if p.Remote != "" {
		return []string{"publish", "--remote", p.Remote}
	}
	return []string{"publish", p.Dir}
}

// restoreCommand returns the command line of a publication, with --restore.
func restoreCommand(c *publisher.Client, p Publication) string {
	p.Restore = true
	p.Supersede = false
	return publishCommand(c, p)
}

// publishCommand returns the command line that corresponds to p, followed by the arguments
// in more.
func publishCommand(c *publisher.Client, p Publication, more ...string) string {
	args := slices.Concat(p.commandStart(), p.givenFiles(), p.copies, p.otherArguments)
	if p.Restore {
		args = append(args, "--restore")
	}
	if p.Supersede {
		args = append(args, "--supersede")
	}
	args = append(args, p.Name.Flags()...)
	args = append(args, repeatFlag("--field", p.Fields)...)
	if p.Keep != "" {
		args = append(args, "--keep", p.Keep)
	}
	args = append(args, repeatFlag("--remove", p.Remove)...)
	return c.Invocation.Here(append(args, more...)...)
}

// ownArguments returns the files and flags of p that concern only its own index. A
// directory can have both an apt and an rpm index, and each gets its own Publication.
func (p Publication) ownArguments() []string {
	return slices.Concat(p.givenFiles(), repeatFlag("--field", p.Fields), repeatFlag("--remove", p.Remove))
}

// givenFiles returns the packages to add, with the paths that the user passed.
func (p Publication) givenFiles() []string {
	if p.given != nil {
		return p.given
	}
	return p.Add
}

func repeatFlag(flag string, values []string) []string {
	var args []string
	for _, value := range values {
		args = append(args, flag, value)
	}
	return args
}
