package pacman

import (
	"cmp"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// useNetrc gives a request the credentials that .netrc has for its host, unless the URL has a password.
func useNetrc(request *http.Request) {
	if _, ok := request.URL.User.Password(); ok {
		return
	}
	home := cmp.Or(os.Getenv("HOME"), "/root") // systemd sets none for root's services
	text, err := readFile(cmp.Or(os.Getenv("NETRC"), filepath.Join(home, ".netrc")), smallFile)
	if err != nil {
		return // like libcurl
	}
	user := request.URL.User.Username()
	for _, e := range parseNetrc(string(text)) {
		if (e.isDefault || strings.EqualFold(e.machine, request.URL.Hostname())) && (user == "" || user == e.login) {
			request.SetBasicAuth(e.login, e.password)
			return
		}
	}
}

type netrcEntry struct {
	machine, login, password string
	isDefault                bool
}

var (
	netrcIgnored = regexp.MustCompile(`(?m)^[ \t]*(#.*|macdef\s.*(\n.+)*)`) // a macro ends with an empty line
	netrcWord    = regexp.MustCompile(`"(\\.|[^"\\])*"|\S+`)
)

func parseNetrc(text string) (entries []*netrcEntry) {
	e := &netrcEntry{}
	var field *string // that the next word is the value of
	for _, word := range netrcWord.FindAllString(netrcIgnored.ReplaceAllString(text, ""), -1) {
		if plain, err := strconv.Unquote(word); err == nil && word[0] == '"' {
			word = plain
		}
		switch {
		case field != nil:
			*field = word
			field = nil
		case word == "machine":
			e = &netrcEntry{}
			entries = append(entries, e)
			field = &e.machine
		case word == "default":
			e = &netrcEntry{isDefault: true}
			entries = append(entries, e)
		case word == "login":
			field = &e.login
		case word == "password":
			field = &e.password
		}
	}
	return entries
}
