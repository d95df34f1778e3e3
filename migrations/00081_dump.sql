-- reprosign backup dumps a separate database with the coordinator's login, so that the owner's
-- password need not be on its machine. That role reads every table already; pg_dump also reads
-- the sequences.

-- +goose Up
GRANT SELECT ON ALL SEQUENCES IN SCHEMA reprosign TO reprosign_coordinator;

-- +goose Down
REVOKE SELECT ON ALL SEQUENCES IN SCHEMA reprosign FROM reprosign_coordinator;
