package coverage

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
)

// listedAs returns an entry as a listing holds it. name and architecture are those by which the
// client knows the package, and the name of its file must begin with prefix.
func listedAs(e repoindex.Entry, name, architecture, prefix string) listed {
	p := listed{path: e.File, sha256: e.SHA256, irregular: e.Irregular, called: callAs(name, architecture, e.Version, e.Source, e.SourceVersion)}
	if !e.SHA512.IsZero() {
		p.sha512 = new(e.SHA512)
	}
	if !strings.HasPrefix(p.file(), prefix) {
		p.irregular = cmp.Or(p.irregular, otherName)
	}
	return p
}

// ReadApt is [ReadAptContext] without a deadline.
func ReadApt(release *repoindex.Release, open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool) (*Listing, error) {
	return ReadAptContext(context.Background(), release, open, mayMiss)
}

// ReadAptContext reads the package lists of an apt repository. It stops at the next entry when
// ctx ends. The other arguments are those of [repoindex.Release.Read].
func ReadAptContext(ctx context.Context, release *repoindex.Release, open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool) (*Listing, error) {
	l := &Listing{}
	return l, release.Read(open, mayMiss, func(e repoindex.Entry) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		_, version, epoch := strings.Cut(e.Version, ":")
		if !epoch {
			version = e.Version
		}
		// dpkg reads Foo as foo.
		return l.add(listedAs(e, strings.ToLower(e.Name), e.Architecture, e.Name+"_"+version+"_"+e.Architecture+"."))
	})
}

var errHasSignature = errors.New("the entry has a field PGPSIG, so pacman would not check its SHA256SUM; " +
	"write the database with repo-sign, which removes these fields, and serve the .sig files beside the packages")

// ReadPacman is [ReadPacmanContext] without a deadline.
func ReadPacman(database io.Reader) (*Listing, error) {
	return ReadPacmanContext(context.Background(), database)
}

// ReadPacmanContext reads the packages in a pacman database. It stops at the next entry when ctx
// ends. It refuses entries that contain a signature, because their digest does not decide what
// pacman installs.
func ReadPacmanContext(ctx context.Context, database io.Reader) (*Listing, error) {
	l := &Listing{architectures: map[string]struct{}{}}
	return l, repoindex.ReadPacman(database, func(e repoindex.Entry) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if e.HasSignature {
			return errHasSignature
		}
		l.fileLists = l.fileLists || e.HasFileList
		architecture := every
		if e.Architecture != "any" {
			architecture = e.Architecture
			l.architectures[architecture] = struct{}{}
		}
		return l.add(listedAs(e, e.Name, architecture, e.Name+"-"+e.Version+"-"+e.Architecture+".pkg."))
	})
}
