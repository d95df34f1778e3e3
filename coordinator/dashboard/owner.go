package dashboard

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/reprosign/reprosign/internal/service/settings"
)

// SetOwner makes every page name the project or company that the board belongs to. The address is
// an https, http or mailto URL, or empty. Call SetOwner before [Board.Handler].
func (b *Board) SetOwner(name, address string) error {
	owner := settings.Owner{Name: strings.TrimSpace(name), URL: address}
	if err := owner.Check(); err != nil {
		return err
	}
	pageTemplates, err := loadTemplates() // load a copy, because other boards use the shared templates
	if err != nil {
		return fmt.Errorf("loading the dashboard's pages: %w", err)
	}
	pageTemplates.owner = owner
	b.templates = pageTemplates
	return nil
}

// linkOwner names the owner in a Link header (RFC 8288), if the owner has a URL. Responses
// such as the export have no place for the owner in their body, because programs read every
// line as a package.
func linkOwner(h http.Header, owner settings.Owner) {
	if owner.URL == "" {
		return
	}
	title := strings.ReplaceAll(url.QueryEscape(owner.Name), "+", "%20")
	h.Set("Link", fmt.Sprintf(`<%s>; rel="author"; title*=UTF-8''%s`, owner.URL, title))
}
