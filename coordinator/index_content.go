package coordinator

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// indexContent is the content of a signed repository index, as far as the coordinator
// records it.
type indexContent struct {
	// listed has one element for each entry of the package lists, so a file can occur more
	// than once. Only File and Component are set in each Span.
	listed []*indexformat.Span
	keep   int // how many versions of a package the index is set to list
	// needed lists the uploads that must stay stored: the index file and its package lists.
	// It is set only for formats whose requests also upload the packages themselves. The
	// packages can be deleted, because the signer does not read a package whose entry is
	// unchanged from the last signed index.
	needed []bus.RepositoryFile
}

// readContentShared reads the signed index of d. After each signature, three tasks need its
// content: the history from which rollbacks are chosen, the dashboard's statistics, and the
// list of files that no decision covers. Concurrent calls therefore share one read, and
// callers must not modify the result.
func (c *Coordinator) readContentShared(ctx context.Context, rules *policy.Index, d attest.IndexDecision) (indexContent, error) {
	shared, err, _ := c.contentGroup.Do(d.Request.String(), func() (any, error) { return readContent(ctx, c.store, rules, d.File) })
	content, _ := shared.(indexContent)
	return content, err
}

func readContent(ctx context.Context, store Store, rules *policy.Index, file attest.IndexFile) (indexContent, error) {
	index, err := parseUploadedIndex(ctx, store, rules, file)
	if err != nil {
		return indexContent{}, err
	}
	content := indexContent{keep: indexformat.VersionsKept(index.Keep)}
	if index.Format.SignerReadsPackages {
		content.needed = []bus.RepositoryFile{{SHA256: file.SHA256, Size: file.Size}}
		for _, list := range index.Lists {
			content.needed = append(content.needed, bus.RepositoryFile{SHA256: list.SHA256, Size: list.Size})
		}
	}
	err = readUploadedLists(ctx, store, rules, index, func(e repoindex.Entry) error {
		s := &indexformat.Span{ListedFile: indexformat.ListedFileOf(e), Component: indexformat.ComponentOf(e)}
		for _, text := range []*string{&s.Component, &s.Name, &s.Version, &s.Architecture, &s.Source, &s.SourceVersion, &s.FileName} {
			*text = bus.RecordedText(*text)
		}
		content.listed = append(content.listed, s)
		return ctx.Err()
	})
	return content, err
}

// decidedRules returns the rules under which an index was decided.
func (c *Coordinator) decidedRules(ctx context.Context, d attest.IndexDecision) (*policy.Index, error) {
	decidedUnder, err := c.storedPolicy(ctx, d.Policy)
	if err != nil {
		return nil, err
	}
	suite, err := decidedUnder.Suite(d.Suite)
	if err != nil {
		return nil, err
	}
	return suite.Index(d.Index)
}
