// Package about provides the version, the help and the manual pages of reprosign's
// programs.
package about

import "runtime/debug"

// version is set by the linker for `make build` and `make dist`; see .ci/version.
var version string

// Version returns the version of this program, such as v0.3.0, or v0.3.0-5-g75a34a1c0ffe
// five commits later. If the linker did not set a version, it returns the module version
// that the go command recorded, or else "(devel)".
func Version() string {
	if version != "" {
		return version
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "(devel)"
}
