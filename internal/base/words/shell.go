package words

import "strings"

// shellSafe are the characters that mean nothing to a shell in an argument.
const shellSafe = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-"

// Shell returns arguments as a person types them in a POSIX shell, with quotes only where needed.
func Shell(args ...string) string {
	typed := make([]string, len(args))
	for i, arg := range args {
		if arg == "" || strings.Trim(arg, shellSafe) != "" {
			arg = ShellQuote(arg)
		}
		typed[i] = arg
	}
	return strings.Join(typed, " ")
}

// ShellQuote returns word in single quotes for a POSIX shell, even if it has no special
// characters. Use it in scripts, where a bare word could be a keyword or an assignment.
func ShellQuote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
