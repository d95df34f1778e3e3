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
    id    sha256_digest PRIMARY KEY,
    item  bytea NOT NULL,   -- JSON of an attest.Lost with only this item
    files bytea[] NOT NULL, -- the SHA-256 that it is about
    leaf  bigint NOT NULL REFERENCES log_leaves
);
CREATE INDEX lost_items_by_leaf ON lost_items (leaf);
CALL append_only('lost_items');

CREATE TABLE lifted_lost_items (
    id   sha256_digest PRIMARY KEY REFERENCES lost_items,
    leaf bigint NOT NULL REFERENCES log_leaves
);
CALL append_only('lifted_lost_items');

-- +goose Down
DROP TABLE lifted_lost_items, lost_items;
DROP VIEW public_face.paused_releases;
ALTER TABLE request_progress DROP COLUMN paused;
