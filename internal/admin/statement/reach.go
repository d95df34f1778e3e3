package statement

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// affectedFile is a file that is about to be withdrawn, or freed by lifting a withdrawal.
// It can also be a derived value, which rebuilders compute from a built file, such as an
// rpm header. The embedded Withdrawable has the releases that contain it (its holders), and
// the withdrawals that cover it now.
type affectedFile struct {
	*bus.Withdrawable

	name   string // as in its release; empty if only the digest is known
	sha256 attest.Digest
}

// title returns the file's short name for display. For a derived value, it returns the name
// of its file.
func (f affectedFile) title() string {
	if f.name == "" {
		return "file " + f.sha256.Short()
	}
	name, _ := attest.SplitDerived(f.name)
	return words.Plain(artifactname.Short(name))
}

// String returns the file's name and its digest, which distinguishes it from other files of
// that name.
func (f affectedFile) String() string {
	switch {
	case f.name == "":
		return fmt.Sprintf("the file with SHA-256 %v", f.sha256)
	case attest.IsDerived(f.name):
		return fmt.Sprintf("a value derived from %s, SHA-256 %v", f.title(), f.sha256)
	}
	return fmt.Sprintf("%s, SHA-256 %v", f.title(), f.sha256)
}

// affectedFiles is a list of files in which each pair of name and digest occurs at most
// once.
type affectedFiles []affectedFile

func (r *affectedFiles) has(sha256 attest.Digest) bool { return r.lists("", sha256) }

// lists reports whether r has a file with the given digest and name. An empty name matches
// any name.
func (r *affectedFiles) lists(name string, sha256 attest.Digest) bool {
	return slices.ContainsFunc(*r, func(f affectedFile) bool { return f.sha256 == sha256 && (name == "" || f.name == name) })
}

// add queries the coordinator for the file's releases and withdrawals, and appends the file
// to r, unless r already lists it.
func (r *affectedFiles) add(ctx context.Context, conn *bus.Conn, name string, sha256 attest.Digest) error {
	if r.lists(name, sha256) {
		return nil
	}
	found, err := query.Target{Digest: sha256}.Withdrawable(ctx, conn)
	if err != nil {
		return err
	}
	*r = append(*r, affectedFile{found, name, sha256})
	return nil
}

// addAttempts adds the files that were decided in any of the releases.
func (r *affectedFiles) addAttempts(ctx context.Context, conn *bus.Conn, attempts []attest.Digest) error {
	for _, release := range attempts {
		s, err := StatusOf(ctx, conn, release)
		if err != nil {
			return err
		}
		for _, a := range s.Artifacts {
			if err := r.add(ctx, conn, a.Name, a.SHA256); err != nil {
				return err
			}
		}
	}
	return nil
}

// StatusOf returns the status of a release.
func StatusOf(ctx context.Context, conn *bus.Conn, release attest.Digest) (*bus.ReleaseStatus, error) {
	return query.Submitted(release, attest.Digest{}).Find(ctx, conn)
}

// attemptsAt returns release and all other attempts at its request. The coordinator opens a
// new release for the same request if an attempt expires, and a withdrawal of one attempt
// covers the files of all. The error wraps [query.ErrUnknown] if there is no such release.
func attemptsAt(ctx context.Context, conn *bus.Conn, release attest.Digest) ([]attest.Digest, error) {
	s, err := StatusOf(ctx, conn, release)
	if err != nil {
		return nil, err
	}
	attempts := []attest.Digest{release}
	q := bus.ListRequest{Suite: s.Suite, Source: s.Source}
	for {
		page, err := conn.ListReleases(ctx, q)
		if err != nil {
			return nil, err
		}
		for _, other := range page {
			if other.Request == s.Request && other.Release != release {
				attempts = append(attempts, other.Release)
			}
			// The next page continues after the last listed release.
			q.Opened = other.Opened
			q.Release = other.Release
		}
		if len(page) < bus.MaxList {
			return attempts, nil
		}
	}
}

// sharer is a release that contains some of the affected files, together with their names.
type sharer struct {
	bus.Holder

	files []string
}

// String describes the release and the affected files that it contains.
func (s sharer) String() string {
	return fmt.Sprintf("%s, release %s, which has %s", TitleOf(s.Holder), s.Release.Short(), strings.Join(s.files, ", "))
}

// sharers returns the releases that the coordinator has reported as containing one of the
// files.
func (r *affectedFiles) sharers() []sharer {
	var all []sharer
	for _, f := range *r {
		for _, h := range f.Holders {
			at := slices.IndexFunc(all, func(s sharer) bool { return s.Release == h.Release })
			if at < 0 {
				at = len(all)
				all = append(all, sharer{Holder: h})
			}
			if !slices.Contains(all[at].files, f.title()) {
				all[at].files = append(all[at].files, f.title())
			}
		}
	}
	return all
}

// showFiles prints one line for each of files, after label. It omits a derived value if its
// file is listed too.
func (c Client) showFiles(label string, files affectedFiles) {
	for _, f := range files {
		name, _ := attest.SplitDerived(f.name)
		if attest.IsDerived(f.name) && slices.ContainsFunc(files, func(other affectedFile) bool { return other.name == name }) {
			continue
		}
		c.Note("%s: %v", label, f)
	}
}

// showSharers prints one line for each of sharers, after label. It warns if the coordinator
// may have truncated the list of releases for one of files.
func (c Client) showSharers(label string, sharers []sharer, files affectedFiles) {
	for _, s := range sharers {
		c.Note("%s: %v", label, s)
	}
	for _, f := range files {
		if len(f.Holders) >= bus.MaxHolders {
			c.Warn("%s is in %d releases or more; only the first %[2]d are listed, and this affects the later ones too", f.title(), bus.MaxHolders)
		}
	}
}
