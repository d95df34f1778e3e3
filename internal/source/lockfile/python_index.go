package lockfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/download"
)

// The URLs of PyPI, the public Python package index, and of its files.
const (
	pythonIndex    = "https://pypi.org/simple"
	pythonFilesURL = "https://files.pythonhosted.org/"
)

// maxIndexPage bounds the page of one project in an index, in bytes.
const maxIndexPage = 64 << 20

var (
	publicIndex = regexp.MustCompile(`\Ahttps?://pypi\.(?:python\.)?org/simple/?\z`)
	// indexLink is a link with a digest, on a page as PEP 503 describes it.
	indexLink = regexp.MustCompile(`href=["']?([^"'\s<>#]+)#sha256=([0-9a-fA-F]{64})`)
)

// pythonFiles returns the files of the packages that suit the platform.
func (r *downloadRun) pythonFiles(ctx context.Context, packages []PythonPackage) ([]file, error) {
	files := make([][]file, len(packages))
	err := inParallel(ctx, len(packages), func(ctx context.Context, i int) (err error) {
		files[i], err = r.filesOf(ctx, packages[i])
		return err
	})
	return slices.Concat(files...), err
}

func (r *downloadRun) filesOf(ctx context.Context, p PythonPackage) (files []file, err error) {
	l := r.newListing(p)
	// A requirements file gives only digests, so the file names must be looked up first.
	if p.files == nil {
		if p.files, err = l.resolveFilenames(ctx); err != nil {
			return nil, p.entry().explainError(err)
		}
	}
	for _, f := range p.files {
		if !f.suits(r.platform) {
			continue
		}
		if f.size > MaxFileBytes {
			return nil, f.place.refuse("%s is larger than %d GiB; %s", f.filename, MaxFileBytes>>30, adviceLockLess)
		}
		files = append(files, file{f.entry, pythonDir + "/" + f.filename, func(ctx context.Context) (string, error) {
			// A mirror has its own layout, so the URL of a public file must be looked up in
			// its index. A file from a requirements file has no URL, and is always looked up.
			if f.url == "" || r.Mirrors.Python != "" && strings.HasPrefix(f.url, pythonFilesURL) {
				return l.urlOf(ctx, f.digest)
			}
			return f.url, nil
		}})
	}
	return files, nil
}

// indexListing finds the URLs of one package's locked files in Python indexes. It downloads
// the index pages once, when a URL is first needed.
type indexListing struct {
	store download.Store
	pkg   PythonPackage
	named map[string]bool // file names that pylock.toml lists
	// URL of the package's page in each index
	pages []string

	once sync.Once
	urls map[digest]string // by locked digest; empty until an index lists the file
	// differs is true if an index lists a file that the lock file should cover, but with a
	// digest that is not locked.
	differs bool
	err     error
}

func (r *downloadRun) newListing(p PythonPackage) *indexListing {
	l := &indexListing{store: r.store, pkg: p, named: map[string]bool{}, urls: map[digest]string{}}
	for _, d := range p.digests {
		l.urls[d] = ""
	}
	for _, f := range p.files {
		l.urls[f.digest] = ""
		l.named[f.filename] = true
	}
	for _, index := range p.indexes {
		if publicIndex.MatchString(index) {
			index = cmp.Or(r.Mirrors.Python, pythonIndex)
		}
		l.pages = append(l.pages, joinURL(index, p.Name+"/"))
	}
	return l
}

// resolveFilenames looks up the file name for each digest of a requirement, because a
// requirements file has only digests, and caches the names. A digest that no index lists is
// an error, because it could belong to the wheel that pip prefers on other rebuilders.
func (l *indexListing) resolveFilenames(ctx context.Context) ([]pythonFile, error) {
	joinedNames, err := l.store.Remember(fmt.Sprint("names ", l.pages, l.pkg.digests), func() (string, error) {
		var names []string
		taken := map[string]digest{}
		for _, d := range l.pkg.digests {
			address, err := l.urlOf(ctx, d)
			name := filenameOf(address)
			if other, ok := taken[name]; ok && other != d {
				err = errAmbiguous
			}
			if err != nil {
				return "", fmt.Errorf("%w: %s: %w", download.ErrFailed, l.pkg.Name, err)
			}
			taken[name] = d
			names = append(names, name)
		}
		return strings.Join(names, "\n"), nil
	})
	var files []pythonFile
	for i, name := range strings.Fields(joinedNames) {
		f := pythonFile{entry: l.pkg.entry(), filename: name}
		f.digest = l.pkg.digests[i]
		files = append(files, f)
	}
	return files, err
}

// urlOf returns the URL of the locked file with the digest d.
func (l *indexListing) urlOf(ctx context.Context, d digest) (string, error) {
	l.once.Do(func() {
		for _, page := range l.pages {
			// Keep the first error. A missing page only means that this index lacks the
			// package.
			if err := l.readPage(ctx, page); l.err == nil && !errors.Is(err, fetch.ErrNotFound) {
				l.err = err
			}
		}
	})
	// The failure of one index does not matter if another has listed the file, unless the
	// listing is ambiguous.
	if l.urls[d] == "" || errors.Is(l.err, errAmbiguous) {
		return "", cmp.Or[error](l.err, unlistedError{d, l.differs})
	}
	return l.urls[d], nil
}

// readPage downloads an index page, and records the URLs of the locked files in l.urls. It
// fails with errAmbiguous if one digest appears under two names.
func (l *indexListing) readPage(ctx context.Context, page string) error {
	base, content, err := getPage(ctx, l.store.Client, page)
	if err != nil {
		return err
	}
	for _, m := range indexLink.FindAllSubmatch(content, -1) {
		d, _ := parseSHA256(string(m[2]))
		earlier, locked := l.urls[d]
		link, err := base.Parse(html.UnescapeString(string(m[1])))
		switch {
		// Skip invalid links, and files that are not of this package.
		case err != nil || !l.pkg.owns(filenameOf(link.String())):
		case !locked:
			l.differs = l.differs || l.covers(filenameOf(link.String()))
		// The first URL for a locked digest wins. Later ones must have the same file name.
		case earlier == "":
			l.urls[d] = withCredentials(link.String(), page)
		case filenameOf(earlier) != filenameOf(link.String()):
			return errAmbiguous
		}
	}
	return nil
}

// covers reports whether the lock file should have a digest for filename. pylock.toml
// covers the files that it names, and a requirement covers all files of its version.
func (l *indexListing) covers(filename string) bool {
	if l.pkg.files != nil {
		return l.named[filename]
	}
	// Replacing an sdist's ending with "-" puts the version between hyphens, as in a
	// wheel's name.
	return strings.Contains(sdistEnding.ReplaceAllString(filename, "-"), "-"+l.pkg.Version+"-")
}

// getPage returns a page, and its URL after redirects, to which its links are relative.
func getPage(ctx context.Context, client fetch.Client, page string) (base *url.URL, content []byte, err error) {
	// Copy the shared HTTP client before changing it.
	client.HTTP = new(*client.HTTP)
	checkRedirect := client.HTTP.CheckRedirect
	client.HTTP.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		base = next.URL
		if checkRedirect != nil {
			return checkRedirect(next, via)
		}
		return nil
	}
	base, _ = url.Parse(page) // if it fails, so does Get, whose error shows no password
	err = client.Get(ctx, []string{page}, maxIndexPage, func(_ string, body io.Reader) (err error) {
		content, err = io.ReadAll(body)
		return err
	})
	return base, content, err
}
