package formats

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/purl"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// IsTarget reports whether an argument is one for [ParseTarget]: a package URL, a .buildinfo, or
// a directory with a PKGBUILD.
func IsTarget(arg string) bool {
	_, local := localFormat(arg)
	return local || purl.Is(arg)
}

func localFormat(path string) (policy.IndexFormat, bool) {
	at := slices.IndexFunc(formats, func(f format) bool { return f.isLocal(path) })
	if at < 0 {
		return "", false
	}
	return formats[at].name, true
}

// ParseTarget reads an argument for which [IsTarget] is true. machine and b are what the user has
// asked for besides, and may be zero. It is a usage error if they contradict the argument.
func ParseTarget(arg, machine string, b archive.Build) (archive.Target, error) {
	var t archive.Target
	var err error
	if purl.Is(arg) {
		t, err = archive.ParsePackageURL(arg)
	} else if name, ok := localFormat(arg); ok {
		t.Format = name
	} else {
		err = failure.Usagef("%s is not a package URL, a .buildinfo or a directory with a PKGBUILD", arg)
	}
	if err != nil {
		return archive.Target{}, err
	}
	f, err := formatNamed(t.Format)
	if err != nil {
		return archive.Target{}, err
	}
	t.Machine = machine
	t.Build = b
	err = f.complete(&t, arg)
	return t, err
}
