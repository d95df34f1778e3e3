package usage

import (
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// bucketAddress matches the beginning of an rclone remote path. Such a path is also a valid
// directory name.
var bucketAddress = regexp.MustCompile(`^[\w.-]+:`)

// missingDirectory returns the repository directory that publish or rollback was given, if
// it does not exist. Otherwise it returns "".
func (c Command) missingDirectory() string {
	dir := ""
	switch {
	case c.Path == "reprosign rollback":
		dir = c.Flags["dir"]
	case c.Path == "reprosign publish" && c.Flags["remote"] == "" && len(c.Args) > 0:
		dir = c.Args[0]
	}
	if osfile.NameExists(dir) {
		return ""
	}
	return dir
}

// checkBranchAsDirectory rejects the address of a Git branch in place of a directory. The
// command would otherwise create such a directory, and request a signature for an index
// that nobody serves.
func (c Command) checkBranchAsDirectory() error {
	dir := c.missingDirectory()
	if !strings.HasPrefix(dir, "git+") || !strings.Contains(dir, "#") {
		return nil
	}
	return failure.Advise(failure.Usagef("the address of a Git branch is no directory"), "pass that address with --remote")
}

// explainBucketAsDirectory returns err with the advice to use --remote if the repository's
// directory does not exist and its name looks like the address of a bucket. Otherwise it
// returns nil.
func (c Command) explainBucketAsDirectory(err error) error {
	dir := c.missingDirectory()
	if !bucketAddress.MatchString(dir) {
		return nil
	}
	return failure.Advise(err, "if %s is a bucket, pass it as --remote %s, and ignore the other hints", dir, words.Shell(dir))
}
