package recipe

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// DebianOptions are the parts of a recipe that a .dsc, the description of a Debian source
// package, does not have. Each may be empty.
type DebianOptions struct {
	URLBase string // where rebuilders download the files; the default is the directory of the .dsc
	Build   string // which packages are built: binary, any or all
	Options string // DEB_BUILD_OPTIONS
}

// IsDSC reports whether path names a .dsc rather than a recipe. It also accepts .changes
// and .buildinfo files, which are often mistaken for a .dsc, so that the .dsc parser can
// reject them with a specific message.
func IsDSC(path string) bool {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".dsc", ".changes", ".buildinfo":
		return true
	}
	return false
}

// Debian makes the recipe for a .dsc. It does not check the signature of the .dsc: the publisher
// must know where the file is from.
func Debian(path string, o DebianOptions, check Checker) (attest.Recipe, error) {
	r, _, err := fromDSC(path, o)
	if err != nil {
		return attest.Recipe{}, err
	}
	return r, check(attest.Request{Recipe: r})
}

// fromDSC returns the recipe for the .dsc at path, and the parsed .dsc.
func fromDSC(path string, o DebianOptions) (attest.Recipe, packaging.SourcePackage, error) {
	fail := func(err error) (attest.Recipe, packaging.SourcePackage, error) {
		return attest.Recipe{}, packaging.SourcePackage{}, fmt.Errorf("%s: %w", path, err)
	}
	data, err := userfile.ReadFile(path, packaging.MaxDSC)
	if err != nil {
		return attest.Recipe{}, packaging.SourcePackage{}, err
	}
	dsc, err := packaging.ReadDSC(data)
	if err != nil {
		return fail(err)
	}
	r := attest.Recipe{Backend: "debian", Parameters: map[string]string{}}
	setIfNotEmpty(r.Parameters, "build", o.Build)
	setIfNotEmpty(r.Parameters, "build_options", o.Options)
	base := o.URLBase
	if base == "" {
		base, err = directoryURL(filepath.Dir(path), dsc.Files)
	}
	r.Sources = append(r.Sources, dsc.Files...)
	r.Sources = append(r.Sources, attest.Source{Name: filepath.Base(path), SHA256: attest.SHA256(data), Size: int64(len(data))})
	if err == nil {
		base, err = trimFileName(base, r.Sources)
	}
	if err != nil {
		return fail(err)
	}
	for i := range r.Sources {
		r.Sources[i].URLs = []string{base + "/" + r.Sources[i].Name}
	}
	archive.SortSources(r.Sources)
	return r, dsc, r.Check()
}

// directoryURL checks that dir holds files with the expected digests, and returns its file
// URL.
func directoryURL(dir string, files []attest.Source) (string, error) {
	for _, f := range files {
		digest, err := userfile.Digest(filepath.Join(dir, f.Name))
		if errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("%s is not in the same directory; put it there, or pass the download URL with --url-base", f.Name)
		}
		if err != nil {
			return "", err
		}
		if digest != f.SHA256 {
			// Do not print the actual digest. The author of a malicious .dsc could name a
			// secret file in this directory, learn its digest from the error, and get the
			// file uploaded with a second .dsc.
			return "", fmt.Errorf("%s in the same directory does not have the expected SHA-256 %v", f.Name, f.SHA256)
		}
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	return (&url.URL{Scheme: "file", Path: dir}).String(), nil
}

// trimFileName returns the URL of the directory that holds files. base may be that URL or,
// as users often paste it, the URL of one of the files.
func trimFileName(base string, files []attest.Source) (string, error) {
	base = strings.TrimSuffix(base, "/")
	slash := strings.LastIndexByte(base, '/')
	directory := base[:max(slash, 0)]
	last := base[slash+1:]
	name, query, _ := strings.Cut(last, "?")
	if unescaped, err := url.PathUnescape(name); err == nil {
		name = unescaped
	}
	for _, f := range files {
		if f.Name == name && query == "" {
			return directory, nil
		}
	}
	if strings.HasSuffix(name, ".dsc") || strings.Contains(name, ".tar.") {
		return "", fmt.Errorf("--url-base is a link to %s, expected the URL of the directory that holds the files, or a plain link to one of them", last)
	}
	return base, nil
}
