package apt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// index is the signed state of an archive at one time: an InRelease file and the lists that
// it names.
type index struct {
	archive   policy.Archive
	directory string       // below dists: the release's name, such as trixie or unstable
	snapshot  string       // directory of the snapshot; empty for the current index
	release   archive.File // InRelease
	text      []byte       // of InRelease, verified
	// suite is the field Suite of InRelease, such as stable or testing.
	suite string
	// demotion is how far apt ranks this release below ordinary ones, as it does for
	// backports.
	demotion demotion
	lists    []*list
}

// keys returns the fingerprints of the keys that may have signed the index.
func (x *index) keys() []string {
	keys, _ := x.archive.Vouching(x.snapshot != "")
	return keys
}

// isDebians reports whether the index names Debian as its Origin.
func (x *index) isDebians() bool { return x.described().Origin == "Debian" }

// urls returns the download URLs of the file at path in the archive or its snapshot.
func (x *index) urls(path string) []string {
	if x.snapshot != "" {
		return fetch.URLs([]string{x.archive.Snapshots + "/" + x.snapshot}, path)
	}
	return fetch.URLs(x.archive.URLs, path)
}

// String names the index for messages.
func (x *index) String() string {
	switch {
	case x.snapshot == "":
		return "archive " + x.archive.Name
	case x.directory == x.archive.Release:
		return "archive " + x.archive.Name + " of " + x.snapshot
	default:
		return "archive " + x.archive.Name + " (" + x.directory + ") of " + x.snapshot
	}
}

// readIndex downloads and verifies the current InRelease file of repo. It does not read the
// lists.
func (a *Catalog) readIndex(ctx context.Context, repo policy.Archive) (*index, error) {
	x := &index{archive: repo, directory: repo.Release}
	keys, err := openpgp.ReadKeyring(a.keys.of(x), repo.Keys)
	if err != nil {
		return nil, fmt.Errorf("%s: none of its keys is in the keyring (%s): "+archive.KeyringAdvice,
			x, strings.Join(repo.Keys, ", "))
	}
	// The size limit leaves room for the signatures around the text.
	err = a.cache.client.Get(ctx, x.urls("dists/"+repo.Release+"/InRelease"), 2*repoindex.MaxRelease, func(_ string, body io.Reader) error {
		message, err := io.ReadAll(body)
		if err != nil {
			return err
		}
		text, err := keys.VerifyMessage(message)
		if err != nil {
			return err
		}
		return a.accept(x, message, text)
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", x, err)
	}
	return x, nil
}

// accept fills in x from the InRelease file message and its verified content text, and
// caches message. It rejects the index of another release. Unless x is a snapshot, it also
// rejects an expired or rolled back index.
func (a *Catalog) accept(x *index, message, text []byte) error {
	release, err := repoindex.ParseRelease(text)
	if err != nil {
		return err
	}
	if !release.IsOf(x.directory) {
		return fmt.Errorf("it is the index of release %s (%s), not of %s", release.Codename, release.Suite, x.directory)
	}
	if x.snapshot == "" {
		if until := release.ValidUntil; !until.IsZero() && time.Now().After(until) {
			return fmt.Errorf("the index expired at %s: the mirror is out of date, or an attacker is withholding updates", until.Format(time.RFC3339))
		}
		if err := a.checkRollback(x.archive, release.Date); err != nil {
			return err
		}
	}
	if x.release, err = archive.StoreData(a.cache.dir, message); err != nil {
		return err
	}
	x.text = text
	x.suite = release.Suite
	x.demotion = demotionOf(release)
	x.lists, err = listsOf(x, release, a.config.Architecture)
	return err
}

// checkRollback returns an error if date is before the date of an index of repo that was
// read earlier, and otherwise stores date in the cache. Without this check, an attacker who
// controls the mirror's responses could offer old packages with known vulnerabilities.
func (a *Catalog) checkRollback(repo policy.Archive, date time.Time) error {
	file := filepath.Join(a.cache.dir, "seen", attest.SHA256([]byte(repo.URLs[0]+" "+repo.Release)).String())
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err == nil {
		seen, err := time.Parse(time.RFC3339, string(text))
		if err != nil {
			return fmt.Errorf("%s is damaged, remove it: %w", file, err)
		}
		if date.Before(seen) {
			return fmt.Errorf("the index of %s is older than the one of %s, which was read before: try again later; if the archive was really rolled back, remove %s",
				date.Format(time.RFC3339), string(text), file)
		}
	}
	return archive.Store(file, strings.NewReader(date.Format(time.RFC3339)))
}

// contents is the kind of entries in a list.
type contents int

const (
	ofPackages  contents = iota
	ofInstaller          // packages of Debian's installer, which are never installed for a build
	ofSources
)

// endings are the file extensions of a list, the fastest to read first. The uncompressed
// form comes last: most indexes name it, but few mirrors have it.
var endings = append(repoindex.Endings(), "")

// listsOf returns the lists of binary, installer and source packages that release names for
// architecture and the archive's components. It does not read them. It fails if there is no
// list of binary packages.
func listsOf(x *index, release *repoindex.Release, architecture string) ([]*list, error) {
	architectures := []string{architecture}
	// Some archives have a separate list for architecture-independent packages.
	if slices.Contains(release.Architectures, packaging.Independent) && !release.AllInEveryList {
		architectures = append(architectures, packaging.Independent)
	}
	var lists []*list
	add := func(what contents, name string) {
		for _, ending := range endings {
			if at := slices.IndexFunc(release.Files, func(f repoindex.File) bool { return f.Name == name+ending }); at >= 0 {
				f := release.Files[at]
				lists = append(lists, &list{index: x, contents: what, byHash: release.ByHash, PackageList: buildenv.PackageList{Name: f.Name, File: buildenv.File{SHA256: f.SHA256, Size: f.Size}}})
				return
			}
		}
	}
	for _, component := range x.archive.Components {
		for _, architecture := range architectures {
			add(ofPackages, component+"/binary-"+architecture+"/Packages")
			add(ofInstaller, component+"/debian-installer/binary-"+architecture+"/Packages")
		}
		add(ofSources, component+"/source/Sources")
	}
	if !slices.ContainsFunc(lists, func(l *list) bool { return l.contents == ofPackages }) {
		return nil, fmt.Errorf("it lists no packages for %s in %s", architecture, strings.Join(x.archive.Components, ", "))
	}
	return lists, nil
}
