-- The revocations that have a log entry. The revocation of a primary key has an entry for each
-- certificate with that key.

-- +goose Up
CREATE TABLE logged_revocations (
    certificate text NOT NULL, -- its fingerprint
    revocation  bytea NOT NULL REFERENCES revocations,
    leaf        bigint NOT NULL REFERENCES log_leaves,
    PRIMARY KEY (certificate, revocation)
);
CALL append_only('logged_revocations');

-- +goose Down
DROP TABLE logged_revocations;
