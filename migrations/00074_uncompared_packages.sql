-- The dashboard shows how many covered packages of an index have no voted relations. A verdict
-- has this number only if it is not zero.

-- +goose Up
CREATE VIEW public_face.index_relations WITH (security_barrier) AS
SELECT i.request, coalesce((p.verdict -> 'uncompared')::integer, 0) AS uncompared
  FROM public_face.indexes i JOIN index_progress p ON p.request = i.request;
GRANT SELECT ON public_face.index_relations TO reprosign_dashboard;

-- +goose Down
DROP VIEW public_face.index_relations;
