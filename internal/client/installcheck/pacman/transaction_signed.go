package pacman

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/format/pgpissuer"
)

// signedWithOurKey returns the packages of x, an unchecked repository, that pacman may have
// accepted because the key of a checked repository signed them. Their Err is set, so they
// are refused. A repository is checked if the user has enabled reprosign's check for it.
//
// Arch Linux signs its packages, but not its databases. Any mirror can therefore list a
// package of its own, and pacman installs that package if any key in its keyring has signed
// it. A thief of a checked repository's key could use that to bypass the check.
func (t *transaction) signedWithOurKey(ctx context.Context, x *installcheck.Index, sources installcheck.Sources) []*installcheck.Package {
	if x.Signature != "" {
		return nil // another key vouches for the whole database
	}
	if t.acceptsUnsignedPackages(x.Location) {
		return nil // a thief of the key can do no more there than anybody else
	}
	entries, err := t.targetEntries(databasePath(x))
	if err != nil {
		return t.refuseAllOf(ctx, x, err)
	}
	var packages []*installcheck.Package
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		e := entries[name]
		for _, path := range t.cachedPaths(e.File) {
			refusal := checkSignatures(e, path, sources)
			if refusal == nil {
				continue
			}
			digest, _, err := osfile.Digest(path) // an unreadable file is refused without its digest
			if err == nil && !e.HasSignature && digest != e.SHA256 {
				continue // the file is from another repository that uses the same file name
			}
			packages = append(packages, &installcheck.Package{Name: e.Name, Version: e.Version, Path: path, SHA256: digest, Err: refusal})
		}
	}
	return packages
}

// checkSignatures returns an error if the key of a checked repository may have signed the
// package at path. It examines the signature that pacman verifies, which is in the database
// entry e or else beside the file.
func checkSignatures(e entry, path string, sources installcheck.Sources) error {
	var signature []byte
	var err error
	switch {
	case e.signature != "":
		signature, err = base64.StdEncoding.DecodeString(e.signature)
	case isRegular(path + ".sig"):
		signature, err = userfile.ReadFile(path+".sig", pgpissuer.MaxSignatures)
	case osfile.NameExists(path + ".sig"):
		err = errors.New("it is not a regular file") // reading a pipe might never end
	default:
		return nil // pacman has accepted the file without a key, or has not chosen it
	}
	if err != nil {
		return fmt.Errorf("reading its signature: %w", err)
	}
	return sources.CheckForeign(signature)
}

// refuseAllOf handles a database x that the hook cannot read. It returns, as refused, those
// packages of the transaction that pacman itself finds in x. Packages of other repositories
// can then still be installed.
func (t *transaction) refuseAllOf(ctx context.Context, x *installcheck.Index, unreadable error) (packages []*installcheck.Package) {
	err := fmt.Errorf("it is unknown which key has signed it, because the database of %s cannot be read: %w", x.Title, unreadable)
	names, listErr := t.listedForPacman(ctx, x.Location)
	if listErr != nil {
		err = fmt.Errorf("%w, and asking pacman for its packages failed: %w", err, listErr)
	}
	err = failure.Advise(err, "run pacman -Syy; if that does not help, use another mirror, or tell that repository's admins")
	for _, name := range names {
		packages = append(packages, &installcheck.Package{Name: name, Err: err})
	}
	return packages
}

// listedForPacman returns those names of the transaction that pacman finds in repository.
// If pacman fails, it returns all names together with the error.
func (t *transaction) listedForPacman(ctx context.Context, repository string) ([]string, error) {
	names := slices.Sorted(maps.Keys(t.targets))
	tool := process.Tool{Program: "pacman", Args: []string{"-Slq", "--config", standardInput, "--dbpath", t.dbPath}}
	tool.Stdin = strings.NewReader("[" + repository + "]\nSigLevel = Never\n")
	out, err := outputWithin(ctx, queryTimeout, tool)
	if err != nil {
		return names, err
	}
	listed := strings.Split(out, "\n")
	return slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(listed, name) }), nil
}
