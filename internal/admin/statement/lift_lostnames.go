package statement

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// addByLostNames adds the files that the lost names associate with digest. A lost name
// ([attest.LostName]) binds a file name to its content after a restore from a backup has
// lost the decision about the file.
//
// If digest identifies a file, addByLostNames adds the file and its derived values, which
// rebuilders compute from it, such as an rpm header. It adds nothing for a file that is
// known only from an index. If digest identifies a lost withdrawal that was lifted
// (canceled), it adds that withdrawal's files, which can have withdrawals of their own.
func (r *affectedFiles) addByLostNames(ctx context.Context, conn *bus.Conn, digest attest.Digest) error {
	lost, err := FetchLost(ctx, conn, digest)
	if err != nil {
		return err
	}
	// No name has this digest, so it does not identify a file.
	if !slices.ContainsFunc(lost.Names, func(n attest.LostName) bool { return n.SHA256 == digest }) {
		return r.addNames(ctx, conn, lost.Names)
	}
	// Derived values are found through a name's source and version. A name that is known
	// only from an index has neither.
	withSource := slices.IndexFunc(lost.Names, func(n attest.LostName) bool { return n.Source != "" })
	if withSource < 0 {
		return nil
	}
	// Use only the first such name, because files with other bytes can have the same
	// derived value.
	named := lost.Names[withSource]
	versionLost, err := FetchLost(ctx, conn, lostnames.VersionKey(named.Suite, named.Source, named.Version))
	if err != nil {
		return err
	}
	return r.addNames(ctx, conn, namesOfSameFile(versionLost.Names, named))
}

// addBlockingFile adds the withdrawn file because of which the release s was stopped, if a
// restore has lost the file's decision. The status of such a release has no digests, but
// its reason names the file.
func (r *affectedFiles) addBlockingFile(ctx context.Context, conn *bus.Conn, s *bus.ReleaseStatus) error {
	file := reason.WithdrawnFile(s.Reason, s.Code)
	if file == "" {
		return nil
	}
	versionLost, err := FetchLost(ctx, conn, lostnames.VersionKey(s.Suite, s.Source, s.Version))
	if err != nil {
		return err
	}
	for _, n := range versionLost.Names {
		if artifactname.Short(n.Name) == file {
			return r.addNames(ctx, conn, namesOfSameFile(versionLost.Names, n))
		}
	}
	return nil
}

// namesOfSameFile returns the entries of all that belong to the same file as given: the
// file itself and its derived values. It leaves out entries that have given's name but
// other content.
func namesOfSameFile(all []attest.LostName, given attest.LostName) []attest.LostName {
	file, _ := attest.SplitDerived(given.Name)
	return slices.DeleteFunc(slices.Clone(all), func(n attest.LostName) bool {
		other, _ := attest.SplitDerived(n.Name)
		return other != file || n.Name == given.Name && n.SHA256 != given.SHA256
	})
}

func (r *affectedFiles) addNames(ctx context.Context, conn *bus.Conn, names []attest.LostName) error {
	for _, n := range names {
		if err := r.add(ctx, conn, n.Name, n.SHA256); err != nil {
			return err
		}
	}
	return nil
}

// derivedValueOf returns the SHA-256 of the value that rebuilders may have derived from the
// file at path. It is zero if path is empty, or if no value can be derived from the file.
func derivedValueOf(path string) (attest.Digest, error) {
	if path == "" {
		return attest.Digest{}, nil
	}
	f, err := userfile.Open(path)
	if err != nil {
		return attest.Digest{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return attest.Digest{}, err
	}
	file := attest.Artifact{Kind: packaging.KindOf(f, info.Size()), Size: info.Size()}
	derivation, ok := derive.Rules{Derivations: attest.Derivations(), AllEFI: true}.For(file.Kind)
	if !ok {
		return attest.Digest{}, nil
	}
	// A file from which the value cannot be derived is not an error.
	value, errDerive := derive.Value(derivation, f, file)
	if errDerive == nil && value != nil {
		digest, _, err := osfile.ReadDigest(value)
		return digest, err
	}
	return attest.Digest{}, nil
}
