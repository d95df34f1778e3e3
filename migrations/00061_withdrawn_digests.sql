-- An admin can withdraw a file that no release holds, and a newer exemption can end
-- earlier than an older one.

-- +goose Up
-- Such a withdrawal has no release, and one row in withdrawn_files.
ALTER TABLE withdrawals ALTER COLUMN release DROP NOT NULL;

-- Source and version are empty instead of null, which older coordinators could not read.
CREATE OR REPLACE VIEW covered_files AS
SELECT f.sha256, f.withdrawal, f.role, f.author, w.reason, w.stored_at, COALESCE(q.source, '') AS source, COALESCE(q.version, '') AS version
  FROM withdrawn_files f
  JOIN withdrawals w ON w.digest = f.withdrawal
  LEFT JOIN openings o ON o.id = w.release
  LEFT JOIN requests q ON q.digest = o.request
 WHERE NOT EXISTS (SELECT FROM lifted_withdrawals l WHERE l.withdrawal = f.withdrawal);

CREATE VIEW public_face.file_withdrawals WITH (security_barrier) AS
SELECT c.sha256, c.author, c.reason, i.index AS log_index
  FROM covered_files c
  JOIN withdrawals w ON w.digest = c.withdrawal
  JOIN log_entries i ON i.leaf = w.leaf
 WHERE w.release IS NULL AND i.index < (SELECT max(size) FROM log_checkpoints);
GRANT SELECT ON public_face.file_withdrawals TO reprosign_dashboard;

-- The time in each approval, read from what the admins signed. It has a table of its own,
-- since rows of index_exemptions never change.
CREATE TABLE exemption_times (
    approval  sha256_digest PRIMARY KEY,
    signed_at timestamptz NOT NULL
);
CALL append_only('exemption_times');
CREATE INDEX index_exemptions_by_file ON index_exemptions (sha256);

-- By a trigger, since older coordinators go on while they are replaced one after another.
-- +goose StatementBegin
CREATE FUNCTION exemptions_get_times() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    INSERT INTO exemption_times (approval, signed_at)
    SELECT b.digest,
           (convert_from(decode(convert_from(b.envelope, 'UTF8')::jsonb ->> 'payload', 'base64'), 'UTF8')::jsonb #>> '{predicate,at}')::timestamptz
      FROM log_bodies b
     WHERE (b.digest, b.leaf) IN (SELECT approval, leaf FROM index_exemptions e
                                   WHERE NOT EXISTS (SELECT FROM exemption_times t WHERE t.approval = e.approval));
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER get_times AFTER INSERT ON index_exemptions FOR EACH STATEMENT EXECUTE FUNCTION exemptions_get_times();
-- This adds no row. It runs the trigger for the approvals that are there.
INSERT INTO index_exemptions SELECT * FROM index_exemptions WHERE false;

-- For each file the newest approval counts, and of two from one second the shorter one.
CREATE OR REPLACE VIEW public_face.index_exemptions WITH (security_barrier) AS
SELECT DISTINCT ON (e.sha256) e.approval, e.sha256, e.reason, e.ends_at, i.index AS log_index, e.stored_at
  FROM index_exemptions e
  JOIN exemption_times t ON t.approval = e.approval
  JOIN log_entries i ON i.leaf = e.leaf
 WHERE i.index < (SELECT max(size) FROM log_checkpoints)
   AND NOT EXISTS (SELECT FROM covered_files c WHERE c.sha256 = e.sha256)
 ORDER BY e.sha256, t.signed_at DESC, e.ends_at, i.index;

-- +goose Down
CREATE OR REPLACE VIEW public_face.index_exemptions WITH (security_barrier) AS
SELECT e.approval, e.sha256, e.reason, e.ends_at, i.index AS log_index, e.stored_at
  FROM index_exemptions e
  JOIN log_entries i ON i.leaf = e.leaf
 WHERE i.index < (SELECT max(size) FROM log_checkpoints);
DROP TRIGGER get_times ON index_exemptions;
DROP FUNCTION exemptions_get_times;
DROP INDEX index_exemptions_by_file;
DROP TABLE exemption_times;
DROP VIEW public_face.file_withdrawals;
CREATE OR REPLACE VIEW covered_files AS
SELECT f.sha256, f.withdrawal, f.role, f.author, w.reason, w.stored_at, q.source, q.version
  FROM withdrawn_files f
  JOIN withdrawals w ON w.digest = f.withdrawal
  JOIN openings o ON o.id = w.release
  JOIN requests q ON q.digest = o.request
 WHERE NOT EXISTS (SELECT FROM lifted_withdrawals l WHERE l.withdrawal = f.withdrawal);
ALTER TABLE withdrawals ALTER COLUMN release SET NOT NULL;
