package export

import (
	"bytes"
	"html/template"
	"net/url"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/settings"
)

const (
	// WebDir is the directory of an export whose content the admins upload.
	WebDir     = "web/"
	installDir = "install/"
)

// Web describes the installation page, the web page that tells users how to add the
// repositories, and what the admins must do with the exported files.
type Web struct {
	URL   string // where the content of [WebDir] belongs
	Page  string // the page's URL; it names index.html, because an object store serves no directory
	Files string // the URL of the page's directory, with a final slash
	// the repositories on the page
	Offers []Offer
	// the directories that projects must commit to Git to build keyring packages
	Commit []TagKeyring
	// HasNewLines reports whether an offer's installation commands ([Offer].Install or
	// Zypper) include one that the previous export's page does not have.
	HasNewLines bool
}

// HasRival reports whether the page offers another repository of the same format as o, so
// that the heading of o must name the index.
func (w *Web) HasRival(o Offer) bool {
	return slices.ContainsFunc(w.Offers, func(other Offer) bool { return other.Format == o.Format && other.ID != o.ID })
}

// HasCheck reports whether the page offers, for any repository, to have reprosign-verify
// check packages before they are installed.
func (w *Web) HasCheck() bool {
	return slices.ContainsFunc(w.Offers, func(o Offer) bool { return o.Check != nil })
}

// IDSuffix returns the suffix that makes the HTML ids of o's sections unique on the page.
func (w *Web) IDSuffix(o Offer) string {
	if w.HasRival(o) {
		return "-" + o.ID
	}
	return ""
}

// addWeb adds to the collection the installation page with its downloads, and the
// directories from which Git tags build keyring packages, which bring new keys to users. It
// returns nil if p has no repository to offer.
func (p *packages) addWeb(to *collection, s *site, checksum, dashboard string) *Web {
	if len(p.offers) == 0 {
		return nil
	}
	const dir = WebDir + installDir
	web := &Web{URL: s.web(), Page: s.downloads() + "index.html", Files: s.downloads(), Offers: p.offers}
	for _, o := range p.offers {
		if o.IsRPM() {
			p.addRPMFiles(to, dir, o)
			continue
		}
		to.add(dir+o.KeyFile(), p.armoredKeys(o))
		if o.IsApt() {
			p.addAptFiles(to, dir, o)
		}
	}
	to.encode(dir+trustFile, p.trust.Encode)
	page := struct {
		*Web
		Title, Checksum, Dashboard string
		Builders                   []builders
	}{web, pageTitle(p.offers[0]), checksum, publicLink(dashboard), p.describeBuilders()}
	to.renderPage(dir+"index.html", "page.html", page)
	to.renderPage(WebDir+"index.html", "forward.html", page)
	web.Commit = p.addTagKeyrings(to)
	return web
}

func pageTitle(first Offer) string {
	if len(first.Products) == 0 {
		return "Install packages from " + first.Name
	}
	return "Install " + words.And(first.Products)
}

// publicLink returns address if a public page may link to it, and otherwise "".
func publicLink(address string) string {
	parsed, err := url.Parse(address)
	if err != nil || !plainURL().MatchString(address) || httpclient.IsLoopback(parsed) {
		return ""
	}
	return address
}

// renderPage is [collection.render] for HTML, in which all values are escaped.
func (c *collection) renderPage(name, file string, data any) {
	c.encode(name, func() ([]byte, error) {
		page, err := template.ParseFS(templateFiles, "templates/"+file)
		if err != nil {
			return nil, err
		}
		var out bytes.Buffer
		err = page.Execute(&out, data)
		return out.Bytes(), err
	})
}

// writeURLForDashboard writes the page's URL to the file from which the installation's
// dashboard reads it, if the installation has a dashboard. The URL never travels over the
// bus, so a publisher cannot send the dashboard's visitors to other keys.
func (w *Web) writeURLForDashboard(o Options) {
	if !osfile.NameExists(filepath.Join(o.Installation, "dashboard.toml")) {
		return
	}
	file := filepath.Join(o.Installation, settings.InstallPageFile)
	if err := webfile.File(file, []byte(w.Page+"\n")).Write(); err != nil {
		o.Warn("the dashboard's link to the page was not updated: %v; set install_page = %q in dashboard.toml", err, w.Page)
	}
}
