-- The record of what each index has listed, from which a rollback is chosen. The log does not name the
-- packages of an index, and the lists of an index are deleted as soon as the next index is signed.
-- The record is only advice for the admins: the signer never reads it.

-- +goose Up

-- leaf is the decision about the newest signed index that is in the record.
CREATE TABLE index_records (
    id    bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    suite text NOT NULL,
    index text NOT NULL,
    leaf  bigint NOT NULL,
    UNIQUE (suite, index)
);
GRANT SELECT, INSERT, UPDATE (leaf) ON index_records TO reprosign_coordinator;
GRANT SELECT ON SEQUENCE index_records_id_seq TO reprosign_coordinator; -- for backups

-- A row is a Span of package internal/pure/indexrecord. A file gets a row each time that it enters a component.
CREATE TABLE index_spans (
    record         bigint NOT NULL REFERENCES index_records,
    key            sha256_digest NOT NULL, -- of the next seven columns, which are too long for an index
    sha256         sha256_digest NOT NULL,
    component      text NOT NULL,
    name           text NOT NULL,
    version        text NOT NULL,
    architecture   text NOT NULL,
    source         text NOT NULL,
    source_version text NOT NULL,
    relations      sha256_digest NOT NULL, -- as last listed
    file_name      text NOT NULL,          -- as last listed
    entered_leaf   bigint NOT NULL,           -- 0 if the file may have entered before the record begins
    left_leaf      bigint NOT NULL DEFAULT 0, -- 0 while the file is listed
    keep           integer NOT NULL DEFAULT 0,
    PRIMARY KEY (record, left_leaf, key)
);
CREATE INDEX index_spans_by_name ON index_spans (name);
CREATE INDEX index_spans_by_source ON index_spans (source);
CREATE INDEX index_spans_by_file ON index_spans (sha256);
GRANT SELECT, INSERT, UPDATE (relations, file_name, left_leaf, keep), DELETE ON index_spans TO reprosign_coordinator;

-- +goose Down
DROP TABLE index_spans, index_records;
