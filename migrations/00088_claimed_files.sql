-- A claim names files, and no values that rebuilders derive from them. Such a value must not make a
-- release count as partly compared.

-- +goose Up
CREATE OR REPLACE VIEW reproductions AS
SELECT r.id AS release,
       CASE WHEN later.contradicts THEN 'not-reproduced'
            WHEN own.by_operators OR q.claimed AND own.unclaimed = '{}' THEN 'reproduced'
            WHEN r.views && '{differs}' THEN 'not-reproduced'
            WHEN q.claimed THEN 'partly-compared'
            ELSE 'built-once'
       END AS comparison,
       own.unclaimed
  FROM releases r
  JOIN openings o ON o.id = r.id
  JOIN requests q ON q.digest = o.request
 CROSS JOIN LATERAL (
       SELECT o.threshold > 1 OR (SELECT count(DISTINCT v.operator) > 1 FROM unnest(o.operators, r.views) AS v (operator, class)
                                   WHERE v.class = 'agrees') AS by_operators,
              -- These are the files that a claim about some files leaves out.
              CASE WHEN o.threshold > 1 THEN '{}' ELSE ARRAY(
                   SELECT a.name FROM claims c JOIN artifacts a ON a.release = r.id WHERE c.request = o.request AND c.files IS NOT NULL
                      AND a.name NOT LIKE '%/%' -- a derived value is no file
                   EXCEPT
                   SELECT f ->> 'name' FROM claims c, jsonb_array_elements(convert_from(c.files, 'UTF8')::jsonb) f WHERE c.request = o.request)
              END AS unclaimed
       OFFSET 0) own
 -- A later try contradicts a release if it built a file of the same name, and ended because builds
 -- differ. If two builds of the release agree, only a claim that no operator confirmed does so.
 CROSS JOIN LATERAL (
       SELECT EXISTS (
       SELECT FROM listing l
         JOIN releases lr ON lr.id = l.id
         JOIN openings lo ON lo.id = l.id
         JOIN requests lq ON lq.digest = lo.request
         JOIN request_progress lp ON lp.request = lo.request
        WHERE (l.source, l.version, l.suite, l.architecture) = (q.source, q.version, q.suite, q.architecture)
          AND l.state IN ('conflict', 'expired') AND lo.leaf > o.leaf AND lo.attempt = lp.attempts AND NOT lp.withdrawn
          AND lr.views && '{differs}'
          AND (lq.claimed AND NOT lr.views && '{agrees}' OR NOT own.by_operators AND NOT q.claimed)
          AND (SELECT e.over FROM embargoes e WHERE e.release = l.id)
          AND EXISTS (SELECT FROM statements s
                        JOIN artifact_sets built ON built.digest = s.set_digest
                       CROSS JOIN jsonb_array_elements(convert_from(built.list, 'UTF8')::jsonb) f
                        JOIN artifacts a ON a.release = r.id AND a.name = f ->> 'name'
                       WHERE s.release = l.id OFFSET 0)) AS contradicts) later
 WHERE r.logged_at IS NOT NULL;

-- The trigger rates these packages again.
UPDATE standings SET rated = '' WHERE rated = 'built-once';

-- +goose Down
CREATE OR REPLACE VIEW reproductions AS
SELECT r.id AS release,
       CASE WHEN later.contradicts THEN 'not-reproduced'
            WHEN own.by_operators OR q.claimed AND own.unclaimed = '{}' THEN 'reproduced'
            WHEN r.views && '{differs}' THEN 'not-reproduced'
            WHEN q.claimed THEN 'partly-compared'
            ELSE 'built-once'
       END AS comparison,
       own.unclaimed
  FROM releases r
  JOIN openings o ON o.id = r.id
  JOIN requests q ON q.digest = o.request
 CROSS JOIN LATERAL (
       SELECT o.threshold > 1 OR (SELECT count(DISTINCT v.operator) > 1 FROM unnest(o.operators, r.views) AS v (operator, class)
                                   WHERE v.class = 'agrees') AS by_operators,
              -- These are the files that a claim about some files leaves out.
              CASE WHEN o.threshold > 1 THEN '{}' ELSE ARRAY(
                   SELECT a.name FROM claims c JOIN artifacts a ON a.release = r.id WHERE c.request = o.request AND c.files IS NOT NULL
                   EXCEPT
                   SELECT f ->> 'name' FROM claims c, jsonb_array_elements(convert_from(c.files, 'UTF8')::jsonb) f WHERE c.request = o.request)
              END AS unclaimed
       OFFSET 0) own
 -- A later try contradicts a release if it built a file of the same name, and ended because builds
 -- differ. If two builds of the release agree, only a claim that no operator confirmed does so.
 CROSS JOIN LATERAL (
       SELECT EXISTS (
       SELECT FROM listing l
         JOIN releases lr ON lr.id = l.id
         JOIN openings lo ON lo.id = l.id
         JOIN requests lq ON lq.digest = lo.request
         JOIN request_progress lp ON lp.request = lo.request
        WHERE (l.source, l.version, l.suite, l.architecture) = (q.source, q.version, q.suite, q.architecture)
          AND l.state IN ('conflict', 'expired') AND lo.leaf > o.leaf AND lo.attempt = lp.attempts AND NOT lp.withdrawn
          AND lr.views && '{differs}'
          AND (lq.claimed AND NOT lr.views && '{agrees}' OR NOT own.by_operators AND NOT q.claimed)
          AND (SELECT e.over FROM embargoes e WHERE e.release = l.id)
          AND EXISTS (SELECT FROM statements s
                        JOIN artifact_sets built ON built.digest = s.set_digest
                       CROSS JOIN jsonb_array_elements(convert_from(built.list, 'UTF8')::jsonb) f
                        JOIN artifacts a ON a.release = r.id AND a.name = f ->> 'name'
                       WHERE s.release = l.id OFFSET 0)) AS contradicts) later
 WHERE r.logged_at IS NOT NULL;
UPDATE standings SET rated = '' WHERE rated = 'reproduced';
