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

// Go prefers the names in upper case, Git those in lower case.
var (
	serverNames = []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"}
	allNames    = slices.Concat(serverNames, []string{"NO_PROXY", "no_proxy"})
)

// Variables are the part of an environment that is about proxies, as NAME=VALUE. They may hold a password.
type Variables []string

// Current returns the proxy variables of this process, or nil if its environment says nothing about
// a proxy. A variable that is set but empty means that there is no proxy.
func Current() Variables {
	if filterVariables(serverNames, os.Environ()) == nil {
		return nil
	}
	return filterVariables(allNames, os.Environ())
}

func filterVariables(names, environ []string) (v Variables) {
	for _, variable := range environ {
		if name, _, _ := strings.Cut(variable, "="); slices.Contains(names, name) {
			v = append(v, variable)
		}
	}
	slices.Sort(v)
	return v
}

// quotable replaces what cannot stand between apostrophes on a line. URLs and lists keep their meaning.
var quotable = strings.NewReplacer("'", "%27", "\n", " ", "\r", " ")

// Encode returns a file that both a shell and systemd's EnvironmentFile= read.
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

// Stored returns the variables in a file of [Variables.Encode]. It returns none if there is no
// file, or if this process has its own.
func Stored(file string) (Variables, error) {
	data, err := userfile.ReadSaved(file, maxVariables)
	if errors.Is(err, fs.ErrNotExist) || Current() != nil {
		return nil, nil
	}
	return decode(data), err
}

// Adopt gives this process the [Stored] variables. Call it before the first connection: net/http
// reads them only once.
func Adopt(file string) error {
	stored, err := Stored(file)
	for _, variable := range stored {
		name, value, _ := strings.Cut(variable, "=")
		err = errors.Join(err, os.Setenv(name, value))
	}
	return err
}
