-- Artifacts on their way from rebuilders to publishers. None of it is evidence, and backups leave
-- it out. Each rebuilder uploads a copy of its own: so one that lies or stalls spoils no other's,
-- and before the embargo ends, none learns from an answer what another has uploaded.

-- +goose Up

-- What publishers wait for.
CREATE TABLE delivery_requests (
    release      sha256_digest NOT NULL REFERENCES openings,
    name         text NOT NULL,
    requested_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (release, name)
);
CREATE INDEX delivery_requests_by_time ON delivery_requests (requested_at);
GRANT SELECT, INSERT, UPDATE, DELETE ON delivery_requests TO reprosign_coordinator;

CREATE TABLE delivery_copies (
    id        bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    release   sha256_digest NOT NULL REFERENCES openings,
    name      text NOT NULL,
    rebuilder text NOT NULL,
    sha256    sha256_digest NOT NULL, -- as the rebuilder's own vote says
    size      bigint NOT NULL CHECK (size >= 1),
    state     text NOT NULL DEFAULT 'partial' CHECK (state IN ('partial', 'whole', 'failed')),
    pieces    integer NOT NULL DEFAULT 0, -- that have arrived; they come in order
    hash      bytea, -- the state of SHA-256 after them, so that no file is read again
    from_git  boolean NOT NULL, -- its agents may be gone, so other releases' copies do not displace it
    begun_at  timestamptz NOT NULL DEFAULT now(),
    used_at   timestamptz NOT NULL DEFAULT now(), -- the last piece, or the last request
    until     timestamptz NOT NULL,
    UNIQUE (release, name, rebuilder)
) WITH (fillfactor = 70);
CREATE INDEX delivery_copies_by_rebuilder ON delivery_copies (rebuilder);
GRANT SELECT, INSERT, UPDATE, DELETE ON delivery_copies TO reprosign_coordinator;

CREATE TABLE delivery_pieces (
    copy   bigint NOT NULL REFERENCES delivery_copies ON DELETE CASCADE,
    number integer NOT NULL CHECK (number >= 0),
    data   bytea NOT NULL CHECK (octet_length(data) BETWEEN 1 AND 655360),
    PRIMARY KEY (copy, number)
);
ALTER TABLE delivery_pieces ALTER COLUMN data SET STORAGE EXTERNAL; -- artifacts are compressed already
GRANT SELECT, INSERT, DELETE ON delivery_pieces TO reprosign_coordinator;

-- The copies that are what a decision in the log names.
CREATE VIEW agreed_copies AS
SELECT c.id, c.release, c.name, c.sha256, c.size, c.from_git, c.used_at
  FROM delivery_copies c
  JOIN artifacts a ON a.release = c.release AND a.name = c.name AND a.sha256 = c.sha256 AND a.size = c.size
  JOIN releases r ON r.id = c.release AND r.logged_at IS NOT NULL
 WHERE c.state = 'whole';
GRANT SELECT ON agreed_copies TO reprosign_coordinator;

-- +goose Down
DROP VIEW agreed_copies;
DROP TABLE delivery_pieces, delivery_copies, delivery_requests;
