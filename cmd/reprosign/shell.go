package main

import (
	"os"
	"strings"
)

// shellWord quotes a path for a shell where that is needed. A path below the working directory is shortened.
func shellWord(path string) string {
	if dir, err := os.Getwd(); err == nil {
		if rest, ok := strings.CutPrefix(path, dir+"/"); ok {
			path = rest
		}
	}
	if strings.HasPrefix(path, "-") { // it would be a flag
		path = "./" + path
	}
	return shellQuoted(path)
}

// shellQuoted quotes a word for a shell where that is needed.
func shellQuoted(word string) string {
	if strings.ContainsAny(word, " \t\n'\"\\$`*?[]{}()<>|&;!~#") {
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return word
}

// shellCommand returns a command as it is typed in a shell.
func shellCommand(args []string) string {
	quoted := make([]string, len(args))
	for i, arg := range args {
		quoted[i] = shellQuoted(arg)
	}
	return strings.Join(quoted, " ")
}
