// Package served compares the index that a host serves with the last signed index. The
// publishing commands, doctor and the dashboard take all their advice from this comparison.
package served

import (
	"regexp"

	"github.com/reprosign/reprosign/internal/bus"
)

// Standing says how the index of a host relates to the last signed index.
type Standing string

// The results of [Compare].
const (
	// Current means that the host has the last signed index, or that no later one is known.
	Current Standing = "current"
	// Behind means that a later index is signed. Its job is still running or has died, or
	// somebody has requested it with a stolen key.
	Behind Standing = "behind"
	// Ahead means that a restore from a backup has lost the host's index.
	Ahead Standing = "ahead"
	// Diverged is like Ahead, but another index was signed after the restore.
	Diverged Standing = "diverged"
)

// Compare returns the standing of a host that serves the version host, if last is the last
// signed version.
func Compare(host, last bus.IndexVersion) Standing {
	switch {
	case host.Request == last.Request, host.IsSigned && !last.IsSigned:
		return Current
	case host.Request.IsZero() || host.IsSigned:
		return Behind
	case last.Time <= host.Time:
		return Ahead
	}
	return Diverged
}

// IsLost reports whether the coordinators do not know the host's index.
func (s Standing) IsLost() bool { return s == Ahead || s == Diverged }

// Placeholder stands for the address of a remote that cannot be shown.
const Placeholder = "REMOTE"

// plainPath matches text without characters that have a meaning for git, rclone or a shell.
const plainPath = `[\w./+~-]*`

// plainAddress matches a directory, a path of a named rclone remote, and the usual addresses
// of a Git branch.
var plainAddress = regexp.MustCompile(`^(/|\w[\w.-]*:)` + plainPath + `$|` +
	`^git\+(/|file:///|(https?://|ssh://|ssh://git@|git@)\w[\w.-]*:?)` + plainPath + `#\w` + plainPath + `:?` + plainPath + `$`)

// maxAddress is the greatest length of a recorded address, in bytes.
const maxAddress = 300

// SafeAddress returns the address of a remote, or [Placeholder] if it could contain a
// credential or make git or rclone run a program. The address comes from a publisher, whose
// key may be stolen, and appears in commands that admins run.
func SafeAddress(address string) string {
	if len(address) > maxAddress || !plainAddress.MatchString(address) {
		return Placeholder
	}
	return address
}

// RemoteOf returns the address to which the last signed index was sent, or "" if none is known.
func RemoteOf(record bus.HostRecord) string {
	if !record.IsAnnounced && Compare(record.Served, record.Last) != Current {
		return ""
	}
	return record.Remote
}
