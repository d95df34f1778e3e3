package gitsource

// Limits of a Git source. The limits on totals count the repository and all its submodules
// together.
const (
	// MaxEntries limits the files, links and directories of the checkout. The Linux kernel has
	// about 100,000.
	MaxEntries = 250_000
	// MaxBytes limits the size of the checkout, with the packs in its .git directories.
	MaxBytes = 2 << 30
	// MaxSubmodules limits the submodules, at any depth. Boost has about 170.
	MaxSubmodules = 200

	maxNesting = 8   // submodules within submodules
	maxDepth   = 128 // directories within directories
	maxName    = 255 // bytes, as in Linux file systems
	// maxPath limits the bytes of a path, and of a symlink's target.
	maxPath    = 2048
	maxTagName = 200 // bytes

	// maxObjects allows one object for each entry, and the commit, the top tree and the tag
	// of each repository.
	maxObjects = MaxEntries + 3*(MaxSubmodules+1)
	// maxMetadata limits the bytes that are kept in memory: commits, trees, tags, paths,
	// and the blobs that the loader reads, such as link targets.
	maxMetadata = 64 << 20

	// Histories, the packs with a commit's ancestors and earlier tags, have separate
	// limits. Their objects are kept in memory, except for files.
	maxHistoryObjects = 250_000
	maxHistoryBytes   = 256 << 20
	maxEarlierTags    = 20_000
	// maxHistories limits the repositories of a source with history. Each has two packs,
	// and a build recipe may list at most 256 source files.
	maxHistories = 120

	maxLinks     = 40  // symlinks followed to resolve one path, as in Linux
	maxLinkSteps = 256 // path elements in the targets of these links
)

// budget tracks the use of one limited resource. what names the resource in the error.
type budget struct {
	what        string
	used, limit int64
}

func (b *budget) spend(n int64) error {
	if n > b.limit-b.used {
		return b.exceeded()
	}
	b.used += n
	return nil
}

func (b *budget) exceeded() error {
	return malformed("the source has more than %d %s", b.limit, b.what)
}

// budgets limits the resources for reading one source. A small pack can expand enormously,
// so objects are counted before they are decompressed, and entries while the trees are
// expanded.
type budgets struct {
	objects, inflated, metadata, entries, checkout, submodules, tags budget
}

func newBudgets() *budgets {
	return &budgets{
		objects:    budget{what: "objects", limit: maxObjects},
		inflated:   budget{what: "bytes in its objects", limit: MaxBytes},
		metadata:   budget{what: "bytes of commits, trees, paths and links", limit: maxMetadata},
		entries:    budget{what: "files and directories", limit: MaxEntries},
		checkout:   budget{what: "bytes in its checkout", limit: MaxBytes},
		submodules: budget{what: "submodules", limit: MaxSubmodules},
	}
}

// newHistoryBudgets returns the limits for reading all histories of one source. full tells
// whether the files of earlier commits are included, and changes only the error messages.
func newHistoryBudgets(full bool) *budgets {
	where := " in its history; " + adviceNoHistory
	tags := budget{what: "tags" + where, limit: maxEarlierTags}
	if full {
		where = " in its history, where every earlier version of a file counts in full; " + adviceNoFullHistory
	}
	size := budget{what: "bytes" + where, limit: maxHistoryBytes}
	return &budgets{
		objects:  budget{what: "commits and other objects" + where, limit: maxHistoryObjects},
		inflated: size,
		metadata: size,
		tags:     tags,
	}
}
