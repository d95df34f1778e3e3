-- The dashboard's rates count the published version of each package. The table standings has the newest
-- version, which may be refused or still building, and keeps that meaning for the released JSON.

-- +goose Up

-- The signed index of each repository whose packages are in offered_versions.
CREATE TABLE offered_indexes (
    suite    text NOT NULL,
    index    text NOT NULL,
    decision sha256_digest NOT NULL,
    PRIMARY KEY (suite, index)
);
GRANT SELECT, INSERT, UPDATE, DELETE ON offered_indexes TO reprosign_coordinator;

-- The versions of sources that these indexes list. A file with a decision has the suite, source, version
-- and architecture of its release. Any other file has what its entry in the index says.
CREATE TABLE offered_versions (
    index_suite  text NOT NULL,
    index        text NOT NULL,
    suite        text NOT NULL,
    source       text NOT NULL,
    version      text NOT NULL,
    architecture text NOT NULL,
    PRIMARY KEY (source, suite, version, architecture, index_suite, index)
);
GRANT SELECT, INSERT, DELETE ON offered_versions TO reprosign_coordinator;

-- Package internal/status/standing decides which version is published.
CREATE TABLE published_versions (
    suite           text NOT NULL,
    source          text NOT NULL,
    architecture    text NOT NULL,
    version         text NOT NULL, -- empty, like result, if no version is published
    result          text NOT NULL,
    rated           text NOT NULL DEFAULT '',
    release         sha256_digest REFERENCES releases, -- that has this result; NULL if the version has no release
    opened_at       timestamptz,                       -- of that release
    releases        bytea[] NOT NULL,                  -- that count, one for each part
    insecure        boolean NOT NULL,                  -- the policy of one of them
    refused         sha256_digest REFERENCES releases, -- of a higher version, which ended unsigned
    refused_because text NOT NULL,
    PRIMARY KEY (source, suite, architecture)
);
CREATE INDEX published_versions_rated ON published_versions (rated, opened_at DESC, release DESC, suite, architecture);
CREATE INDEX published_versions_refused ON published_versions (suite) WHERE refused IS NOT NULL;
CREATE INDEX published_versions_of_suite ON published_versions (suite, source, architecture);
GRANT SELECT, INSERT, UPDATE, DELETE ON published_versions TO reprosign_coordinator;
CREATE TRIGGER rate BEFORE INSERT OR UPDATE ON published_versions FOR EACH ROW EXECUTE FUNCTION standing_is_rated();

CREATE TABLE published_counts (
    suite    text NOT NULL,
    day      date NOT NULL, -- -infinity for packages without a published release
    rated    text NOT NULL,
    refused  boolean NOT NULL,
    insecure boolean NOT NULL,
    n        bigint NOT NULL,
    PRIMARY KEY (suite, day, rated, refused, insecure)
) WITH (fillfactor = 70);
GRANT SELECT, INSERT, UPDATE ON published_counts TO reprosign_coordinator;

-- +goose StatementBegin
CREATE FUNCTION published_counts_follow() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    IF TG_OP <> 'INSERT' THEN
        UPDATE published_counts SET n = n - 1
         WHERE (suite, day, rated, refused, insecure)
             = (OLD.suite, COALESCE((OLD.opened_at AT TIME ZONE 'UTC')::date, '-infinity'), OLD.rated, OLD.refused IS NOT NULL, OLD.insecure);
    END IF;
    IF TG_OP <> 'DELETE' THEN
        INSERT INTO published_counts AS c
        VALUES (NEW.suite, COALESCE((NEW.opened_at AT TIME ZONE 'UTC')::date, '-infinity'), NEW.rated, NEW.refused IS NOT NULL, NEW.insecure, 1)
        ON CONFLICT (suite, day, rated, refused, insecure) DO UPDATE SET n = c.n + 1;
    END IF;
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER count_published AFTER INSERT OR UPDATE OR DELETE ON published_versions FOR EACH ROW EXECUTE FUNCTION published_counts_follow();

-- The rate of the published versions after each change. The rows of rate_history cannot be carried
-- over, because they count releases that were building or refused.
CREATE TABLE published_history (
    at         timestamptz PRIMARY KEY,
    reproduced bigint NOT NULL,
    packages   bigint NOT NULL
);
GRANT SELECT, INSERT, UPDATE, DELETE ON published_history TO reprosign_coordinator;

-- Releases whose package may have another published version now. A trigger passes on each row that leaves
-- the table unranked, so that no change is missed while an older coordinator takes these rows.
CREATE TABLE unrated (
    release sha256_digest NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
GRANT SELECT, INSERT, DELETE ON unrated TO reprosign_coordinator;
INSERT INTO unrated SELECT release FROM standings ORDER BY opened_at DESC;

-- +goose StatementBegin
CREATE FUNCTION published_versions_are_due() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    INSERT INTO unrated SELECT DISTINCT release FROM ranked;
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER tell_published_versions AFTER DELETE ON unranked REFERENCING OLD TABLE AS ranked
    FOR EACH STATEMENT EXECUTE FUNCTION published_versions_are_due();

-- Nothing here is under embargo: a result is stored only after the embargo of its release has ended.
CREATE VIEW public_face.published_versions AS
SELECT suite, source, architecture, version, rated, release, releases, insecure, refused, refused_because FROM published_versions;
CREATE VIEW public_face.published_releases AS
SELECT p.release AS id, p.suite, p.source, p.version, p.architecture, p.opened_at, l.deadline, l.state, p.rated AS result
  FROM published_versions p JOIN listing l ON l.id = p.release;
CREATE VIEW public_face.refused_releases AS
SELECT l.id, p.suite, p.source, l.version, p.architecture, l.opened_at, l.deadline, l.state, 'refused'::text AS result
  FROM published_versions p JOIN listing l ON l.id = p.refused WHERE p.refused IS NOT NULL;
CREATE VIEW public_face.published_counts AS
SELECT suite, day, rated, refused, insecure, n FROM published_counts WHERE n <> 0;
CREATE VIEW public_face.published_history AS
SELECT at, reproduced, packages FROM published_history;
GRANT SELECT ON public_face.published_versions, public_face.published_releases, public_face.refused_releases,
    public_face.published_counts, public_face.published_history TO reprosign_dashboard;

-- A later try with a secret claim no longer contradicts a reproduced release if the rebuilders built the
-- decided files again. Only the publisher's machine differs then, and its files were never published.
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
          AND (lq.claimed AND NOT lr.views && '{agrees}'
                   AND (lq.claim_public OR EXISTS (SELECT FROM statements s WHERE s.release = l.id AND s.set_digest <> r.agreed_set))
               OR NOT own.by_operators AND NOT q.claimed)
          AND (SELECT e.over FROM embargoes e WHERE e.release = l.id)
          AND EXISTS (SELECT FROM statements s
                        JOIN artifact_sets built ON built.digest = s.set_digest
                       CROSS JOIN jsonb_array_elements(convert_from(built.list, 'UTF8')::jsonb) f
                        JOIN artifacts a ON a.release = r.id AND a.name = f ->> 'name'
                       WHERE s.release = l.id OFFSET 0)) AS contradicts) later
 WHERE r.logged_at IS NOT NULL;
INSERT INTO unranked SELECT release FROM standings WHERE result = 'equal' AND rated = 'not-reproduced';

-- +goose Down
-- The view reproductions stays as it is, because its columns have not changed.
DROP VIEW public_face.published_versions, public_face.published_releases, public_face.refused_releases,
    public_face.published_counts, public_face.published_history;
DROP FUNCTION published_versions_are_due, published_counts_follow CASCADE;
DROP TABLE unrated, published_history, published_counts, published_versions, offered_versions, offered_indexes;
