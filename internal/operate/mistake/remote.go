package mistake

import (
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// bucketAddress matches the beginning of a path of rclone. It is also a valid name for a directory.
var bucketAddress = regexp.MustCompile(`^[\w.-]+:`)

// missingDirectory returns the directory of the repository that the command names, if it does not exist.
// Otherwise it returns "".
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

// checkBranchAsDirectory refuses the address of a branch in place of a directory. The command would
// create such a directory, and have an index signed there that nobody serves.
func (c Command) checkBranchAsDirectory() error {
	dir := c.missingDirectory()
	if !strings.HasPrefix(dir, "git+") || !strings.Contains(dir, "#") {
		return nil
	}
	return failure.Advise(failure.Usagef("the address of a Git branch is no directory"), "pass that address with --remote")
}

// explainBucketAsDirectory is for a command that has failed with a directory whose name fits a bucket.
func (c Command) explainBucketAsDirectory(err error) error {
	dir := c.missingDirectory()
	if !bucketAddress.MatchString(dir) {
		return nil
	}
	return failure.Advise(err, "if %s is a bucket, pass it as --remote %s, and ignore the other hints", dir, words.Shell(dir))
}
