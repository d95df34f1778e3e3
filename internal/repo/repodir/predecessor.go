package repodir

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
)

// Predecessor is another tool's index for apt, in the place where this repository's first
// index belongs. When a project migrates from a tool such as reprepro, clients get that
// index until the first new index is published.
type Predecessor struct {
	*repoindex.Release

	Dir      string            // the directory of the Release file
	Packages []repoindex.Entry // each file once
	// Fields are the fields that the publisher must set so that clients see no change. They
	// always include Components.
	Fields deb822.Paragraph
	// SignedBy has the fingerprints of the only keys from which clients accept the next index. It is usually empty.
	SignedBy string
}

// hasPredecessor reports whether clients still get another tool's index, which this repository can replace.
func (r *Repository) hasPredecessor() bool {
	if r.format.Name != policy.IndexApt {
		return false
	}
	// Once an index is published, a predecessor can remain only while its replacement is
	// pending. Without a readable pending change, c is zero.
	if c, _ := r.readChange(); r.publishedNumber() > 0 && len(c.Replaces) == 0 {
		return false
	}
	release, err := readRelease(r.servedDir())
	return err == nil && !hasOwnForm(release)
}

// Predecessor returns the other tool's index that clients currently get, or nil if there is
// none. If there is one, [Repository.Write] fails until [Repository.Succeed] is called.
func (r *Repository) Predecessor() (*Predecessor, error) {
	if !r.hasPredecessor() {
		return nil, nil
	}
	p := &Predecessor{Dir: r.servedDir()}
	if err := r.readPredecessor(p); err != nil {
		return nil, fmt.Errorf("reading the index in %s: %w; %w", p.Dir, err, r.foreignPathError(r.writer.servedDir()))
	}
	return p, nil
}

func (r *Repository) readPredecessor(p *Predecessor) (err error) {
	p.Release, err = readRelease(p.Dir)
	if err != nil {
		return err
	}
	all, err := readAllFields(p.Dir)
	if err != nil {
		return err
	}
	p.SignedBy = all.Get("Signed-By")
	p.Fields = withField(publisherFields(all), deb822.Field{Name: ComponentsField, Value: firstComponent(p.Components)})
	if p.Suite != r.name() && p.Codename != r.name() {
		// The signer requires the index's name as the Suite or the Codename. Change the
		// Suite, because apt accepts a new Suite but not a new Codename.
		p.Fields = withField(p.Fields, deb822.Field{Name: SuiteField, Value: r.name()})
		p.Fields = withField(p.Fields, deb822.Field{Name: CodenameField, Value: p.Codename})
	}
	seen := map[string]bool{}
	return r.eachListed(filepath.Join(p.Dir, r.writer.indexName()), func(e repoindex.Entry) error {
		if !filepath.IsLocal(e.File) {
			return fmt.Errorf("the file %.200q is outside the repository", e.File)
		}
		if !seen[e.File] {
			seen[e.File] = true
			p.Packages = append(p.Packages, e)
		}
		return nil
	})
}

func firstComponent(components []string) string {
	if len(components) == 0 {
		return MainComponent
	}
	return components[0]
}

// HasOneComponent reports whether all lists of p are in a single component, so that an
// index written by this package can replace it for every client.
func (p *Predecessor) HasOneComponent() bool {
	component := firstComponent(p.Components)
	isElsewhere := func(l repoindex.List) bool { return !strings.HasPrefix(l.Name, component+"/") }
	return len(p.Components) <= 1 && isComponent(component) && !slices.ContainsFunc(p.Lists, isElsewhere)
}

// Succeed makes the next index the successor of p. It will replace p's directory below
// dists, and the directories named after p's Suite and Codename if they serve the same
// distribution.
func (r *Repository) Succeed(p *Predecessor, now time.Time) {
	r.change.Replaces = []string{r.name()}
	for _, name := range []string{p.Suite, p.Codename} {
		if name != r.name() && directoryName.MatchString(name) && isSameDistribution(r.distribution(name), p.Dir) {
			r.change.Replaces = append(r.change.Replaces, name)
		}
	}
	// apt ignores an index with an earlier Date, and a web server reports a file from the
	// same second as not modified.
	r.date = slices.MaxFunc([]time.Time{r.date, p.Date, now.Truncate(time.Second)}, time.Time.Compare)
}

// replacePredecessor moves the other tool's directories into replacedDir, and puts symlinks
// to the new index in their place.
func (r *Repository) replacePredecessor() error {
	for _, name := range r.change.Replaces {
		path := r.distribution(name)
		if osfile.NameExists(path) && !isLink(path) {
			if err := webfile.MakeDirectory(r.inIndexes(replacedDir)); err != nil {
				return err
			}
			if err := os.Rename(path, r.inIndexes(replacedDir, name)); err != nil {
				return err
			}
		}
		target := r.name()
		if name == r.name() {
			target = r.linkTarget("")
		}
		if err := durable.ReplaceLink(path, target); err != nil {
			return err
		}
	}
	return nil
}

// HasForeignPool reports whether the directory has packages where reprepro and aptly put them.
func (r *Repository) HasForeignPool() bool {
	found, _ := fs.Glob(os.DirFS(r.dir), "pool/*/*/*/*.deb") // The pattern is valid.
	return len(found) > 0
}
