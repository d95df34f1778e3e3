-- What the coordinators know about the indexes that hosts serve. Publishers report their uploads,
-- and a restore reads the published repository. The record is only advice: the signer never reads it.

-- +goose Up
CREATE TABLE index_uploads (
    suite       text NOT NULL,
    index       text NOT NULL,
    request     sha256_digest NOT NULL, -- is not stored yet when its upload is announced
    remote      text NOT NULL,          -- empty for a directory
    has_arrived boolean NOT NULL,
    decided_at  timestamptz,            -- set only by a restore
    lost        text[] NOT NULL,        -- the listed releases that this restore has lost
    noted_at    timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (suite, index, request)
);
GRANT SELECT, INSERT, UPDATE, DELETE ON index_uploads TO reprosign_coordinator;

-- +goose Down
DROP TABLE index_uploads;
