// Package export converts trusted keys and evidence into files that other tools read, such as
// gpg, apt, rpm and cosign. It does the work of reprosign trust export, evidence extract and attach.
package export

import (
	"bytes"
	"embed"
	"fmt"
	"os"
	"path"
	"strings"
	"sync"
	"text/template"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

const dirMode = 0o755

// File is a public file. Its name is relative, with slashes.
type File struct {
	Name string
	Data []byte
}

// Write writes files below a directory, which it creates. A name cannot lead out of the
// directory. Existing files are replaced only if force is set.
func Write(dir string, files []File, force bool) error {
	root, err := openDirectory(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, f := range files {
		if err := f.write(root, force); err != nil {
			return err
		}
	}
	return nil
}

func (f File) write(root *os.Root, force bool) error {
	if err := root.MkdirAll(path.Dir(f.Name), dirMode); err != nil {
		return fmt.Errorf("creating a directory: %w", err)
	}
	return userfile.WriteIn(root, f.Name, f.Data, force)
}

// openDirectory opens dir as a root, and creates it first if it does not exist.
func openDirectory(dir string) (*os.Root, error) {
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return nil, fmt.Errorf("creating the directory: %w", err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("opening the directory: %w", err)
	}
	return root, nil
}

// collection collects files, and keeps the first error.
type collection struct {
	files []File
	err   error
}

func (c *collection) add(name string, data []byte) { c.files = append(c.files, File{name, data}) }

// encode adds a file with the content that encode returns, and records its error.
func (c *collection) encode(name string, encode func() ([]byte, error)) {
	data, err := encode()
	if err != nil {
		c.fail(fmt.Errorf("%s: %w", name, err))
	}
	c.add(name, data)
}

// fail records an error, which may be nil, unless there was an earlier error.
func (c *collection) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

//go:embed templates
var templateFiles embed.FS

var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{"sha256": attest.SHA256, "join": strings.Join}).ParseFS(templateFiles, "templates/*.tmpl"))
})

// render adds a file that is made from a template.
func (c *collection) render(name, templateName string, data any) {
	c.encode(name, func() ([]byte, error) {
		var out bytes.Buffer
		err := templates().ExecuteTemplate(&out, templateName+".tmpl", data)
		return out.Bytes(), err
	})
}
