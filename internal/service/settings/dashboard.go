package settings

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Dashboard holds the settings of the public web dashboard, from dashboard.toml.
type Dashboard struct {
	Listen      string `toml:"listen" help:"public address, host:port"`
	Metrics     string `toml:"metrics" help:"address for metrics and health"`
	InstallPage string `toml:"install_page" help:"link to the page that tells users how to install"`
	Owner       Owner  `toml:"owner"`
	Log         Log    `toml:"log"`
	Database    struct {
		DSN string `toml:"dsn" secret:"true"`
		// DSNFile is read again at every attempt to start, because on a single machine the
		// coordinator writes it.
		DSNFile string `toml:"dsn_file" path:"data" help:"file with the database's connection string"`
	} `toml:"database"`
}

// Limits of an [Owner], in bytes.
const (
	maxOwnerName = 200
	maxOwnerURL  = 1000
)

// Owner is the project or company that a dashboard belongs to. Both fields can be empty.
type Owner struct {
	Name string `toml:"name" help:"project or company that every page names"`
	URL  string `toml:"url" help:"link to the owner: https://, http:// or mailto:"`
}

// Check returns an error if the name or the URL is unsuitable for display on the
// dashboard's pages.
func (o Owner) Check() error {
	switch {
	case len(o.Name) > maxOwnerName:
		return fmt.Errorf("owner.name has %d bytes, the limit is %d", len(o.Name), maxOwnerName)
	case !utf8.ValidString(o.Name), strings.ContainsFunc(o.Name, unicode.IsControl):
		return errors.New("owner.name is not one line of text; remove its control characters")
	case o.URL == "":
		return nil
	case strings.TrimSpace(o.Name) == "":
		return errors.New("owner.url is set, but owner.name is empty; set it to the name of your project")
	case len(o.URL) > maxOwnerURL:
		return fmt.Errorf("owner.url has %d bytes, the limit is %d", len(o.URL), maxOwnerURL)
	case !isPublicLink(o.URL): // the error does not quote the URL, which may contain a password
		return errors.New("owner.url is not a link without login and spaces, such as https://example.org/ or mailto:packages@example.org")
	}
	return nil
}

// isPublicLink reports whether a URL is a web or mail address that is safe in a page and in a header.
func isPublicLink(link string) bool {
	u, err := url.Parse(link)
	if err != nil || strings.ContainsAny(link, ` <>"\`) || strings.ContainsFunc(link, unicode.IsControl) {
		return false
	}
	switch u.Scheme {
	case "https", "http":
		return u.Hostname() != "" && u.User == nil
	case "mailto":
		return strings.Contains(u.Opaque, "@")
	}
	return false
}
