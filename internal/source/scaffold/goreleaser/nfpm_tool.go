package goreleaser

import _ "embed"

// nfpm is the tool that makes packages such as debs and rpms. It is pinned in a separate Go
// module, so that the project's own dependencies do not change.
const (
	nfpmDir     = "tools/nfpm"
	nfpmPackage = "github.com/goreleaser/nfpm/v2/cmd/nfpm"

	// NfpmLock is among [Release.Locks] if the build runs nfpm.
	NfpmLock = nfpmDir + "/go.sum"
	// NfpmLockCommand writes [NfpmLock]. It can be repeated after a failed download.
	NfpmLockCommand = "mkdir -p " + nfpmDir + " && (cd " + nfpmDir + " && (test -f go.mod || go mod init nfpm) && " +
		"go mod edit -go=1.23.0 && go get " + nfpmPackage + "@v2.41.3 toolchain@none)"
)

// buildNfpm is the shell command that compiles nfpm. It turns optimization off, because
// compiling takes far longer than nfpm runs. The standard library keeps the usual flags, so
// that the project's own build for this machine's platform finds it in Go's build cache.
const buildNfpm = `GOWORK=off GOFLAGS= go build -C ` + nfpmDir + ` -trimpath -gcflags 'all=-N -l -dwarf=false' -gcflags std= \
    -ldflags -s -o "$out/.nfpm" ` + nfpmPackage

// These are the files that [NfpmLockCommand] writes. To lock another version, change the command, run
// it, and copy its files here.
var (
	//go:embed nfpm.mod
	nfpmMod string
	//go:embed nfpm.sum
	nfpmSum string
)

// NfpmLockFiles returns the texts of [NfpmLock] and of its go.mod, by their paths.
func NfpmLockFiles() map[string]string {
	return map[string]string{nfpmDir + "/go.mod": nfpmMod, NfpmLock: nfpmSum}
}
