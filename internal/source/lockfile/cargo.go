package lockfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// The names of crates.io in lock files, and its download URL.
const (
	cratesSource       = "registry+https://github.com/rust-lang/crates.io-index"
	cratesSparseSource = "sparse+https://index.crates.io/"
	cratesFiles        = "https://static.crates.io/crates"
)

// ErrForeignCrate marks the [Refusal], or permanent error, for a crate that is not from
// crates.io. It lets a caller handle that case, for example with advice on how to vendor
// the crate.
var ErrForeignCrate = errors.New("a crate is not from the public registry")

// maxRegistryConfig bounds config.json of a registry, in bytes.
const maxRegistryConfig = 64 << 10

// readCargo adds the crates.io packages of a Cargo.lock to s. It skips local packages, and
// rejects those from other sources.
func (s *Set) readCargo(t *text) error {
	top, err := t.parseTOML()
	if err != nil {
		return err
	}
	if top.arrays["package"] == nil {
		return top.place.refuse("it has no [[package]]; run cargo generate-lockfile")
	}
	for _, p := range top.arrays["package"] {
		e := entry{place: p.place, name: p.values["name"], version: p.values["version"]}
		source := p.values["source"]
		// Version 1 of Cargo.lock has the checksums in a separate table, [metadata].
		metadataChecksum := top.values["metadata.checksum "+e.name+" "+e.version+" ("+source+")"]
		var hasDigest bool
		e.digest, hasDigest = parseSHA256(cmp.Or(p.values["checksum"], metadataChecksum))
		switch {
		case source == "": // a member of the workspace, or another directory
			continue
		case !namePattern().MatchString(e.name) || strings.Contains(e.name, ".") || !versionPattern().MatchString(e.version):
			return e.place.refuse("%s is not the name and version of a crate; %s", quote(e.name+" "+e.version), adviceLockAgain)
		case source != cratesSource && source != cratesSparseSource:
			refusal := e.place.refuse("%s comes from Git or from a registry other than the public registry; depend on a published version, or vendor the crates", e.name)
			return failure.Mark(refusal, ErrForeignCrate)
		case !hasDigest:
			return e.place.refuse("%s has no valid checksum; run cargo generate-lockfile", e.name)
		}
		if err := s.checkRoom(e.place); err != nil {
			return err
		}
		s.crates = append(s.crates, e)
	}
	return nil
}

// crateFiles returns the crates of all platforms, since cargo reads the manifest of each.
func (r *downloadRun) crateFiles(ctx context.Context, crates []entry) []file {
	template := sync.OnceValues(func() (string, error) { return r.crateTemplate(ctx) })
	files := make([]file, len(crates))
	for i, e := range crates {
		files[i] = file{e, cargoDir + "/" + e.name + "-" + e.version + ".crate", func(context.Context) (string, error) {
			dl, err := template()
			return withCredentials(crateURL(dl, e), r.Mirrors.cargoIndex()), err
		}}
	}
	return files
}

// crateTemplate returns the template for download URLs: the member dl of the mirror's
// config.json, or the URL of crates.io if there is no mirror.
func (r *downloadRun) crateTemplate(ctx context.Context) (string, error) {
	if r.Mirrors.Cargo == "" {
		return cratesFiles, nil
	}
	var config struct {
		DL string `json:"dl"`
	}
	err := r.store.Client.Get(ctx, []string{joinURL(r.Mirrors.cargoIndex(), "config.json")}, maxRegistryConfig, func(_ string, body io.Reader) error {
		return json.UnmarshalRead(body, &config)
	})
	if err != nil {
		return "", fmt.Errorf("%w: %w", errNoRegistry, err)
	}
	return config.DL, nil
}

// crateURL fills in a registry's download template for e, by Cargo's rules. {prefix} is the
// crate's directory in the index, such as se/rd for serde.
func crateURL(template string, e entry) string {
	if !strings.Contains(template, "{") {
		template = joinURL(template, "{crate}/{version}/download")
	}
	var prefix string
	switch len(e.name) {
	case 1, 2:
		prefix = strconv.Itoa(len(e.name))
	case 3:
		prefix = "3/" + e.name[:1]
	default:
		prefix = e.name[:2] + "/" + e.name[2:4]
	}
	return strings.NewReplacer("{crate}", e.name, "{version}", e.version, "{sha256-checksum}", e.digest.hex(),
		"{prefix}", prefix, "{lowerprefix}", strings.ToLower(prefix)).Replace(template)
}
