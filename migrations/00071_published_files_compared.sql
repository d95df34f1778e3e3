-- More that explains why builds differ: the published file that no rebuilder got, each build's
-- .buildinfo, the packages of the build environment, and the likely cause.

-- +goose Up

-- Releases that were listed without these kinds are listed again when an agent asks for them.
ALTER TABLE explained_releases ADD all_kinds boolean NOT NULL DEFAULT false;

-- A .buildinfo is named after its rebuilder. Its digest is all zeros until it comes.
ALTER TABLE build_files
    DROP CONSTRAINT build_files_kind_check,
    ADD CONSTRAINT build_files_kind_check CHECK (kind IN ('log', 'output', 'comparison', 'published', 'buildinfo', 'packages')),
    ADD wanted_at  timestamptz NOT NULL DEFAULT now(),
    ADD failed_by  text[] NOT NULL DEFAULT '{}', -- who could not upload it, once for each time
    ADD problem    text, -- why the last of them could not
    ADD cause      text, -- what the text of a comparison shows, in one sentence; null for earlier ones
    ADD cause_kind text;

-- When an agent last asked for a comparison to make. Without it, people would wait for one that nobody makes.
CREATE TABLE comparers (
    id       integer PRIMARY KEY CHECK (id = 1),
    asked_at timestamptz NOT NULL
) WITH (fillfactor = 50);
INSERT INTO comparers VALUES (1, '-infinity');
GRANT SELECT, UPDATE ON comparers TO reprosign_coordinator;

CREATE VIEW public_face.explained WITH (security_barrier) AS
SELECT r.id AS release,
       now() - COALESCE(r.ended_at, r.logged_at, now()) AS ended,
       EXISTS (SELECT FROM explained_releases x
                WHERE x.release = r.id AND x.all_kinds AND x.statements >= (SELECT count(*) FROM statements s WHERE s.release = r.id)) AS listed,
       EXISTS (SELECT FROM comparers WHERE asked_at > now() - interval '2 minutes')
           OR EXISTS (SELECT FROM comparisons WHERE claimable_at > now()) AS comparing
  FROM releases r
  JOIN embargoes e ON e.release = r.id AND e.over;

-- Unsigned artifacts are public only if the signed request says that the package is.
CREATE VIEW public_face.build_files WITH (security_barrier) AS
SELECT f.id, f.release, f.kind, f.name, f.sha256, COALESCE(f.size, 0) AS size, f.whole, f.dropped,
       f.kind IN ('buildinfo', 'packages') OR q.claim_public AS public,
       COALESCE(f.problem, '') AS problem, COALESCE(f.failed_by[cardinality(f.failed_by)], '') AS failed_by,
       f.bringer IS NOT NULL AS requested, now() - COALESCE(f.asked_at, f.wanted_at) AS idle
  FROM build_files f
  JOIN embargoes e ON e.release = f.release AND e.over
  JOIN openings o ON o.id = f.release
  JOIN requests q ON q.digest = o.request
 WHERE f.kind IN ('output', 'published', 'buildinfo', 'packages');

CREATE VIEW public_face.build_pieces WITH (security_barrier) AS
SELECT p.file, p.number, p.data
  FROM build_pieces p
 WHERE (SELECT f.whole AND f.public FROM public_face.build_files f WHERE f.id = p.file);

CREATE VIEW public_face.causes WITH (security_barrier) AS
SELECT c.release, c.number, t.cause, t.cause_kind
  FROM comparisons c
  JOIN embargoes e ON e.release = c.release AND e.over
  JOIN build_files t ON t.id = c.text;
GRANT SELECT ON public_face.explained, public_face.build_files, public_face.build_pieces, public_face.causes TO reprosign_dashboard;

-- +goose Down
DROP VIEW public_face.causes, public_face.build_pieces, public_face.build_files, public_face.explained;
DROP TABLE comparers;
DELETE FROM comparisons c USING build_files f WHERE f.id = c.second AND f.kind = 'published';
DELETE FROM build_pieces p USING build_files f WHERE f.id = p.file AND f.kind IN ('published', 'buildinfo', 'packages');
DELETE FROM build_files WHERE kind IN ('published', 'buildinfo', 'packages');
ALTER TABLE build_files
    DROP wanted_at, DROP failed_by, DROP problem, DROP cause, DROP cause_kind,
    DROP CONSTRAINT build_files_kind_check,
    ADD CONSTRAINT build_files_kind_check CHECK (kind IN ('log', 'output', 'comparison'));
ALTER TABLE explained_releases DROP all_kinds;
