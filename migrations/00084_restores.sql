-- What a restore has lost, and what waits because of it.
--
-- A backup does not show which of its unfinished releases were withdrawn later. So their requests
-- are paused, and get no further attempt until an admin resumes them.

-- +goose Up
ALTER TABLE request_progress ADD COLUMN paused boolean NOT NULL DEFAULT false;

CREATE VIEW public_face.paused_releases WITH (security_barrier) AS
SELECT o.id AS release
  FROM request_progress p JOIN openings o ON o.request = p.request AND o.attempt = p.attempts
 WHERE p.paused AND p.wanted;
GRANT SELECT ON public_face.paused_releases TO reprosign_dashboard;

-- The names and withdrawals in the log's statements of loss, so that each is logged once, and the
-- admins can see one before they lift it.
CREATE TABLE lost_items (
    id        sha256_digest PRIMARY KEY,
    item      bytea NOT NULL,   -- JSON of an attest.Lost with only this item
    files     bytea[] NOT NULL, -- the SHA-256 that it is about
    statement sha256_digest,    -- of a withdrawal; null for a name
    request   sha256_digest,    -- of a withdrawn release; the database may lack it
    reason    text,             -- of a withdrawal
    leaf      bigint NOT NULL REFERENCES log_leaves,
    stored_at timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX lost_items_by_leaf ON lost_items (leaf);
CREATE INDEX lost_items_by_request ON lost_items (request);
CALL append_only('lost_items');

CREATE TABLE lifted_lost_items (
    id        sha256_digest PRIMARY KEY REFERENCES lost_items,
    approval  sha256_digest NOT NULL,
    reason    text NOT NULL,
    leaf      bigint NOT NULL REFERENCES log_leaves,
    stored_at timestamptz NOT NULL DEFAULT now()
);
CALL append_only('lifted_lost_items');

CREATE TRIGGER list_changes AFTER INSERT ON lost_items
    REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION package_list_changes();
CREATE TRIGGER list_changes AFTER INSERT ON lifted_lost_items
    REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION package_list_changes();

-- The files of a lost withdrawal are in withdrawn_files too, under the item's ID. So every query that
-- asks whether a file is withdrawn also knows the lost withdrawals.
ALTER TABLE withdrawn_files DROP CONSTRAINT withdrawn_files_withdrawal_fkey;

CREATE OR REPLACE VIEW covered_files AS
SELECT f.sha256, f.withdrawal, f.role, f.author, COALESCE(w.reason, i.reason) AS reason, COALESCE(w.stored_at, i.stored_at) AS stored_at,
       COALESCE(q.source, '') AS source, COALESCE(q.version, '') AS version
  FROM withdrawn_files f
  LEFT JOIN withdrawals w ON w.digest = f.withdrawal
  LEFT JOIN lost_items i ON i.id = f.withdrawal
  LEFT JOIN openings o ON o.id = w.release
  LEFT JOIN requests q ON q.digest = COALESCE(o.request, i.request)
 WHERE NOT EXISTS (SELECT FROM lifted_withdrawals l WHERE l.withdrawal = COALESCE(i.statement, f.withdrawal))
   AND NOT EXISTS (SELECT FROM lifted_lost_items l WHERE l.id = f.withdrawal);

-- A file whose decision is lost has no release that could show its withdrawal, so it is listed here.
CREATE OR REPLACE VIEW public_face.file_withdrawals WITH (security_barrier) AS
SELECT c.sha256, c.author, c.reason, i.index AS log_index
  FROM covered_files c
  LEFT JOIN withdrawals w ON w.digest = c.withdrawal
  LEFT JOIN lost_items lost ON lost.id = c.withdrawal
  JOIN log_entries i ON i.leaf = COALESCE(w.leaf, lost.leaf)
 WHERE w.release IS NULL AND c.role = 'admin' AND i.index < (SELECT max(size) FROM log_checkpoints)
   AND (lost.request IS NULL OR NOT EXISTS (SELECT FROM artifacts a WHERE a.sha256 = c.sha256));

CREATE OR REPLACE VIEW public_face.lifted_withdrawals WITH (security_barrier) AS
SELECT o.id AS release, l.approval, l.reason, l.stored_at
  FROM lifted_withdrawals l
  JOIN withdrawals w ON w.digest = l.withdrawal
  JOIN openings named ON named.id = w.release
  JOIN openings o ON o.request = named.request
UNION ALL
SELECT o.id, l.approval, l.reason, l.stored_at
  FROM lifted_lost_items l JOIN lost_items i ON i.id = l.id JOIN openings o ON o.request = i.request;

-- +goose Down
CREATE OR REPLACE VIEW public_face.lifted_withdrawals WITH (security_barrier) AS
SELECT o.id AS release, l.approval, l.reason, l.stored_at
  FROM lifted_withdrawals l
  JOIN withdrawals w ON w.digest = l.withdrawal
  JOIN openings named ON named.id = w.release
  JOIN openings o ON o.request = named.request;

CREATE OR REPLACE VIEW public_face.file_withdrawals WITH (security_barrier) AS
SELECT c.sha256, c.author, c.reason, i.index AS log_index
  FROM covered_files c JOIN withdrawals w ON w.digest = c.withdrawal JOIN log_entries i ON i.leaf = w.leaf
 WHERE w.release IS NULL AND i.index < (SELECT max(size) FROM log_checkpoints);

CREATE OR REPLACE VIEW covered_files AS
SELECT f.sha256, f.withdrawal, f.role, f.author, w.reason, w.stored_at, COALESCE(q.source, '') AS source, COALESCE(q.version, '') AS version
  FROM withdrawn_files f
  JOIN withdrawals w ON w.digest = f.withdrawal
  LEFT JOIN openings o ON o.id = w.release
  LEFT JOIN requests q ON q.digest = o.request
 WHERE NOT EXISTS (SELECT FROM lifted_withdrawals l WHERE l.withdrawal = f.withdrawal);

ALTER TABLE withdrawn_files ADD FOREIGN KEY (withdrawal) REFERENCES withdrawals;
DROP TABLE lifted_lost_items, lost_items;
DROP VIEW public_face.paused_releases;
ALTER TABLE request_progress DROP COLUMN paused;
