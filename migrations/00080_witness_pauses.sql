-- When witnesses may be asked again. They limit the requests of a log, so the pauses hold for all
-- coordinators together, and over restarts.

-- +goose Up
CREATE TABLE witness_pauses (
    witness text PRIMARY KEY, -- its verifier key
    until   timestamptz NOT NULL
);
CREATE TABLE witness_round (
    id    integer PRIMARY KEY CHECK (id = 1),
    begun timestamptz NOT NULL
);
GRANT SELECT, INSERT, UPDATE ON witness_pauses, witness_round TO reprosign_coordinator;

-- +goose Down
DROP TABLE witness_pauses, witness_round;
