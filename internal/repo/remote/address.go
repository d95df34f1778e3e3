package remote

import (
	"regexp"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
)

const (
	branchPrefix = "git+"
	// maxAddress is the greatest length of an address, in bytes.
	maxAddress = 4096

	addressForms = "write a path of rclone, such as store:packages/apt, or git+URL#BRANCH:PATH"
)

var (
	// urlPassword matches the user and the password in a URL.
	urlPassword = regexp.MustCompile(`://[^/]*:[^/]*@`)
	// rcloneSecret matches a secret parameter in a connection string of rclone, such as :s3,secret_access_key=….
	rcloneSecret = regexp.MustCompile(`(,\w*(?:secret|pass|token|key|sas_url|credentials)\w*=)(?:"[^"]*"|'[^']*'|[^,:])*`)
	// bareGitURL matches the usual URLs of Git repositories, which rclone would take for names of its remotes.
	bareGitURL = regexp.MustCompile(`^((https?|ssh|file)://|git@)`)
	// notInBranchName matches text that would change the meaning of a refspec.
	notInBranchName = regexp.MustCompile(`[ ~^?*\[\\]|\.\.|@\{`)
)

// Address is the location of a hosted package repository. It is either a bucket, given as
// an rclone path, which may also be a local directory, or a directory in a Git branch,
// written as git+URL#BRANCH:PATH.
type Address struct {
	// Timeout limits each transfer from or to the host, unless it is zero. A limit for each
	// transfer, unlike a deadline, leaves time for the upload after a long wait for a signature.
	Timeout time.Duration

	text string

	// These fields are empty for a bucket. path is also empty for the top of a branch.
	url, branch, path string
}

// Parse parses an address of at most 4096 bytes. Its errors are usage errors with a hint. It refuses a
// URL with a password, and does not repeat the password.
func Parse(text string) (Address, error) {
	text = strings.TrimRight(text, "/")
	switch {
	case urlPassword.MatchString(text):
		return Address{}, failure.Advise(failure.Usagef("the URL contains a password, which would appear in logs"),
			"give the password to a credential helper of Git")
	case text == "" || len(text) > maxAddress || !isPrintable(text):
		return Address{}, failure.Advise(failure.Usagef("the address of the remote is empty, too long, or not printable"), addressForms)
	case bareGitURL.MatchString(text):
		return Address{}, failure.Advise(failure.Usagef("%s is neither a bucket nor a branch", text), addressForms)
	case strings.HasPrefix(text, branchPrefix):
		return parseBranch(text)
	}
	return Address{text: text}, nil
}

func parseBranch(text string) (Address, error) {
	url, place, _ := strings.Cut(strings.TrimPrefix(text, branchPrefix), "#")
	branch, path, _ := strings.Cut(place, ":")
	if url == "" || branch == "" || notInBranchName.MatchString(branch) {
		return Address{}, failure.Advise(failure.Usagef("%s names no branch", text), "write git+URL#BRANCH or git+URL#BRANCH:PATH")
	}
	// Reject empty and hidden elements, which include "." and "..".
	if strings.Contains("/"+path, "/.") || strings.Contains("/"+path, "//") {
		return Address{}, failure.Advise(failure.Usagef("%s is not a plain path inside the branch", path), "write a path such as apt")
	}
	return Address{text: text, url: url, branch: branch, path: path}, nil
}

// String returns the address as it was written, without slashes at its end. It hides the secrets in a
// connection string of rclone.
func (a Address) String() string { return rcloneSecret.ReplaceAllString(a.text, "${1}SECRET") }

// IsBranch reports whether the address is a directory in a Git branch.
func (a Address) IsBranch() bool { return a.branch != "" }
