-- The admins' permissions for an index to go back. Each statement itself is in log_bodies.

-- +goose Up
CREATE TABLE rollbacks (
    approval   sha256_digest PRIMARY KEY,
    suite      text NOT NULL,
    index_name text NOT NULL,
    policy     sha256_digest NOT NULL, -- whose admins have signed
    ends_at    timestamptz NOT NULL,
    leaf       bigint NOT NULL REFERENCES log_leaves,
    stored_at  timestamptz NOT NULL DEFAULT now()
);
CALL append_only('rollbacks');

-- +goose Down
DROP TABLE rollbacks;
