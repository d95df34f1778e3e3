package proxy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/userfile"
)

// maxVariables is the largest size of a file with [Variables], in bytes.
const maxVariables = 1 << 20

// proxyNames are the environment variables that name a proxy, and allNames adds those that
// list exceptions. Both spellings are needed, because Go prefers upper case and Git prefers
// lower case.
var (
	proxyNames = []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"}
	allNames   = slices.Concat(proxyNames, []string{"NO_PROXY", "no_proxy"})
)

// Variables are the proxy-related environment variables, as NAME=VALUE. They may contain a
// password.
type Variables []string

// Current returns the proxy variables of this process, or nil if none of proxyNames is
// set. An empty variable counts as set. So a user can set one to "" in order to turn off a
// proxy that [Stored] would otherwise return.
func Current() Variables {
	if filterVariables(proxyNames, os.Environ()) == nil {
		return nil
	}
	return filterVariables(allNames, os.Environ())
}

// filterVariables returns the sorted entries of environ whose name is in names.
func filterVariables(names, environ []string) (v Variables) {
	for _, variable := range environ {
		if name, _, _ := strings.Cut(variable, "="); slices.Contains(names, name) {
			v = append(v, variable)
		}
	}
	slices.Sort(v)
	return v
}

// quotable replaces the characters that cannot appear in a single-quoted value on one line.
// URLs and lists keep their meaning.
var quotable = strings.NewReplacer("'", "%27", "\n", " ", "\r", " ")

// Encode returns the content of a file with one line NAME='VALUE' for each variable. Both a
// shell and systemd's EnvironmentFile= can read it.
func (v Variables) Encode() (file []byte) {
	for _, variable := range v {
		name, value, _ := strings.Cut(variable, "=")
		file = fmt.Appendf(file, "%s='%s'\n", name, quotable.Replace(value))
	}
	return file
}

func decode(file []byte) Variables {
	var environ []string
	for line := range strings.Lines(string(file)) {
		if name, value, found := strings.Cut(strings.TrimSpace(line), "="); found {
			environ = append(environ, name+"="+strings.Trim(value, "'"))
		}
	}
	return filterVariables(allNames, environ)
}

// Stored reads the variables from file, which [Variables.Encode] has produced. It returns
// nil if the file does not exist, or if this process's environment has its own proxy
// settings.
func Stored(file string) (Variables, error) {
	data, err := userfile.ReadSaved(file, maxVariables)
	if errors.Is(err, fs.ErrNotExist) || Current() != nil {
		return nil, nil
	}
	return decode(data), err
}

// Adopt sets the [Stored] variables in this process's environment. Call it before the first
// connection, because net/http reads them only once.
func Adopt(file string) error {
	stored, err := Stored(file)
	for _, variable := range stored {
		name, value, _ := strings.Cut(variable, "=")
		err = errors.Join(err, os.Setenv(name, value))
	}
	return err
}
