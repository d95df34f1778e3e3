-- A checkpoint with the log's signature that this database does not continue. Only the party
-- that showed it knows it, so a coordinator that starts again would otherwise sign a second
-- history before that party has connected.

-- +goose Up
CREATE TABLE log_disproof (
    id       integer PRIMARY KEY CHECK (id = 1),
    shown_by text NOT NULL,
    note     bytea NOT NULL
);
GRANT SELECT, INSERT, UPDATE ON log_disproof TO reprosign_coordinator;

-- +goose Down
DROP TABLE log_disproof;
