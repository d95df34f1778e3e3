package repository

import (
	"archive/tar"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/internal/pure/decompress"
)

const contentsHeader = "%FILES%\n"

// contentsOf returns the entry of a package in the files database, as repo-add writes it. It
// leaves out names that are no single line, or that look like the name of a field.
//
// A package whose file was deleted lists no files: it must not keep others from being published.
func contentsOf(file string) (string, error) {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return contentsHeader, nil
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	unpacked, err := decompress.Files.Zstd(f)
	if err != nil {
		return "", err
	}
	var lines []string
	err = eachMember(unpacked, func(h *tar.Header, _ io.Reader) error {
		if name := h.Name; name != "" && name[0] != '.' && !likeField(name) && !strings.ContainsFunc(name, unicode.IsControl) {
			lines = append(lines, name+"\n")
		}
		return nil
	})
	slices.Sort(lines)
	return contentsHeader + strings.Join(slices.Compact(lines), ""), err
}

// readContents returns the members of a files database by their names. Earlier versions wrote
// none, which is no error.
func readContents(database string) (map[string]string, error) {
	f, err := os.Open(database)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	unpacked, err := decompress.Gzip(f)
	if err != nil {
		return nil, err
	}
	members := map[string]string{}
	return members, eachMember(unpacked, func(h *tar.Header, member io.Reader) error {
		text, err := io.ReadAll(member)
		members[h.Name] = string(text)
		return err
	})
}
