package export

import (
	"bytes"
	"embed"
	"text/template"

	"github.com/reprosign/reprosign/attest"
)

//go:embed templates
var templateFiles embed.FS

var templates = template.Must(template.New("").Funcs(template.FuncMap{"sha256": attest.SHA256}).ParseFS(templateFiles, "templates/*.tmpl"))

// render adds a file that is made from a template.
func (c *collection) render(name, template string, data any) {
	c.encode(name, func() ([]byte, error) {
		var out bytes.Buffer
		err := templates.ExecuteTemplate(&out, template+".tmpl", data)
		return out.Bytes(), err
	})
}
