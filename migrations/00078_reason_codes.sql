-- Programs read a code instead of the words of a reason. The column codes maps a row's sentences to
-- their codes: a replica of an earlier version writes only a sentence, which then has none.

-- +goose Up
ALTER TABLE releases ADD COLUMN codes jsonb;
ALTER TABLE index_progress ADD COLUMN codes jsonb;

CREATE OR REPLACE VIEW public_face.releases WITH (security_barrier) AS
SELECT o.id, o.request, o.attempt, p.attempts, latest.id AS newest, o.suite, q.source, q.version, q.architecture, q.publisher, r.state,
       CASE r.state
           WHEN 'signed' THEN true
           WHEN 'withdrawn' THEN true
           WHEN 'logged' THEN NOT EXISTS (SELECT FROM signing_jobs j WHERE j.release = o.id)
           WHEN 'expired' THEN NOT p.wanted AND newest.state NOT IN ('building', 'held', 'agreed')
           ELSE e.over
       END AS final,
       concat_ws('; ',
           CASE
               WHEN e.over AND r.explanation <> '' AND r.state <> 'withdrawn' THEN r.explanation
               ELSE regexp_replace(r.reason, '[0-9a-fA-F]{40,}', '…', 'g') -- a sentence that quotes a digest must not leak it
           END,
           CASE
               WHEN r.state = 'logged' AND r.explanation <> '' THEN r.reason -- what the signature waits for
               WHEN r.state <> 'expired' THEN NULL
               WHEN o.attempt < p.attempts THEN format('attempt %s followed', o.attempt + 1)
               WHEN p.wanted THEN concat('attempt ', o.attempt + 1, ' follows', to_char(p.next_at AT TIME ZONE 'UTC', '" at "HH24:MI" UTC"'))
               WHEN p.reason <> '' THEN 'no further attempt: ' || p.reason
               ELSE 'no attempt is left'
           END) AS reason,
       o.policy_serial, o.policy, o.threshold, o.operator_count AS operators, NOT q.claim_public AS blind, q.claimed,
       o.opened_at, o.deadline, r.decided_at, r.logged_at, r.signed_at, r.ended_at,
       CASE WHEN r.logged_at IS NOT NULL THEN d.digest END AS decision,
       CASE WHEN r.logged_at IS NOT NULL THEN d.set_digest END AS set_digest,
       CASE WHEN r.logged_at IS NOT NULL THEN i.index END AS log_index,
       CASE WHEN r.logged_at IS NOT NULL THEN (SELECT min(c.size) FROM log_checkpoints c WHERE c.size > i.index) END AS tree_size,
       (SELECT w.reason FROM withdrawals w WHERE w.release = o.id ORDER BY w.stored_at LIMIT 1) AS withdrawn,
       EXISTS (SELECT FROM evidence_bundles b WHERE b.release = o.id) AS has_evidence,
       e.over AS embargo_over,
       COALESCE(NULLIF(CASE -- of the sentence that is shown above, under the same embargo
           WHEN e.over AND r.explanation <> '' AND r.state <> 'withdrawn' THEN r.codes -> r.explanation
           ELSE regexp_replace(r.codes ->> r.reason, '(?<!\\|\\u[0-9a-f]{0,3})[0-9a-fA-F]{40,}', '…', 'g')::jsonb -- keeps JSON's escapes whole
       END, 'null'), '{}')
       || jsonb_build_object('abandoned', r.state = 'expired' AND o.attempt = p.attempts AND NOT p.wanted AND p.reason <> '') AS code
  FROM openings o
  JOIN releases r ON r.id = o.id
  JOIN requests q ON q.digest = o.request
  JOIN request_progress p ON p.request = o.request
  JOIN openings latest ON latest.request = o.request AND latest.attempt = p.attempts
  JOIN releases newest ON newest.id = latest.id
  CROSS JOIN LATERAL (SELECT (r.logged_at IS NOT NULL OR r.state IN ('conflict', 'expired', 'withdrawn') AND NOT p.wanted AND newest.state NOT IN ('building', 'held', 'agreed')) AS over) e
  LEFT JOIN decisions d ON d.release = o.id
  LEFT JOIN log_entries i ON i.leaf = d.leaf;

-- +goose Down
DROP VIEW public_face.releases;
CREATE VIEW public_face.releases WITH (security_barrier) AS
SELECT o.id, o.request, o.attempt, p.attempts, latest.id AS newest, o.suite, q.source, q.version, q.architecture, q.publisher, r.state,
       CASE r.state
           WHEN 'signed' THEN true
           WHEN 'withdrawn' THEN true
           WHEN 'logged' THEN NOT EXISTS (SELECT FROM signing_jobs j WHERE j.release = o.id)
           WHEN 'expired' THEN NOT p.wanted AND newest.state NOT IN ('building', 'held', 'agreed')
           ELSE e.over
       END AS final,
       concat_ws('; ',
           CASE
               WHEN e.over AND r.explanation <> '' AND r.state <> 'withdrawn' THEN r.explanation
               ELSE regexp_replace(r.reason, '[0-9a-fA-F]{40,}', '…', 'g') -- a sentence that quotes a digest must not leak it
           END,
           CASE
               WHEN r.state = 'logged' AND r.explanation <> '' THEN r.reason -- what the signature waits for
               WHEN r.state <> 'expired' THEN NULL
               WHEN o.attempt < p.attempts THEN format('attempt %s followed', o.attempt + 1)
               WHEN p.wanted THEN concat('attempt ', o.attempt + 1, ' follows', to_char(p.next_at AT TIME ZONE 'UTC', '" at "HH24:MI" UTC"'))
               WHEN p.reason <> '' THEN 'no further attempt: ' || p.reason
               ELSE 'no attempt is left'
           END) AS reason,
       o.policy_serial, o.policy, o.threshold, o.operator_count AS operators, NOT q.claim_public AS blind, q.claimed,
       o.opened_at, o.deadline, r.decided_at, r.logged_at, r.signed_at, r.ended_at,
       CASE WHEN r.logged_at IS NOT NULL THEN d.digest END AS decision,
       CASE WHEN r.logged_at IS NOT NULL THEN d.set_digest END AS set_digest,
       CASE WHEN r.logged_at IS NOT NULL THEN i.index END AS log_index,
       CASE WHEN r.logged_at IS NOT NULL THEN (SELECT min(c.size) FROM log_checkpoints c WHERE c.size > i.index) END AS tree_size,
       (SELECT w.reason FROM withdrawals w WHERE w.release = o.id ORDER BY w.stored_at LIMIT 1) AS withdrawn,
       EXISTS (SELECT FROM evidence_bundles b WHERE b.release = o.id) AS has_evidence,
       e.over AS embargo_over
  FROM openings o
  JOIN releases r ON r.id = o.id
  JOIN requests q ON q.digest = o.request
  JOIN request_progress p ON p.request = o.request
  JOIN openings latest ON latest.request = o.request AND latest.attempt = p.attempts
  JOIN releases newest ON newest.id = latest.id
  CROSS JOIN LATERAL (SELECT (r.logged_at IS NOT NULL OR r.state IN ('conflict', 'expired', 'withdrawn') AND NOT p.wanted AND newest.state NOT IN ('building', 'held', 'agreed')) AS over) e
  LEFT JOIN decisions d ON d.release = o.id
  LEFT JOIN log_entries i ON i.leaf = d.leaf;
GRANT SELECT ON public_face.releases TO reprosign_dashboard;

ALTER TABLE index_progress DROP COLUMN codes;
ALTER TABLE releases DROP COLUMN codes;
