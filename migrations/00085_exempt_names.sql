-- Packages that the admins have exempted by name from the rules of a suite's indexes.

-- +goose Up
CREATE TABLE exempt_names (
    approval  sha256_digest NOT NULL,
    suite     text NOT NULL,
    name      text NOT NULL,
    reason    text NOT NULL,
    signed_at timestamptz NOT NULL,
    ends_at   timestamptz NOT NULL,
    leaf      bigint NOT NULL REFERENCES log_leaves,
    stored_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (approval, name)
);
CREATE INDEX exempt_names_by_name ON exempt_names (suite, name);
CALL append_only('exempt_names');

-- The approval that counts for each name, also if it has ended.
CREATE VIEW public_face.exempt_names WITH (security_barrier) AS
SELECT DISTINCT ON (e.suite, e.name) e.approval, e.suite, e.name, e.reason, e.ends_at, i.index AS log_index
  FROM exempt_names e JOIN log_entries i ON i.leaf = e.leaf
 WHERE i.index < (SELECT max(size) FROM log_checkpoints)
 ORDER BY e.suite, e.name, e.signed_at DESC, e.ends_at, i.index;
GRANT SELECT ON public_face.exempt_names TO reprosign_dashboard;

-- +goose Down
DROP VIEW public_face.exempt_names;
DROP TABLE exempt_names;
