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

// Read implements [installcheck.Store].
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

// searchList is [store.Read] for the list l. named is the list's entry in the Release file.
func searchList(x *installcheck.Index, l installcheck.List, listed repoindex.File, wanted func(string) bool, each func(repoindex.Entry) error) error {
	if x.Checked && wanted != nil {
		excerpt, err := readExcerpt(x, l, wanted)
		if err == nil {
			// The digest of the whole list was compared when the machine made its copy.
			part := repoindex.File{Name: listed.Name, Size: int64(len(excerpt)), SHA256: attest.SHA256(excerpt)}
			return repoindex.SearchList(part, bytes.NewReader(excerpt), wanted, each)
		}
	}
	return readList(x, l, func(list io.Reader) error { return repoindex.SearchList(listed, list, wanted, each) })
}

// readRelease reads an InRelease or Release file, whose size apt has limited.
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
	// The name of apt's copy includes the host name, whose dots must not be mistaken for a file extension.
	ending := l.File[strings.LastIndexByte(l.File, '_')+1:]
	plain, err := repoindex.Unpack(ending, stored)
	if err != nil {
		return err
	}
	defer plain.Close()
	return use(plain)
}
