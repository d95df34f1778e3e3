// Package about provides the version, the help and the manual page of every program.
package about

import "runtime/debug"

// version is set by the linker for `make build` and `make dist`; see .ci/version.
var version string

// Version returns the version of this program: a Git tag such as v0.3.0, or the last tag
// with the number of commits since and the newest commit. Programs that `go install` built
// name the version of their module. Without any of these it is "(devel)".
func Version() string {
	if version != "" {
		return version
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "(devel)"
}
