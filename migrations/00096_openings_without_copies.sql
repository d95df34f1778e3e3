-- max_dissent and settles_at copied the settings max_dissent and settle of the release's suite,
-- the latter added to opened_at. The stored policy that the opening names has both settings.
-- Since migration 31, nothing reads the columns, and new rows have only their defaults.

-- +goose Up
ALTER TABLE openings DROP COLUMN max_dissent, DROP COLUMN settles_at;

-- +goose Down
ALTER TABLE openings ADD COLUMN max_dissent integer NOT NULL DEFAULT 0 CHECK (max_dissent >= 0),
                     ADD COLUMN settles_at timestamptz NOT NULL DEFAULT now();
