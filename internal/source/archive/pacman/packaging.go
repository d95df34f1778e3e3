package pacman

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/decompress"
)

const maxPackaging = 64 << 20 // bytes of a PKGBUILD with the files beside it

// fetchPackaging downloads the packaging of build, which is its PKGBUILD with the files
// beside it, and returns their directory.
func (p *planner) fetchPackaging(ctx context.Context, build packaging.BuildInfo) (string, error) {
	if p.config.Packaging == "" {
		return "", errors.New("its PKGBUILD is required: pass --packaging with the directory that contains it, or with the URL to download it from")
	}
	from := strings.NewReplacer("{base}", projectPath(build.Base), "{tag}", versionTag(build.Version)).Replace(p.config.Packaging)
	dir := filepath.Join(p.scratch, "packaging", build.Base+"-"+build.Version)
	err := p.client.Get(ctx, []string{from}, maxPackaging, func(_ string, body io.Reader) error { return unpackPackaging(body, dir) })
	if err != nil {
		return "", fmt.Errorf("downloading its PKGBUILD: %w", err)
	}
	return dir, nil
}

// unpackPackaging extracts the gzip-compressed tar archive r into dir, without the
// archive's top-level directory.
func unpackPackaging(r io.Reader, dir string) error {
	z, err := decompress.Gzip(r)
	if err != nil {
		return err
	}
	return unpackInside(tar.NewReader(io.LimitReader(z, maxPackaging)), dir, func(name string) (string, bool) {
		_, inside, ok := strings.Cut(name, "/")
		return inside, ok
	})
}

// unpackInside extracts the regular files and links in members into dir. choose returns a
// member's path below dir, or false to skip the member. Nothing is written outside of dir,
// but symlinks may point there, so read the files through an [os.Root].
func unpackInside(members *tar.Reader, dir string, choose func(name string) (string, bool)) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for left := int64(maxPackaging); ; {
		h, err := members.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name, ok := choose(path.Clean(h.Name))
		if !ok || !slices.Contains([]byte{tar.TypeReg, tar.TypeSymlink, tar.TypeLink}, h.Typeflag) {
			continue
		}
		const block = 4096 // an empty file needs room too
		left -= max(h.Size, block)
		if left < 0 {
			return fmt.Errorf("it unpacks to more than %d bytes", maxPackaging)
		}
		if h.Typeflag == tar.TypeLink {
			h.Linkname, _ = choose(path.Clean(h.Linkname))
		}
		if err := unpackMember(root, name, h, members); err != nil {
			return err
		}
	}
}

func unpackMember(root *os.Root, name string, h *tar.Header, content io.Reader) error {
	if err := root.MkdirAll(path.Dir(name), 0o750); err != nil {
		return err
	}
	if err := root.RemoveAll(name); err != nil { // left by an earlier run
		return err
	}
	switch {
	case h.Typeflag == tar.TypeLink:
		return root.Link(h.Linkname, name)
	case h.Typeflag == tar.TypeSymlink && path.IsAbs(h.Linkname): // dir stands for the root directory
		return root.Symlink(strings.Repeat("../", strings.Count(name, "/"))+h.Linkname[1:], name)
	case h.Typeflag == tar.TypeSymlink:
		return root.Symlink(h.Linkname, name)
	}
	// Of the member's mode, keep only the owner's execute bit.
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600|h.FileInfo().Mode()&0o100)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}

// versionTag returns Arch Linux's Git tag for version. Git allows no colon and no tilde in
// a tag.
func versionTag(version string) string {
	return strings.NewReplacer(":", "-", "~", ".").Replace(version)
}

// projectPath returns the name that Arch Linux uses in URLs for the repository of the
// PKGBUILD called base.
func projectPath(base string) string {
	for _, rule := range projectRules {
		base = rule.from.ReplaceAllString(base, rule.to)
	}
	return base
}

// projectRules are the replacements that projectPath applies, in order.
var projectRules = []struct {
	from *regexp.Regexp
	to   string
}{
	{regexp.MustCompile(`([a-zA-Z0-9]+)\+([a-zA-Z]+)`), "$1-$2"},
	{regexp.MustCompile(`\+`), "plus"},
	{regexp.MustCompile(`[^a-zA-Z0-9_.-]`), "-"},
	{regexp.MustCompile(`[_-]{2,}`), "-"},
	{regexp.MustCompile(`^tree$`), "unix-tree"},
}
