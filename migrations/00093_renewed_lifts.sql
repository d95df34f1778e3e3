-- Approvals that name only withdrawals that were lifted before. They free nothing here. The coordinator
-- passes them on, because a repository's clients accept a lift only from the current admins.

-- +goose Up
CREATE TABLE renewed_lifts (
    approval sha256_digest PRIMARY KEY,
    leaf     bigint NOT NULL REFERENCES log_leaves
);
CALL append_only('renewed_lifts');

-- +goose Down
DROP TABLE renewed_lifts;
