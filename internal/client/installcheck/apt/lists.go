package apt

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// Read implements [installcheck.Store]. It parses the package lists of x, and checks them
// against the sizes and SHA-256 digests in its Release file. If x.Checked is set, x is a
// private copy that has passed this check before, so Read may parse only the wanted
// entries.
func (*store) Read(x *installcheck.Index, wanted func(string) bool, each func(repoindex.Entry) error) error {
	release, err := readRelease(filepath.Join(x.Dir, x.Main))
	if err != nil {
		return err
	}
	for _, l := range x.Lists {
		i := slices.IndexFunc(release.Files, func(f repoindex.File) bool { return f.Name == l.Name })
		if i < 0 {
			return errors.New("its Release file has no SHA-256 of the list " + l.Name)
		}
		listed := release.Files[i]
		// The SHA-256 is enough to verify the list, so the hook skips the slower SHA-512.
		listed.SHA512 = attest.Digest512{}
		if err := searchList(x, l, listed, wanted, each); err != nil {
			return err
		}
	}
	return nil
}

// searchList is [store.Read] for the list l. listed is the list's entry in the Release
// file.
func searchList(x *installcheck.Index, l installcheck.List, listed repoindex.File, wanted func(string) bool, each func(repoindex.Entry) error) error {
	if x.Checked && wanted != nil {
		excerpt, err := readExcerpt(x, l, wanted)
		if err == nil {
			// The whole list was compared with the Release file when the copy was made.
			// SearchList requires a digest, so it gets the excerpt's own.
			part := repoindex.File{Name: listed.Name, Size: int64(len(excerpt)), SHA256: attest.SHA256(excerpt)}
			return repoindex.SearchList(part, bytes.NewReader(excerpt), wanted, each)
		}
	}
	return readList(x, l, func(list io.Reader) error { return repoindex.SearchList(listed, list, wanted, each) })
}

// readRelease parses an InRelease or Release file, without verifying signatures. It needs
// no size limit, because apt has limited the download.
func readRelease(path string) (*repoindex.Release, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if isClearSigned(text) {
		text, _, err = openpgp.DecodeCleartext(text)
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", path, err)
		}
	}
	return repoindex.ParseRelease(text)
}

// isClearSigned reports whether a stored Release file is an InRelease file. Its name does not show that: if a
// source needs no signature, apt stores an InRelease file that it cannot verify under the name Release.
func isClearSigned(release []byte) bool {
	return bytes.HasPrefix(release, []byte("-----BEGIN PGP SIGNED MESSAGE-----"))
}

// readList calls use with the uncompressed content of a list.
func readList(x *installcheck.Index, l installcheck.List, use func(io.Reader) error) error {
	stored, err := os.Open(filepath.Join(x.Dir, l.File))
	if err != nil {
		return err
	}
	defer stored.Close()
	// Unpack selects the format by the file extension. apt's name for a list is its URL
	// with underscores for slashes, so pass only the last element: the dots of the host
	// name are no extension.
	ending := l.File[strings.LastIndexByte(l.File, '_')+1:]
	plain, err := repoindex.Unpack(ending, stored)
	if err != nil {
		return err
	}
	defer plain.Close()
	return use(plain)
}
