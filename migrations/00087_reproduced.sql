-- One build is not a reproduction. This migration tells decided releases apart by what their files
-- were compared with, and keeps the history of the reproducibility rate.

-- +goose Up
-- The comparison of each release whose decision is public.
CREATE VIEW reproductions AS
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
GRANT SELECT ON reproductions TO reprosign_coordinator;

CREATE VIEW public_face.reproductions WITH (security_barrier) AS
SELECT release, comparison, unclaimed FROM reproductions;
GRANT SELECT ON public_face.reproductions TO reprosign_dashboard;

-- The column result keeps its meaning. The column rated says how the rate counts the package.
ALTER TABLE standings ADD COLUMN rated text NOT NULL DEFAULT '';
ALTER TABLE standing_counts ADD COLUMN rated text NOT NULL DEFAULT '',
    DROP CONSTRAINT standing_counts_pkey, ADD PRIMARY KEY (suite, day, result, signed, insecure, rated);

-- A trigger fills the column, so that it is also right in the rows that an older coordinator writes.
-- +goose StatementBegin
CREATE FUNCTION standing_is_rated() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
DECLARE
    compared text[];
BEGIN
    IF NEW.result = 'equal' THEN
        compared := ARRAY(SELECT (SELECT c.comparison FROM reproductions c WHERE c.release = id) FROM unnest(NEW.releases) id);
    END IF;
    NEW.rated := CASE WHEN NEW.result = 'differs' OR 'not-reproduced' = ANY (compared) THEN 'not-reproduced'
                      WHEN NEW.result <> 'equal' THEN NEW.result
                      WHEN 'reproduced' = ALL (compared) THEN 'reproduced'
                      ELSE 'built-once'
                 END;
    RETURN NEW;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER rate BEFORE INSERT OR UPDATE ON standings FOR EACH ROW EXECUTE FUNCTION standing_is_rated();

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION standing_counts_follow() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    IF TG_OP <> 'INSERT' THEN
        UPDATE standing_counts SET n = n - 1
         WHERE (suite, day, result, signed, insecure, rated) = (OLD.suite, (OLD.opened_at AT TIME ZONE 'UTC')::date, OLD.result, OLD.signed, OLD.insecure, OLD.rated);
    END IF;
    IF TG_OP <> 'DELETE' THEN
        INSERT INTO standing_counts AS c VALUES (NEW.suite, (NEW.opened_at AT TIME ZONE 'UTC')::date, NEW.result, NEW.signed, NEW.insecure, 1, NEW.rated)
        ON CONFLICT (suite, day, result, signed, insecure, rated) DO UPDATE SET n = c.n + 1;
    END IF;
    RETURN NULL;
END
$$;
-- +goose StatementEnd

-- The trigger rates the stored packages. They are counted again in one step, which is much faster.
ALTER TABLE standings DISABLE TRIGGER count_standings;
UPDATE standings SET rated = '';
ALTER TABLE standings ENABLE TRIGGER count_standings;
DELETE FROM standing_counts WHERE n <> 0;
INSERT INTO standing_counts (suite, day, result, signed, insecure, rated, n)
SELECT suite, (opened_at AT TIME ZONE 'UTC')::date, result, signed, insecure, rated, count(*) FROM standings GROUP BY 1, 2, 3, 4, 5, 6;
CREATE INDEX standings_rated ON standings (rated, opened_at DESC, release DESC, suite, architecture);

CREATE VIEW public_face.rated_standings AS
SELECT s.release AS id, s.suite, s.source, s.version, s.architecture, s.opened_at, l.deadline, l.state, s.rated AS result
  FROM standings s JOIN listing l ON l.id = s.release;
CREATE VIEW public_face.rated_counts AS
SELECT suite, day, result, signed, insecure, rated, n FROM standing_counts WHERE n <> 0;
GRANT SELECT ON public_face.rated_standings, public_face.rated_counts TO reprosign_dashboard;

-- A late vote can confirm or contradict the only build of a release.
-- +goose StatementBegin
CREATE FUNCTION late_vote_is_rated() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    INSERT INTO unranked SELECT id FROM openings WHERE id = NEW.id AND threshold = 1;
    IF FOUND THEN
        PERFORM pg_notify('reprosign', 'events');
    END IF;
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER rate_late_vote AFTER UPDATE OF views ON releases FOR EACH ROW
    WHEN (OLD.state IN ('logged', 'signed') AND OLD.views IS DISTINCT FROM NEW.views) EXECUTE FUNCTION late_vote_is_rated();

-- The rate of all suites after each change. Packages that were built once are in neither number.
CREATE TABLE rate_history (
    at         timestamptz PRIMARY KEY,
    reproduced bigint NOT NULL,
    packages   bigint NOT NULL
);
GRANT SELECT, INSERT, UPDATE, DELETE ON rate_history TO reprosign_coordinator;
INSERT INTO rate_history
SELECT date_trunc('second', now()), count(*) FILTER (WHERE rated = 'reproduced'), count(*) FROM standings WHERE rated <> 'built-once' HAVING count(*) > 0;
CREATE VIEW public_face.rate_history AS SELECT at, reproduced, packages FROM rate_history;
GRANT SELECT ON public_face.rate_history TO reprosign_dashboard;

-- +goose Down
DROP VIEW public_face.rate_history, public_face.rated_counts, public_face.rated_standings, public_face.reproductions, reproductions;
DROP TABLE rate_history;
DROP TRIGGER rate_late_vote ON releases;
DROP TRIGGER rate ON standings;
DROP FUNCTION late_vote_is_rated, standing_is_rated;
ALTER TABLE standings DROP COLUMN rated;
DELETE FROM standing_counts;
ALTER TABLE standing_counts DROP COLUMN rated, ADD PRIMARY KEY (suite, day, result, signed, insecure);
INSERT INTO standing_counts
SELECT suite, (opened_at AT TIME ZONE 'UTC')::date, result, signed, insecure, count(*) FROM standings GROUP BY 1, 2, 3, 4, 5;
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION standing_counts_follow() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    IF TG_OP <> 'INSERT' THEN
        UPDATE standing_counts SET n = n - 1
         WHERE (suite, day, result, signed, insecure) = (OLD.suite, (OLD.opened_at AT TIME ZONE 'UTC')::date, OLD.result, OLD.signed, OLD.insecure);
    END IF;
    IF TG_OP <> 'DELETE' THEN
        INSERT INTO standing_counts AS c VALUES (NEW.suite, (NEW.opened_at AT TIME ZONE 'UTC')::date, NEW.result, NEW.signed, NEW.insecure, 1)
        ON CONFLICT (suite, day, result, signed, insecure) DO UPDATE SET n = c.n + 1;
    END IF;
    RETURN NULL;
END
$$;
-- +goose StatementEnd
