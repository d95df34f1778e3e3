-- While a key is replaced, two certificates sign an index for apt. The second one makes
-- signatures of the same kinds, and has a log entry of its own.

-- +goose Up
ALTER TABLE index_signed
    ADD COLUMN second_certificate text REFERENCES certificates,
    ADD COLUMN second_signatures  bytea[],
    ADD COLUMN second_leaf        bigint UNIQUE REFERENCES log_leaves,
    ADD CONSTRAINT second_is_whole CHECK (
        num_nulls(second_certificate, second_signatures, second_leaf) IN (0, 3)
        AND second_certificate <> certificate AND cardinality(second_signatures) = cardinality(kinds));

-- +goose Down
ALTER TABLE index_signed DROP COLUMN second_certificate, DROP COLUMN second_signatures, DROP COLUMN second_leaf;
