-- Suite, architecture and state have few values, and each may be common while no release has
-- them together. With all three in each of their indexes, such a search reads no rows in vain.

-- +goose Up
DROP INDEX listing_of_suite, listing_in_state, listing_of_architecture;
CREATE INDEX listing_of_suite ON listing (suite, opened_at DESC, id DESC, architecture, state);
CREATE INDEX listing_in_state ON listing (state, opened_at DESC, id DESC, suite, architecture);
CREATE INDEX listing_of_architecture ON listing (architecture, opened_at DESC, id DESC, suite, state);

-- +goose Down
DROP INDEX listing_of_suite, listing_in_state, listing_of_architecture;
CREATE INDEX listing_of_suite ON listing (suite, opened_at DESC, id DESC);
CREATE INDEX listing_in_state ON listing (state, opened_at DESC, id DESC);
CREATE INDEX listing_of_architecture ON listing (architecture, opened_at DESC, id DESC);
