package repodir

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// Repodata is the directory in which dnf and zypper look for the index. So a repository has only one such
// index, and Repodata is its name for [Open].
const Repodata = "repodata"

// keepRPMLists is how long a list stays after it was replaced. dnf uses an index for two
// days by default, and downloads the filelists only when it needs them.
const keepRPMLists = 3 * 24 * time.Hour

// rpmList matches the names of the lists beside repomd.xml.
var rpmList = regexp.MustCompile(`^[0-9a-f]{64}-(primary|filelists|other)\.xml\.gz$`)

// rpm is the [writer] of an index for dnf and zypper: repomd.xml, and the three lists
// primary, filelists and other. A package has one line in each list. The text of its
// indexEntry is these [rpmindex.Lines], joined by line feeds.
type rpm struct{}

func (rpm) pool() string { return pkgname.RPMPool }

// poolDepth is 2, because a package's path is POOL/BUILT/HEADER-KEY/NAME.rpm; see
// [pkgname.RPMPath].
func (rpm) poolDepth() int { return 2 }

func (rpm) indexName() string { return "repomd.xml" }

func (rpm) servedDir() string { return Repodata }

func (rpm) links() map[string]string { return map[string]string{Repodata: ""} }

func (rpm) hasOldLayout(string) bool { return false }

func (rpm) namesIn(string) []string { return []string{Repodata} }

func (w rpm) neighbours(dir string) ([]string, error) {
	index := filepath.Join(dir, Repodata, w.indexName())
	if !osfile.Exists(index) {
		return nil, nil
	}
	return []string{index}, nil
}

func (rpm) describe(f io.ReaderAt, size int64, _ string) (packaging.Description, deb822.Paragraph, error) {
	p, err := rpmfile.Describe(bufio.NewReader(io.NewSectionReader(f, 0, size)))
	if err != nil {
		return packaging.Description{}, nil, err
	}
	d := packaging.Description{Kind: packaging.RPM, Name: p.Name, Version: p.FullVersion(), Architecture: p.Architecture}
	d.Source, d.SourceVersion = p.Source()
	return d, nil, nil
}

func (rpm) stem(d packaging.Description) string {
	_, version, release := packaging.SplitVersion(d.Version)
	return d.Name + "-" + version + "-" + release + "." + d.Architecture
}

func (w rpm) newEntry(content io.Reader, name string, _ packaging.Description, _ deb822.Paragraph) (indexEntry, error) {
	scanned, err := rpmfile.Scan(content)
	if err != nil {
		return indexEntry{}, err
	}
	lines, err := scanned.LinesAs(name)
	if err != nil {
		return indexEntry{}, err
	}
	e, err := lines.Entry()
	return w.entryOf(e, lines), err
}

func (rpm) entryOf(e repoindex.Entry, lines rpmindex.Lines) indexEntry {
	return indexEntry{
		name: e.Name, architecture: e.Architecture, version: e.Version,
		file: e.File, size: strconv.FormatInt(e.Size, 10), text: strings.Join(lines[:], "\n"), parsed: &e,
	}
}

func (rpm) linesOf(p indexEntry) (lines rpmindex.Lines) {
	copy(lines[:], strings.Split(p.text, "\n"))
	return lines
}

func (rpm) parse(packages ...indexEntry) ([]repoindex.Entry, error) {
	entries := make([]repoindex.Entry, len(packages))
	for i, p := range packages {
		entries[i] = *p.parsed
	}
	return entries, nil
}

func (w rpm) readRepomd(dir string) (*rpmindex.Repomd, error) {
	content, err := userfile.ReadFile(filepath.Join(dir, w.indexName()), rpmindex.MaxRepomd)
	if err != nil {
		return nil, err
	}
	return rpmindex.ParseRepomd(content)
}

// isOwnIndex relies on [rpmindex.ParseRepomd], which accepts only the exact form that this
// program writes.
func (w rpm) isOwnIndex(dir string) bool {
	_, err := w.readRepomd(dir)
	return err == nil
}

func (w rpm) read(dir string) (packages []indexEntry, date, until time.Time, err error) {
	repomd, err := w.readRepomd(dir)
	if err != nil {
		return nil, date, until, err
	}
	packages, err = w.readLists(repomd, func(f repoindex.File) (io.ReadCloser, error) { return os.Open(filepath.Join(dir, f.Name)) })
	return packages, repomd.Date, until, err
}

func (w rpm) readSigned(content []byte, open OpenList) (indexContent, error) {
	repomd, err := rpmindex.ParseRepomd(content)
	if err != nil {
		return indexContent{}, err
	}
	packages, err := w.readLists(repomd, open)
	return indexContent{packages: packages, fields: fieldsOfRepomd(repomd), date: repomd.Date}, err
}

func (w rpm) readLists(repomd *rpmindex.Repomd, open OpenList) ([]indexEntry, error) {
	var packages []indexEntry
	err := repomd.Read(open, func(e repoindex.Entry, lines rpmindex.Lines) error {
		packages = append(packages, w.entryOf(e, lines))
		return nil
	})
	sortEntries(packages)
	return packages, err
}

func (w rpm) readFields(dir string) (deb822.Paragraph, error) {
	repomd, err := w.readRepomd(dir)
	if err != nil {
		return nil, err
	}
	return fieldsOfRepomd(repomd), nil
}

// fieldsOfRepomd returns the only setting that an rpm index stores: how many versions of
// each package it lists.
func fieldsOfRepomd(repomd *rpmindex.Repomd) deb822.Paragraph {
	return withField(nil, deb822.Field{Name: keepField, Value: repomd.Keep})
}

func (w rpm) write(dir string, packages []indexEntry, fields deb822.Paragraph, date, _ time.Time, _ func(string) string) error {
	lines := make([]rpmindex.Lines, len(packages))
	for i, p := range packages {
		lines[i] = w.linesOf(p)
	}
	lists, err := rpmindex.WriteLists(lines)
	if err != nil {
		return err
	}
	repomd := rpmindex.Repomd{Date: date, Keep: fields.Get(keepField)}
	var files []durable.File
	for i, l := range lists {
		repomd.Lists[i] = l.List
		files = append(files, webfile.File(filepath.Join(dir, l.Name), l.Content))
	}
	return durable.ReplaceAll(append(files, webfile.File(filepath.Join(dir, w.indexName()), repomd.Encode()))...)
}

// prepare links the recently replaced lists into the directory next, for clients that still
// use an earlier index.
func (w rpm) prepare(next string) error {
	published := filepath.Join(filepath.Dir(next), currentLink)
	entries, err := os.ReadDir(published)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var earlier []string
	for _, e := range entries {
		if rpmList.MatchString(e.Name()) {
			earlier = append(earlier, e.Name())
		}
	}
	repomd, err := w.readRepomd(next)
	if err != nil {
		return err
	}
	inNext := map[string]bool{}
	for _, f := range repomd.Files() {
		inNext[f.Name] = true
	}
	if err := keepReplacedLists(published, next, earlier, inNext, keepRPMLists); err != nil {
		return err
	}
	return durable.SyncDirectory(next)
}

// repair only checks that all lists are present and intact. A list is named after its
// digest, so there is no second copy to restore it from.
func (w rpm) repair(dir string) error {
	repomd, err := w.readRepomd(dir)
	if err != nil {
		return err
	}
	for _, f := range repomd.Files() {
		if list := filepath.Join(dir, f.Name); !hasDigest(list, f.SHA256) {
			return fmt.Errorf("%s is missing, or does not match its checksum in %s", list, w.indexName())
		}
	}
	return nil
}
