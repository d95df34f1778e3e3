-- Debian builds the packages for one architecture ("any") apart from those for all ("all").
-- Both releases have the same suite, source, version and architecture. Only the recipe's
-- parameter "build" tells them apart, and to read it from the envelopes is too slow for a page.
-- Requests are never updated, so earlier ones count as builds of the whole source.

-- +goose Up
ALTER TABLE requests ADD COLUMN build text NOT NULL DEFAULT '';
CREATE VIEW public_face.parts AS
SELECT o.id AS release, CASE WHEN q.build IN ('any', 'all') THEN q.build ELSE '' END AS part
  FROM openings o JOIN requests q ON q.digest = o.request;
GRANT SELECT ON public_face.parts TO reprosign_dashboard;

-- +goose Down
DROP VIEW public_face.parts;
ALTER TABLE requests DROP COLUMN build;
