package statement

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// An exemption lets indexes list files that were not rebuilt. It identifies them only by
// their digests, and the first admin may have written anything into its reason. So an admin
// who countersigns it gets the names of the files from their own copies, or from the
// server.

// showExemption shows the files and the terms of an exemption to a countersigning admin. It
// first adds the file names that the server knows to names.
func (c Client) showExemption(ctx context.Context, conn *bus.Conn, a *Approval, names map[attest.Digest]string) error {
	if err := lookUpNames(ctx, conn, a.Digests, names); err != nil {
		return err
	}
	for _, file := range a.Digests {
		c.showExempted(file, names[file], "no decision and no index has it")
	}
	c.showTerms(a)
	return nil
}

// showExempted shows one file. whyUnnamed explains an empty name.
func (c Client) showExempted(file attest.Digest, name, whyUnnamed string) {
	if name != "" {
		c.Note("this exempts %s, SHA-256 %v", name, file)
		return
	}
	c.Note("this exempts the file with SHA-256 %v", file)
	c.Warn("%s, so you have only the first admin's word for what this file is; to check it, get the file, and pass it to reprosign countersign after the exemption", whyUnnamed)
}

func (c Client) showTerms(a *Approval) {
	c.Note("until %v; the reason that others signed: %s", a.Until, a.Reason)
}

func (c Client) showExemptedNames(suite string, packages []string) {
	c.Note("this exempts all versions of %s in suite %s: %s", words.Count(len(packages), "package"), suite, strings.Join(packages, " "))
}

func (c Client) warnOfExemptedNames(x *attest.NameExemption) {
	c.Warn("until %v, a publisher alone chooses the bytes and relations of the packages with these names", x.Until)
}

// lookUpNames queries the server for each of files that has no name in names yet, and
// stores the results there.
func lookUpNames(ctx context.Context, conn *bus.Conn, files []attest.Digest, names map[attest.Digest]string) error {
	for _, file := range files {
		if names[file] != "" {
			continue
		}
		name, err := lookUpName(ctx, conn, file)
		if err != nil {
			return err
		}
		names[file] = name
	}
	return nil
}

// lookUpName describes file by the name under which it was rebuilt, or else by the name
// under which an index listed it. It returns "" for an unknown file.
func lookUpName(ctx context.Context, conn *bus.Conn, file attest.Digest) (string, error) {
	found, err := query.Target{Digest: file}.Withdrawable(ctx, conn)
	if err != nil {
		return "", err
	}
	// The holders are the decided releases that contain the file.
	for _, h := range found.Holders {
		s, err := StatusOf(ctx, conn, h.Release)
		if errors.Is(err, query.ErrUnknown) {
			continue
		}
		if err != nil {
			return "", err
		}
		for _, artifact := range s.Artifacts {
			if artifact.SHA256 == file {
				return fmt.Sprintf("%s [rebuilt from %s]", words.Plain(artifactname.Short(artifact.Name)), TitleOf(h)), nil
			}
		}
	}
	items, err := query.Items(ctx, conn, file.String())
	if err != nil {
		return "", err
	}
	for _, item := range items {
		if item.Kind == bus.ItemFile {
			return "the " + query.Title(item) + " [never rebuilt; a publisher chose this name]", nil
		}
	}
	return "", nil
}

// nameCopies returns a description of each file in copies, keyed by its digest. copies are
// the paths of the admin's own copies. It returns an error if a copy's digest is not in
// files. statementKind, such as "exemption", appears in that error.
func nameCopies(statementKind string, files []attest.Digest, copies []string) (map[attest.Digest]string, error) {
	names := map[attest.Digest]string{}
	for _, path := range copies {
		digest, name, err := describeCopy(path)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(files, digest) {
			return nil, failure.Advise(failure.Newf(failure.Refused, "the %s is not about %s, which has the SHA-256 %v", statementKind, path, digest),
				"nothing was signed; check that you have the right file, and ask the first admin why the copies differ")
		}
		names[digest] = name
	}
	return names, nil
}

// describeCopy returns the SHA-256 of the file at path, and a description: the path,
// followed by the package's name and version if they can be read.
func describeCopy(path string) (attest.Digest, string, error) {
	f, err := userfile.Open(path)
	if err != nil {
		return attest.Digest{}, "", failure.New(failure.Usage, err)
	}
	defer f.Close()
	digest, size, err := osfile.ReadDigest(f)
	if err != nil {
		return attest.Digest{}, "", err
	}
	name := path
	if d, err := packaging.Read(f, size, packaging.KindOf(f, size)); err == nil && d.Name != "" {
		name += words.Plain(fmt.Sprintf(" [contains the package %s %s]", d.Name, d.Version))
	}
	return digest, name, nil
}
