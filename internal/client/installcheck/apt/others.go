package apt

import (
	"cmp"
	"context"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// errAllFound ends the reading of a list early.
var errAllFound = errors.New("all files are found")

// search looks for package files in the lists of apt's other sources, those whose packages
// need no evidence of a rebuild, such as the distribution's archive. A file that would be
// refused for lack of evidence is acceptable if it comes from such a source.
type search struct {
	wanted map[string][]wantedFile     // by the name of the package
	found  func(*installcheck.Package) // called for a match, which is then deleted from wanted
}

// wantedFile is a file, with the name, version and architecture under which apt installs it.
type wantedFile struct {
	*installcheck.Package

	id identity
}

// Reconsider implements [installcheck.Transaction]. It deletes a file from refused if a
// list of another source has its digest, under the name, version and architecture that apt
// installs it as. Waived sources, whose indexes do not verify but for which the user wants
// only warnings, count as other sources.
func (t *transaction) Reconsider(ctx context.Context, sources installcheck.Sources, refused map[*installcheck.Package]error) {
	s := search{wanted: map[string][]wantedFile{}, found: func(p *installcheck.Package) { delete(refused, p) }}
	for p := range refused {
		// A refused removal is no file. It has no identity, and stays refused.
		if id, isFile := t.identities[p]; isFile {
			s.wanted[id.name] = append(s.wanted[id.name], wantedFile{p, id})
		}
	}
	var unparsedLists []string // paths of the lists that scanList could not read
	for _, x := range slices.Concat(sources.Others, sources.Waived) {
		for _, l := range x.Lists {
			if len(s.wanted) == 0 {
				return
			}
			err := readList(x, l, s.scanList)
			if err != nil && !errors.Is(err, errAllFound) {
				unparsedLists = append(unparsedLists, filepath.Join(x.Dir, l.File))
			}
		}
	}
	if len(s.wanted) > 0 && len(unparsedLists) > 0 {
		s.searchWithApt(ctx, t.config, unparsedLists)
	}
}

// scanList compares each entry of a list with the wanted files. It returns errAllFound when none are left.
func (s *search) scanList(list io.Reader) error {
	return repoindex.ReadParagraphs(list, func(p *repoindex.Paragraph) error {
		name := strings.ToLower(p.Get("package"))
		if s.wanted[name] == nil {
			return nil
		}
		digest := "SHA256:" + p.Get("sha256")
		if p.Get("sha256") == "" {
			digest = "SHA512:" + p.Get("sha512")
		}
		// apt assigns the architecture "none" to an entry that has no such field.
		s.matchEntry(identity{name, p.Get("version"), cmp.Or(p.Get("architecture"), "none")}, digest)
		if len(s.wanted) == 0 {
			return errAllFound
		}
		return nil
	})
}

// matchEntry marks the wanted files that match an entry of another source as found. digest
// has apt's form ALGORITHM:HEX, such as SHA256:….
func (s *search) matchEntry(id identity, digest string) {
	s.wanted[id.name] = slices.DeleteFunc(s.wanted[id.name], func(f wantedFile) bool {
		if f.id != id || !f.hasDigest(digest) {
			return false
		}
		s.found(f.Package)
		return true
	})
	if len(s.wanted[id.name]) == 0 {
		delete(s.wanted, id.name)
	}
}

func (f wantedFile) hasDigest(digest string) bool {
	algorithm, listed, _ := strings.Cut(digest, ":")
	switch algorithm {
	case "SHA256":
		return strings.EqualFold(listed, f.SHA256.String())
	case "SHA512":
		sum, err := sha512Of(f.Path)
		return err == nil && strings.EqualFold(listed, sum)
	}
	return false
}

func sha512Of(path string) (string, error) {
	content, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer content.Close()
	hash := sha512.New()
	_, err = io.Copy(hash, content)
	return hex.EncodeToString(hash.Sum(nil)), err
}

// searchWithApt runs apt-get to search lists for the wanted files. apt's parser is more
// lenient than the one that [search.scanList] uses, and packages that apt accepts from
// other sources must stay installable. If apt fails, the files stay refused.
func (s *search) searchWithApt(ctx context.Context, c *config, lists []string) {
	view, err := c.newListsView(lists)
	if err != nil {
		return
	}
	defer view.remove()
	// Default-Release is cleared, because apt fails if that release is in none of the
	// view's lists. ForceHash is cleared so that apt prints the strongest digest.
	args := append(view.options(), "download", "--print-uris", "-o", "Acquire::ForceHash=", "-o", "APT::Default-Release=", "--")
	var ids []identity
	for _, files := range s.wanted {
		for _, f := range files {
			ids = append(ids, f.id)
		}
	}
	// apt runs once for each package, because it prints nothing if any of the packages is unknown.
	for _, id := range ids {
		out, _ := c.run(ctx, aptGet, append(args, id.name+":"+id.architecture+"="+id.version)...)
		for _, d := range readDownloads(out) {
			if listed, ok := identityOfFile(d.file); ok {
				s.matchEntry(listed, d.digest)
			}
		}
	}
}
