package recipe

import (
	"fmt"
	"io"
	"strings"

	"github.com/go-json-experiment/json"
	"golang.org/x/mod/module"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// GoModule describes programs of a Go module.
type GoModule struct {
	Path, Version string
	Packages      []string // the import paths of the programs

	// Zip is the path of the module's zip file, as proxies serve it. Alternatively,
	// Download is the path of a file with the output of go mod download -json, which names
	// the zip file.
	Zip, Download string
	URLs          []string // of the zip file

	// GOOS, GOARCH, Tags and Names are optional recipe parameters. Tags are build tags.
	// Names is "versioned" to put the version and the platform into the programs' file
	// names.
	GOOS, GOARCH, Tags, Names string
}

// Golang makes the recipe for programs of a Go module.
func Golang(m GoModule, check Checker) (attest.Recipe, error) {
	if err := module.Check(m.Path, m.Version); err != nil {
		return attest.Recipe{}, failure.New(failure.Usage, err)
	}
	if m.Download != "" {
		var err error
		if m.Zip, err = downloadedZip(m.Download, m.Path, m.Version); err != nil {
			return attest.Recipe{}, err
		}
	}
	source, err := zipSource(m.Zip, m.Version, m.URLs)
	if err != nil {
		return attest.Recipe{}, err
	}
	r := attest.Recipe{Backend: "golang", Sources: []attest.Source{source}, Parameters: map[string]string{
		"module": m.Path, "version": m.Version, "packages": strings.Join(m.Packages, " "),
	}}
	setIfNotEmpty(r.Parameters, "goos", m.GOOS)
	setIfNotEmpty(r.Parameters, "goarch", m.GOARCH)
	setIfNotEmpty(r.Parameters, "tags", m.Tags)
	setIfNotEmpty(r.Parameters, "names", m.Names)
	request := attest.Request{Recipe: r}
	fillFromModule(&request)
	if err := check(request); err != nil {
		return attest.Recipe{}, failure.New(failure.Usage, err)
	}
	return r, r.Check()
}

// downloadedZip returns the path of the zip file from the output of go mod
// download -json, which must be about this module.
func downloadedZip(path, mod, version string) (string, error) {
	const maxSize = 1 << 20
	data, err := userfile.ReadSaved(path, maxSize)
	if err != nil {
		return "", err
	}
	var d struct{ Path, Version, Zip, Error string } // the output has further members, which are ignored
	if err := json.Unmarshal(data, &d); err != nil {
		return "", fmt.Errorf("%s: %w", path, savedtext.PlainJSONError(err))
	}
	switch {
	case d.Error != "":
		return "", fmt.Errorf("%s: go could not download it: %s", path, words.Plain(d.Error))
	case d.Path != mod || d.Version != version:
		return "", fmt.Errorf("%s: it is about %s@%s, not %s@%s", path, words.Plain(d.Path), words.Plain(d.Version), mod, version)
	case d.Zip == "":
		return "", fmt.Errorf("%s: it names no zip file", path)
	}
	return d.Zip, nil
}

func zipSource(path, version string, urls []string) (attest.Source, error) {
	f, err := userfile.Open(path)
	if err != nil {
		return attest.Source{}, err
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return attest.Source{}, fmt.Errorf("reading %s: %w", path, err)
	}
	digest, err := userfile.Digest(path)
	if err != nil {
		return attest.Source{}, err
	}
	return attest.Source{Name: version + ".zip", SHA256: digest, Size: size, URLs: urls}, nil
}
