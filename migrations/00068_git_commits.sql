-- A version of a source is released from one commit only, whatever its architecture or its
-- build environment. To read the commits from the envelopes is too slow for every submission.
-- git_source is the source's name in the spelling in which names are compared. Both columns
-- are empty for other back-ends; no earlier request has the back-end git.

-- +goose Up
ALTER TABLE requests ADD COLUMN git_source text NOT NULL DEFAULT '', ADD COLUMN git_commit text NOT NULL DEFAULT '';
CREATE INDEX requests_from_git ON requests (suite, git_source) WHERE git_source <> '';

-- +goose Down
DROP INDEX requests_from_git;
ALTER TABLE requests DROP COLUMN git_source, DROP COLUMN git_commit;
