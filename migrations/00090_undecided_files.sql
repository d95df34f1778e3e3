-- The files that signed indexes have listed without a decision. After the theft of a key, the admins
-- must withdraw the files that the thief brought in. No log entry names these files, and the lists of an
-- index are deleted as soon as the next index is signed.

-- +goose Up

-- The signed indexes whose packages a coordinator has read. leaf is the log entry of the decision.
-- after_leaf is the leaf of the previous row for the same index, or -1. Signed indexes between the two
-- were never read, because an older coordinator handled them.
CREATE TABLE read_indexes (
    leaf       bigint PRIMARY KEY REFERENCES index_decisions (leaf),
    after_leaf bigint NOT NULL CHECK (after_leaf < leaf),
    suite      text NOT NULL,
    index      text NOT NULL,
    UNIQUE (suite, index, leaf)
);
CALL append_only('read_indexes');

-- A file gets a row each time that it enters an index.
CREATE TABLE undecided_files (
    sha256  sha256_digest NOT NULL,
    leaf    bigint NOT NULL REFERENCES read_indexes, -- the first read index that had the file
    name    text NOT NULL, -- without its path
    package text NOT NULL,
    listed  boolean NOT NULL DEFAULT true, -- the newest read index still lists it without a decision
    PRIMARY KEY (sha256, leaf)
);
CREATE INDEX undecided_files_by_index ON undecided_files (leaf);
CREATE INDEX undecided_files_by_package ON undecided_files (package);
GRANT SELECT, INSERT, UPDATE (listed) ON undecided_files TO reprosign_coordinator;

-- +goose Down
DROP TABLE undecided_files, read_indexes;
