package lockfile

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/internal/format/decompress"
)

// A build gets its npm packages as a prefilled cache, in the layout of npm's library
// cacache. That avoids rewriting the lock file, which would make the checkout dirty.

// maxManifests bounds the package.json files of the versions of one package together, in bytes.
const maxManifests = 4 << 20

// The Accept headers of npm's requests, which a cached response must match: for the short
// and full forms of a packument (the registry's metadata about a package), and for a
// package's file.
const (
	acceptShort = "application/vnd.npm.install-v1+json; q=1.0, application/json; q=0.8, */*"
	acceptFull  = "application/json"
	acceptAny   = "*/*"
)

func npmCachePath(dir string, d digest) string {
	h := d.hex()
	return path.Join(npmDir, "_cacache", dir, h[:2], h[2:4], h[4:])
}

func npmContentPath(d digest) string { return npmCachePath("content-v2/"+d.algorithm, d) }

// writePackuments caches a packument, the registry's metadata document, for each package
// that npm would query the registry for. No digest pins the registry's responses, so the
// packuments are generated from the locked files.
func (r *downloadRun) writePackuments(ctx context.Context, packages []npmPackage) error {
	byName := map[string][]npmPackage{}
	for _, p := range packages {
		if p.lacksURL || p.lacksManifest {
			byName[p.name] = append(byName[p.name], p)
		}
	}
	reader := manifestReader{dir: r.dir, unpacked: io.LimitedReader{N: MaxBytes}}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		packument, err := reader.packument(ctx, byName[name])
		if err != nil {
			return err
		}
		content := digestOf("sha512", packument)
		if err := r.write(npmContentPath(content), packument); err != nil {
			return err
		}
		if err := r.writeResponse(npmRegistry+strings.Replace(name, "/", "%2f", 1), []digest{content}, acceptShort, acceptFull); err != nil {
			return err
		}
	}
	return nil
}

// writeURLs adds cache entries by URL for the packages that have no URL in the lock file.
// npm finds the other packages by digest.
func (r *downloadRun) writeURLs(packages []npmPackage) error {
	byURL := map[string][]digest{}
	for _, p := range packages {
		if p.lacksURL && !slices.Contains(byURL[p.url], p.digest) {
			byURL[p.url] = append(byURL[p.url], p.digest)
		}
	}
	for url, digests := range byURL {
		if err := r.writeResponse(url, digests, acceptAny); err != nil {
			return err
		}
	}
	return nil
}

// manifestReader reads package.json from verified packages. It writes nothing of them to the disk.
type manifestReader struct {
	dir string
	// unpacked limits the decompressed bytes of all packages together. manifests limits the
	// package.json files of the current package's versions together.
	unpacked, manifests io.LimitedReader
}

// packument returns the registry metadata for packages, which are versions of the same
// package.
func (m *manifestReader) packument(ctx context.Context, packages []npmPackage) ([]byte, error) {
	m.manifests.N = maxManifests
	versions := map[string]map[string]any{}
	hasManifest := map[string]bool{}
	for _, p := range packages {
		if hasManifest[p.version] {
			continue
		}
		manifest, err := m.manifest(p)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err != nil {
			return nil, err
		}
		manifest["name"] = p.name
		manifest["version"] = p.version
		manifest["dist"] = map[string]string{"tarball": p.url, "integrity": p.digest.integrity()}
		versions[p.version] = manifest
		// m.manifest has read package.json only if the lock file lacks its content.
		// Otherwise a later entry of this version may still need it.
		hasManifest[p.version] = p.lacksManifest
	}
	return json.Marshal(map[string]any{"name": packages[0].name, "versions": versions}, json.Deterministic(true))
}

// manifest returns the members of p's package.json. It returns an empty map if the lock
// file already has them (p.lacksManifest is false).
func (m *manifestReader) manifest(p npmPackage) (map[string]any, error) {
	manifest := map[string]any{}
	if !p.lacksManifest {
		return manifest, nil
	}
	f, err := os.Open(filepath.Join(m.dir, npmContentPath(p.digest)))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := m.extractManifest(f)
	if _, onDisk := errors.AsType[*fs.PathError](err); onDisk {
		return nil, err
	}
	if err == nil {
		err = json.Unmarshal(bytes.TrimPrefix(data, []byte("\ufeff")), &manifest, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	}
	if err != nil || manifest == nil {
		return nil, p.place.refuse("package.json of %s is missing, invalid or too large; run npm install --package-lock-only --lockfile-version 3", p.name)
	}
	return manifest, nil
}

// extractManifest returns the package.json in packed, a package's .tgz file.
func (m *manifestReader) extractManifest(packed io.Reader) (_ []byte, err error) {
	if m.unpacked.R, err = decompress.Gzip(packed); err != nil {
		return nil, err
	}
	for archive := tar.NewReader(&m.unpacked); ; {
		h, err := archive.Next()
		if err != nil {
			return nil, err
		}
		if _, name, _ := strings.Cut(h.Name, "/"); path.Clean(name) == "package.json" { // the top directory may have any name
			m.manifests.R = archive
			return io.ReadAll(&m.manifests)
		}
	}
}

// writeResponse writes the cache's index entries that make a stored file the response to
// url, one for each header in accepts. digests are the file's digests, possibly of several
// algorithms.
func (r *downloadRun) writeResponse(url string, digests []digest, accepts ...string) error {
	content, err := os.Stat(filepath.Join(r.dir, npmContentPath(digests[0])))
	if err != nil {
		return err
	}
	var integrity []string
	for _, d := range digests {
		integrity = append(integrity, d.integrity())
	}
	key := "make-fetch-happen:request-cache:" + url
	var index []byte
	for _, accept := range accepts {
		// The times are constant to keep the cache reproducible. Offline, npm uses an entry
		// of any age.
		line, err := json.Marshal(map[string]any{
			"key": key, "integrity": strings.Join(integrity, " "), "size": content.Size(), "time": 1,
			"metadata": map[string]any{
				"url": url, "time": 1,
				"reqHeaders": map[string]string{"accept": accept},
				"resHeaders": map[string]string{},
				"options":    map[string]bool{"compress": true},
			},
		}, json.Deterministic(true))
		if err != nil {
			return err
		}
		// In cacache's index, each line is the SHA-1 of an entry, a tab, and the entry.
		index = fmt.Appendf(index, "\n%s\t%s", digestOf("sha1", line).hex(), line)
	}
	return r.write(npmCachePath("index-v5", digestOf("sha256", []byte(key))), index)
}

func (r *downloadRun) write(name string, data []byte) error {
	name = filepath.Join(r.dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	return os.WriteFile(name, data, 0o600)
}
