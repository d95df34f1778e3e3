package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// shortName identifies a file of a release by the name under which users download it, such
// as SHA256SUMS. The log has either that short name or a qualified name, such as
// hello@1.2@amd64@SHA256SUMS. The two are spellings of one name.
type shortName struct {
	release attest.Digest
	name    string
}

// namesake is a file that the signer has decided to sign, and that has the same short name
// as a wanted file. A wanted file belongs to a release that is yet to be decided, whose
// source and version are wantedSource and wantedVersion.
type namesake struct {
	translog.NamedFile

	wantedSource, wantedVersion string
}

// spellingConflicts returns a problem for each release in r with a file whose name is
// already decided for the same version in another spelling and with other content, for
// example as a short name instead of a qualified name. [wantedName.contradiction] has the
// exact rule.
//
// It does not compare undecided names. If two conflicting releases get enough votes at the
// same time, the signer decides one, and [endBlocked] then ends the other.
func (r *reservation) spellingConflicts(ctx context.Context, tx pgx.Tx) (map[attest.Digest]problem, error) {
	namesakes, err := r.namesakes(ctx, tx)
	if err != nil {
		return nil, err
	}
	problems := map[attest.Digest]problem{}
	for _, w := range r.wanted {
		if why := w.contradiction(namesakes[shortName{w.release, artifactname.Short(w.name)}]); why != "" {
			problems[w.release] = problem{name: w.name, permanent: true, why: why, advice: ": publish it under another name or version"}
		}
	}
	return problems, nil
}

// contradiction returns a message that names a file in namesakes that conflicts with w. It
// returns "" if there is none, or if w's own spelling is already decided for this version.
func (w wantedName) contradiction(namesakes []namesake) (why string) {
	for _, n := range namesakes {
		file := translog.NamedFile{Source: n.wantedSource, Version: n.wantedVersion, Name: w.name, SHA256: w.sha256}
		// Older coordinators accepted both spellings. A spelling that is already decided
		// keeps its content, and may be signed again.
		if n.Name == w.name && file.IsOfSameVersion(n.NamedFile) {
			return ""
		}
		if file.Contradicts(n.NamedFile) {
			why = fmt.Sprintf("%v has other content in this suite already, under the name %s", file, n.Name)
		}
	}
	return why
}

// namesakes returns the decided files of the same suite that have the short name of a
// wanted file. These are files that were decided under the short name itself, and files
// with a qualified name from Git releases of the same source.
func (r *reservation) namesakes(ctx context.Context, tx pgx.Tx) (map[shortName][]namesake, error) {
	c := nameColumns(r.wanted)
	for i, name := range c.names {
		c.names[i] = artifactname.Short(name)
	}
	// The two branches of the union find the two kinds of files. The regular expressions
	// normalize the source's name, and strip the three qualifiers from a qualified name.
	// OFFSET 0 makes PostgreSQL use the indexes, even with a plan from when the tables were
	// small.
	rows, err := tx.Query(ctx, `
		SELECT u.release, q.source, q.version, n.name, n.sha256, holder.source, holder.version
		  FROM (SELECT release, array_agg(name) AS names FROM unnest($1::bytea[], $2::text[]) AS w (release, name) GROUP BY release) u
		 CROSS JOIN LATERAL (SELECT q.suite, q.source, q.version FROM openings o JOIN requests q ON q.digest = o.request
		                      WHERE o.id = u.release OFFSET 0) q
		 CROSS JOIN LATERAL (
		       SELECT n.* FROM unnest(u.names) AS short (name)
		        CROSS JOIN LATERAL (SELECT sha256 FROM names WHERE suite = q.suite AND name = short.name AND bound OFFSET 0) plain
		        CROSS JOIN LATERAL (SELECT name, sha256, release FROM artifacts WHERE sha256 = plain.sha256 AND name = short.name OFFSET 0) n
		        UNION ALL
		       SELECT n.* FROM requests g
		        CROSS JOIN LATERAL (SELECT id FROM openings WHERE request = g.digest OFFSET 0) o
		        CROSS JOIN LATERAL (SELECT name, sha256, release FROM artifacts WHERE release = o.id OFFSET 0) n
		        WHERE g.suite = q.suite AND g.git_source <> '' AND g.git_source = regexp_replace(lower(q.source), '[-_.]+', '-', 'g')
		          AND substring(n.name FROM '^(?:[^@]*@){3}(.*)$') = ANY (u.names)) n
		 CROSS JOIN LATERAL (SELECT h.source, h.version FROM openings o JOIN requests h ON h.digest = o.request
		                      WHERE o.id = n.release AND h.suite = q.suite OFFSET 0) holder`, c.releases, c.names)
	if err != nil {
		return nil, err
	}
	found := map[shortName][]namesake{}
	var release attest.Digest
	var n namesake
	_, err = pgx.ForEachRow(rows, []any{digest{&release}, &n.wantedSource, &n.wantedVersion, &n.Name, digest{&n.SHA256}, &n.Source, &n.Version}, func() error {
		key := shortName{release, artifactname.Short(n.Name)}
		found[key] = append(found[key], n)
		return nil
	})
	return found, err
}
