-- Agents that run on a schedule may start with an empty disk. They deposit a final statement
-- here before they publish it, so that a later run publishes the same one. It is encrypted
-- under a key that only the rebuilder has.
--
-- They also say when they will run again, so that pages do not call them silent in between.

-- +goose Up
CREATE TABLE deposits (
    release   sha256_digest NOT NULL,
    rebuilder text NOT NULL,
    deadline  timestamptz NOT NULL,
    sealed    bytea NOT NULL,
    PRIMARY KEY (release, rebuilder)
);
CREATE INDEX deposits_by_deadline ON deposits (deadline);
GRANT SELECT, INSERT, DELETE ON deposits TO reprosign_coordinator;

ALTER TABLE agents ADD COLUMN next_at timestamptz;
CREATE OR REPLACE VIEW public_face.agents AS
SELECT rebuilder, releases, seen_at, next_at FROM agents;

-- +goose Down
DROP VIEW public_face.agents;
ALTER TABLE agents DROP COLUMN next_at;
CREATE VIEW public_face.agents AS
SELECT rebuilder, releases, seen_at FROM agents;
GRANT SELECT ON public_face.agents TO reprosign_dashboard;
DROP TABLE deposits;
