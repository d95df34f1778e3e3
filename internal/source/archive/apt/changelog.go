package apt

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/decompress"
)

// Limits on the changelog of a package, in bytes.
const (
	maxPackedChangelog = 16 << 20
	maxEntry           = 4096 // as a parameter of the recipe
)

// rebuildEntry returns the entry that a binary-only rebuild prepended to the source's
// changelog, encoded by [encodeEntry]. In such a rebuild, Debian builds an unchanged source
// again under a version like 1.0-1+b1. The source does not contain the entry, so
// rebuildEntry downloads the rebuilt packages, smallest first, until one has it.
func (a *Catalog) rebuildEntry(ctx context.Context, published []*binary) (string, error) {
	rebuilt := slices.DeleteFunc(slices.Clone(published), func(b *binary) bool { return b.rebuild() == "" || b.list.contents != ofPackages })
	slices.SortFunc(rebuilt, func(a, b *binary) int { return cmp.Compare(a.size, b.size) })
	for _, b := range rebuilt { // some packages only symlink to another package's documentation
		file, err := a.cache.get(ctx, b.published().File, b.list.index.urls(b.path))
		if err != nil {
			return "", fmt.Errorf("package %s: %w", b, err)
		}
		changelog, err := changelogIn(file, b)
		if err != nil {
			return "", fmt.Errorf("package %s: %w", b, err)
		}
		if entry := firstEntry(changelog); strings.HasPrefix(entry, b.source+" ("+b.build()+") ") {
			return encodeEntry(entry)
		}
	}
	return "", errors.New("its packages are a binary-only rebuild (binNMU), and none contains the changelog entry of the rebuild: pass the .buildinfo instead")
}

// changelogIn returns the beginning of the changelog in file, the .deb of b, or nil if it
// has no changelog.
func changelogIn(file string, b *binary) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	// Packages that are installed for several architectures have the entry in a file of its own.
	for _, name := range []string{"changelog.Debian." + b.architecture + ".gz", "changelog.Debian.gz", "changelog.gz"} {
		packed, err := packaging.ReadDebFile(f, b.size, maxPackedChangelog, "usr/share/doc/"+b.name+"/"+name)
		if err != nil {
			return nil, err
		}
		if packed == nil {
			continue
		}
		text, err := decompress.Gzip(bytes.NewReader(packed))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		// The first entry is enough.
		beginning, err := io.ReadAll(io.LimitReader(text, 2*maxEntry))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return beginning, nil
	}
	return nil, nil
}

// firstEntry returns the first entry of changelog, including its trailer line with author
// and date. It returns "" if there is no trailer line.
func firstEntry(changelog []byte) string {
	var entry strings.Builder
	for line := range strings.Lines(string(changelog)) {
		entry.WriteString(line)
		if strings.HasPrefix(line, " -- ") {
			return strings.TrimSpace(entry.String())
		}
	}
	return ""
}

// encodeEntry escapes backslashes and line feeds in entry, because a recipe parameter
// cannot contain line feeds. It fails if the result is longer than maxEntry.
func encodeEntry(entry string) (string, error) {
	encoded := strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(entry)
	if len(encoded) > maxEntry {
		return "", fmt.Errorf("the changelog entry of the binary-only rebuild has %d characters, at most %d allowed", len(encoded), maxEntry)
	}
	return encoded, nil
}
