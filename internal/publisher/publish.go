package publisher

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/format/repository"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// Publication is a change to a repository that [repository] manages.
type Publication struct {
	Dir         string
	Add, Remove []string // package files
	Name        IndexName
	Fields      []string // of a Release file, as NAME=VALUE
	Keep        string   // how many versions of each package are listed, or "all"; "" changes nothing
	Supersede   bool     // continue the index in Dir even if a later one was signed
	// Restore first brings Dir to what the last signed index lists. Add may then also name directories
	// in which to look for the listed files.
	Restore bool
	// Prune, if set, is how long a package file stays in Dir when no index lists it.
	Prune *time.Duration

	// IsRollback says that Add and Remove are the exact change: no added file replaces another file, and a
	// file to remove may be gone already.
	IsRollback bool
	// Awaited has the base names of older files that the admins have allowed only a moment ago, by a permission
	// or by withdrawing a later version. The run waits while the signer refuses nothing but their versions.
	Awaited []string

	// Confirm, if not nil, asks the person before a change that stops existing clients.
	Confirm func(ctx context.Context, question string) (bool, error)
	// AcceptsLosses allows an index that cuts existing clients off, such as an index without their component.
	AcceptsLosses bool

	copies []string       // the directories of Add
	fields []deb822.Field // from Fields and Keep
}

// Publish changes a repository, has its index signed, and shows it to clients. Before that it
// publishes or discards the index of an earlier call that was interrupted. If no index had to be
// signed, result and error are nil, unless the published one lists a package that the signer now
// refuses. It refuses a directory that lacks the last signed index, unless the directory is new and
// loses no listed package. After [ErrRefused] the index is as it was, and so are the
// packages, except for the files that a restore has put back and the unlisted files that were pruned.
func (c *Client) Publish(ctx context.Context, p Publication) (*IndexResult, error) {
	if p.Prune != nil && *p.Prune < 0 {
		return nil, failure.Usagef("--prune is negative; pass the time for which unlisted files are kept, such as 7d")
	}
	if p.Restore && p.Supersede {
		return nil, failure.Usagef("--restore continues the last signed index, and --supersede undoes it; pass only one of them")
	}
	if p.Restore {
		p = p.separateCopies()
	}
	name, err := p.format()
	if err != nil {
		return nil, err
	}
	all, err := c.allowed(name, p.Name)
	if err != nil {
		return nil, err
	}
	t, err := all.prefer(func(t IndexTarget) bool { return t.isIn(p.Dir) }).one(p.Dir)
	if err != nil {
		return nil, err
	}
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return nil, err
	}
	p.fields, err = p.parseFields(format)
	if err != nil {
		return nil, err
	}
	if !p.IsRollback {
		p.Add = c.chooseVariants(p.Add)
	}
	run := &publishRun{Client: c, request: p, target: t, format: format}
	if !osfile.Exists(p.Dir) && !p.Restore {
		if err := run.checkMayCreate(ctx); err != nil {
			return nil, err
		}
	}
	webfile.RepairTop(p.Dir, c.Progress.Warnf)
	result, err := run.makeRoomAndPublish(ctx)
	c.warnOfContradicted(ctx, p.Add, result)
	return run.withChanges(result), err
}

// format tells by the packages for whom the repository is, or by what is there. It is empty if
// there is nothing yet.
func (p Publication) format() (policy.IndexFormat, error) {
	var format policy.IndexFormat
	formats := indexformat.All()
	for _, file := range slices.Concat(p.Add, p.Remove) {
		i := slices.IndexFunc(formats, func(f *indexformat.Format) bool { return repository.EndingOf(f, file) != "" })
		if strings.HasSuffix(file, ".dsc") || strings.HasSuffix(file, ".src.tar.gz") {
			return "", failure.Advise(failure.Usagef("%s is a source package, and publish writes no list of sources", file),
				"publish the packages that reprosign submit builds from it; to serve sources too, use reprepro or aptly with its hook")
		}
		if i < 0 {
			var endings []string
			for _, f := range formats {
				endings = append(endings, repository.Endings(f)...)
			}
			return "", failure.New(failure.Usage, &NotPackageError{File: file, endings: endings})
		}
		if own := formats[i].Name; format == "" {
			format = own
		} else if format != own {
			return "", failure.Usagef("packages for %s and for %s are given; publish them in two repositories", format, own)
		}
	}
	for _, f := range formats {
		if format == "" && repository.Find(p.Dir, f.Name) != nil {
			format = f.Name
		}
	}
	return format, nil
}
