-- The dashboard proves that a decision was logged before the next policy, and serves the
-- evidence of indexes.

-- +goose Up
-- The entry of a policy has two bodies: the policy and the coordinator's record of it.
CREATE VIEW public_face.policy_entries WITH (security_barrier) AS
SELECT p.envelope, b.envelope AS record, i.index AS log_index
  FROM policies p
  JOIN log_entries i ON i.leaf = p.leaf
  JOIN log_bodies b ON b.leaf = p.leaf AND b.digest <> p.digest
 WHERE i.index < (SELECT max(size) FROM log_checkpoints);
GRANT SELECT ON public_face.policy_entries TO reprosign_dashboard;

-- An index is signed only after a published checkpoint covers its decision.
CREATE VIEW public_face.index_evidence WITH (security_barrier) AS
SELECT p.request, s.evidence
  FROM index_progress p
  JOIN index_signed s ON s.decision = p.decision;
GRANT SELECT ON public_face.index_evidence TO reprosign_dashboard;

-- +goose Down
DROP VIEW public_face.index_evidence;
DROP VIEW public_face.policy_entries;
