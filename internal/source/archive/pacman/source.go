package pacman

import (
	"cmp"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/crypto/blake2b"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// srcInfo is the description of a PKGBUILD in its .SRCINFO file. The PKGBUILD itself is a
// shell script, and would have to be run to get these values.
type srcInfo struct {
	base, version string
	packages      []string // names
	sources       []source
}

// source is a file that makepkg needs beside the PKGBUILD.
type source struct {
	name string // of the file
	url  string // empty for a file that comes with the PKGBUILD
	// git is true if url is a Git repository. name is then the file name of an optional Git
	// bundle of that repository. Without that file, the recipe lists commit IDs that
	// rebuilders download.
	git  bool
	sums map[string]string // checksums in hex, by algorithm, such as sha256; may be empty

	revision string            // what makepkg checks out of a repository
	treeSums map[string]string // the checksums of that revision
}

var errChecksum = errors.New("does not match its checksum in the PKGBUILD")

const (
	maxSrcInfo = 1 << 20 // bytes

	srcInfoName = ".SRCINFO"
	// gitBundle is the suffix that turns a repository's name into the file name of its
	// bundle.
	gitBundle = ".git.bundle"
)

// checksums are the algorithms that this package verifies when it plans a build. makepkg
// also verifies the other algorithms that it supports.
var checksums = map[string]func() hash.Hash{
	"sha224": sha256.New224, "sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New,
	"b2": func() hash.Hash {
		h, _ := blake2b.New512(nil) // fails only for an invalid key
		return h
	},
}

// readSrcInfo reads .SRCINFO for builds on an architecture.
func readSrcInfo(dir, architecture string) (srcInfo, error) {
	text, err := readSmall(dir, srcInfoName, maxSrcInfo)
	if errors.Is(err, os.ErrNotExist) {
		err = fmt.Errorf("%w; create it with makepkg --printsrcinfo > %s", err, srcInfoName)
	}
	if err != nil {
		return srcInfo{}, err
	}
	s, err := parseSrcInfo(string(text), architecture)
	if errors.Is(err, archive.ErrUnbuildable) { // nothing is wrong with the file
		return srcInfo{}, err
	}
	if err != nil {
		return srcInfo{}, fmt.Errorf("%s: %w", filepath.Join(dir, srcInfoName), err)
	}
	return s, nil
}

func parseSrcInfo(text, architecture string) (srcInfo, error) {
	values := map[string][]string{}
	number := 0
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, value, ok := strings.Cut(line, " =")
		if !ok || !utf8.ValidString(line) || strings.ContainsFunc(line, func(c rune) bool { return c != '\t' && unicode.IsControl(c) }) {
			return srcInfo{}, fmt.Errorf("line %d is not of the form name = value", number)
		}
		values[name] = append(values[name], strings.TrimSpace(value))
	}
	for _, name := range []string{"pkgbase", "pkgver", "pkgrel"} {
		if len(values[name]) != 1 {
			return srcInfo{}, fmt.Errorf("%s is given %d times instead of once", name, len(values[name]))
		}
	}
	s := srcInfo{base: values["pkgbase"][0], version: values["pkgver"][0] + "-" + values["pkgrel"][0], packages: values["pkgname"]}
	// An epoch of 0 is not part of the version.
	if epoch := values["epoch"]; len(epoch) == 1 && strings.Trim(epoch[0], "0") != "" {
		s.version = epoch[0] + ":" + s.version
	}
	for _, name := range append(values["install"], values["changelog"]...) {
		if name == "" { // a package can clear the PKGBUILD's value
			continue
		}
		if err := checkName(name); err != nil {
			return srcInfo{}, err
		}
		s.add(source{name: name})
	}
	// Read source=() and the list for this architecture, such as source_x86_64=(). Each has
	// its own lists of checksums, in the same order.
	for _, suffix := range []string{"", "_" + architecture} {
		for i, entry := range values["source"+suffix] {
			if entry == "" {
				continue
			}
			source, err := parseSource(entry)
			if err != nil {
				return srcInfo{}, err
			}
			if err := checkName(source.name); err != nil {
				return srcInfo{}, fmt.Errorf("source %.200q: %w", entry, err)
			}
			for algorithm := range checksums {
				if sums := values[algorithm+"sums"+suffix]; i < len(sums) && sums[i] != "SKIP" {
					source.sums[algorithm] = strings.ToLower(sums[i])
				}
			}
			if source.git { // its checksums are not digests of its bundle
				source.treeSums, source.sums = source.sums, nil
			}
			s.add(source)
		}
	}
	return s, nil
}

// add appends file unless a source has the same name. The packages of a PKGBUILD can share
// their install script.
func (s *srcInfo) add(file source) {
	if !slices.ContainsFunc(s.sources, func(other source) bool { return other.name == file.name }) {
		s.sources = append(s.sources, file)
	}
}

// parseSource reads an entry of source=(): a file, a URL, or NAME::URL.
func parseSource(entry string) (source, error) {
	s := source{sums: map[string]string{}}
	name, from, named := strings.Cut(entry, "::")
	if !named {
		name = ""
		from = entry
	}
	scheme, _, remote := strings.Cut(from, "://")
	last := from[strings.LastIndexByte(from, '/')+1:]
	if !remote {
		s.name = cmp.Or(name, last) // makepkg ignores the directories
		return s, nil
	}
	kind, _, _ := strings.Cut(scheme, "+")
	switch kind {
	case "git":
		s.git = true
		s.url, _, _ = strings.Cut(strings.TrimPrefix(from, "git+"), "#")
		s.url, _, _ = strings.Cut(s.url, "?")
		if name == "" { // as makepkg names it
			name, _, _ = strings.Cut(path.Base(s.url), ".git")
		}
		s.name = name + gitBundle
		var err error
		s.revision, err = revisionOf(from)
		return s, err
	case "http", "https", "ftp", "file":
		s.name = cmp.Or(name, last)
		s.url, _, _ = strings.Cut(from, "#") // the fragment, as in download#/name.tar.gz, is not sent
	default:
		return s, fmt.Errorf("%w: source %.200q: only files, git repositories and URLs with https, http, ftp or file can be used", archive.ErrUnbuildable, entry)
	}
	return s, nil
}

// verifyIn verifies the file of s in dir against the PKGBUILD's checksums, and returns its
// recipe entry.
func (s source) verifyIn(dir string) (attest.Source, error) {
	// A symlink out of dir could make the publisher upload an unrelated file.
	f, err := os.OpenInRoot(dir, s.name)
	if err != nil {
		return attest.Source{}, err
	}
	defer f.Close()
	return s.verify(f)
}

// verify is like verifyIn, but reads the content from r.
func (s source) verify(r io.Reader) (attest.Source, error) {
	digest := sha256.New()
	writers := []io.Writer{digest}
	hashes := map[string]hash.Hash{}
	for algorithm := range s.sums {
		hashes[algorithm] = checksums[algorithm]()
		writers = append(writers, hashes[algorithm])
	}
	size, err := io.Copy(io.MultiWriter(writers...), r)
	if err != nil {
		return attest.Source{}, err
	}
	for algorithm, h := range hashes {
		if got := hex.EncodeToString(h.Sum(nil)); got != s.sums[algorithm] {
			return attest.Source{}, fmt.Errorf("source %s %w: %s is %s, expected %s", s.name, errChecksum, algorithm, got, s.sums[algorithm])
		}
	}
	return attest.Source{Name: EscapeName(s.name), SHA256: attest.Digest(digest.Sum(nil)), Size: size}, nil
}

// readSmall reads the file name in dir, and fails if it has more than limit bytes. It does
// not follow symlinks out of dir, whose content may have been downloaded.
func readSmall(dir, name string, limit int64) ([]byte, error) {
	f, err := os.OpenInRoot(dir, name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = fmt.Errorf("%s has more than %d bytes", filepath.Join(dir, name), limit)
	}
	return data, err
}
