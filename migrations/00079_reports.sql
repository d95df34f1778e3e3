-- What each coordinator, signer and monitor said of itself last, so that every coordinator can name
-- one that is sick or silent. Host names are not public, so there is no view. Nothing else depends on it.

-- +goose Up
CREATE TABLE health_reports (
    role     text NOT NULL,
    name     text NOT NULL,
    instance text NOT NULL,
    host     text NOT NULL,
    findings jsonb NOT NULL,
    first_at timestamptz NOT NULL DEFAULT now(),
    seen_at  timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (role, name, instance)
) WITH (fillfactor = 50);
GRANT SELECT, INSERT, UPDATE, DELETE ON health_reports TO reprosign_coordinator;

-- The process sends its heartbeats as often as those reports.
ALTER TABLE agents ADD COLUMN frequent boolean NOT NULL DEFAULT false;

-- +goose Down
ALTER TABLE agents DROP COLUMN frequent;
DROP TABLE health_reports;
