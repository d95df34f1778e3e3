package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/pure/outputname"
	"github.com/reprosign/reprosign/internal/pure/spelling"
)

// shortName is the name under which users get a file of a release.
type shortName struct {
	release attest.Digest
	name    string
}

// namesake is a decided file with the short name of a file that a release wants.
type namesake struct {
	spelling.File

	wantedSource, wantedVersion string
}

// spellingConflicts returns the problems of releases with a file that is decided with other content, under
// another spelling of its name. Undecided names are not compared: if two such releases close at
// once, the signer decides one, and [endBlocked] then ends the other.
func (r *reservation) spellingConflicts(ctx context.Context, tx pgx.Tx) (map[attest.Digest]problem, error) {
	namesakes, err := r.namesakes(ctx, tx)
	if err != nil {
		return nil, err
	}
	problems := map[attest.Digest]problem{}
	for _, w := range r.wanted {
		if why := w.contradiction(namesakes[shortName{w.release, outputname.Short(w.name)}]); why != "" {
			problems[w.release] = problem{name: w.name, bound: true, why: why, advice: ": publish it under another name or version"}
		}
	}
	return problems, nil
}

// contradiction says which decided file contradicts the wanted file, "" if none does.
func (w wantedName) contradiction(namesakes []namesake) (why string) {
	for _, n := range namesakes {
		file := spelling.File{Source: n.wantedSource, Version: n.wantedVersion, Name: w.name, SHA256: w.sha256}
		// Earlier coordinators accepted both spellings. Each keeps its content, and may be signed again.
		if n.Name == w.name && file.IsOfSameVersion(n.File) {
			return ""
		}
		if file.Contradicts(n.File) {
			why = fmt.Sprintf("%v has other content in this suite already, under the name %s", file, n.Name)
		}
	}
	return why
}

// namesakes returns the decided files that have the short name of a wanted file: those whose
// name is not qualified, and those that the same source has from Git.
func (r *reservation) namesakes(ctx context.Context, tx pgx.Tx) (map[shortName][]namesake, error) {
	c := nameColumns(r.wanted)
	for i, name := range c.names {
		c.names[i] = outputname.Short(name)
	}
	// OFFSET 0 has PostgreSQL use the indexes, also with a plan from when the tables were small.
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
		key := shortName{release, outputname.Short(n.Name)}
		found[key] = append(found[key], n)
		return nil
	})
	return found, err
}
