-- Agents say their version, slots and free disk space, and that they stop. Those of earlier
-- versions leave the first three null.
--
-- The cause of a fault is public under the embargo, as it is in the release's reason. Pages tell a
-- failed download from other faults by it. Only a short word is shown, which cannot hold a digest.

-- +goose Up
ALTER TABLE agents
    ADD COLUMN version    text,
    ADD COLUMN slots      integer,
    ADD COLUMN free_bytes bigint,
    ADD COLUMN stopped    boolean NOT NULL DEFAULT false;
CREATE OR REPLACE VIEW public_face.agents AS
SELECT rebuilder, releases, seen_at, next_at, agent, version, slots, free_bytes, stopped FROM agents;

CREATE OR REPLACE VIEW public_face.votes WITH (security_barrier) AS
SELECT o.id AS release, i.rebuilder, i.operator,
       CASE
           WHEN s.digest IS NULL THEN 'pending'
           WHEN e.over AND r.views[i.position::integer] <> 'pending' THEN r.views[i.position::integer]
           WHEN s.outcome = 'built' THEN 'reported'
           WHEN s.outcome IN ('build-failed', 'timed-out') THEN 'build-failed'
           ELSE 'infra-error'
       END AS class,
       CASE WHEN e.over THEN s.digest END AS statement,
       CASE WHEN e.over THEN s.set_digest END AS set_digest,
       s.received_at AS at,
       CASE s.outcome
           WHEN 'fetch-failed' THEN 'download'
           WHEN 'infra-error' THEN COALESCE(substring(encode(s.payload, 'escape') FROM '"cause":"([a-z-]{1,24})"'), '')
           ELSE ''
       END AS cause
  FROM openings o
  JOIN releases r ON r.id = o.id
  JOIN embargoes e ON e.release = o.id
  CROSS JOIN LATERAL unnest(o.rebuilders, o.operators) WITH ORDINALITY AS i (rebuilder, operator, position)
  LEFT JOIN LATERAL (
       SELECT v.digest, v.outcome, v.set_digest, v.received_at, v.payload FROM statements v
        WHERE v.release = o.id AND v.rebuilder = i.rebuilder
        ORDER BY v.vote DESC, v.outcome = 'built' DESC, v.received_at DESC, v.digest LIMIT 1) s ON true;

-- +goose Down
DROP VIEW public_face.votes;
CREATE VIEW public_face.votes WITH (security_barrier) AS
SELECT o.id AS release, i.rebuilder, i.operator,
       CASE
           WHEN s.digest IS NULL THEN 'pending'
           WHEN e.over AND r.views[i.position::integer] <> 'pending' THEN r.views[i.position::integer]
           WHEN s.outcome = 'built' THEN 'reported'
           WHEN s.outcome IN ('build-failed', 'timed-out') THEN 'build-failed'
           ELSE 'infra-error'
       END AS class,
       CASE WHEN e.over THEN s.digest END AS statement,
       CASE WHEN e.over THEN s.set_digest END AS set_digest,
       s.received_at AS at
  FROM openings o
  JOIN releases r ON r.id = o.id
  JOIN embargoes e ON e.release = o.id
  CROSS JOIN LATERAL unnest(o.rebuilders, o.operators) WITH ORDINALITY AS i (rebuilder, operator, position)
  LEFT JOIN LATERAL (
       SELECT v.digest, v.outcome, v.set_digest, v.received_at FROM statements v
        WHERE v.release = o.id AND v.rebuilder = i.rebuilder
        ORDER BY v.vote DESC, v.outcome = 'built' DESC, v.received_at DESC, v.digest LIMIT 1) s ON true;
GRANT SELECT ON public_face.votes TO reprosign_dashboard;

DROP VIEW public_face.agents;
ALTER TABLE agents DROP COLUMN version, DROP COLUMN slots, DROP COLUMN free_bytes, DROP COLUMN stopped;
CREATE VIEW public_face.agents AS
SELECT rebuilder, releases, seen_at, next_at FROM agents;
GRANT SELECT ON public_face.agents TO reprosign_dashboard;
