-- Lists show one row for all tries of a package, and the share of a suite counts each package
-- once. Neither can be worked out for a page from a million releases, so both are stored.

-- +goose Up

-- Tries are releases of the same suite, source, version, architecture and part: attempts, and
-- further requests. A try is replaced if another followed it, unless it was decided.
ALTER TABLE listing ADD COLUMN followed boolean NOT NULL DEFAULT false;
CREATE INDEX listing_tries ON listing (source, version);

CREATE VIEW tries AS
SELECT l.id, l.suite, l.source, l.version, l.architecture, CASE WHEN q.build IN ('any', 'all') THEN q.build ELSE '' END AS part, o.leaf AS turn
  FROM listing l JOIN openings o ON o.id = l.id JOIN requests q ON q.digest = o.request;
GRANT SELECT ON tries TO reprosign_coordinator;

UPDATE listing SET followed = true
 WHERE id IN (SELECT id
                FROM (SELECT id, lead(turn) OVER (PARTITION BY suite, source, version, architecture, part ORDER BY turn) AS next FROM tries) t
               WHERE next IS NOT NULL);

-- Nearly all releases in these states may be replaced, and a list would read them in vain.
CREATE INDEX listing_last_in_state ON listing (state, opened_at DESC, id DESC, suite, architecture)
 WHERE NOT followed AND state IN ('conflict', 'expired', 'withdrawn');

-- Replaced releases by suite and state. Transactions only add rows, as to release_count_changes.
CREATE TABLE replaced_counts (
    suite text NOT NULL,
    state text NOT NULL,
    n     bigint NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
GRANT SELECT, INSERT, DELETE ON replaced_counts TO reprosign_coordinator;
INSERT INTO replaced_counts
SELECT suite, state, count(*) FROM listing WHERE followed AND state NOT IN ('agreed', 'logged', 'signed') GROUP BY suite, state;

-- +goose StatementBegin
CREATE FUNCTION earlier_tries_are_followed() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    UPDATE listing l SET followed = true
     WHERE l.source = NEW.source AND l.version = NEW.version AND l.suite = NEW.suite AND l.architecture = NEW.architecture
       AND l.id <> NEW.id AND NOT l.followed
       AND (SELECT part FROM tries WHERE id = l.id) = (SELECT part FROM tries WHERE id = NEW.id);
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER follows_earlier_tries AFTER INSERT ON listing FOR EACH ROW EXECUTE FUNCTION earlier_tries_are_followed();

-- +goose StatementBegin
CREATE FUNCTION replaced_counts_follow() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    INSERT INTO replaced_counts (suite, state, n)
    SELECT NEW.suite, c.state, c.n FROM (VALUES (OLD.followed, OLD.state, -1), (NEW.followed, NEW.state, 1)) AS c (followed, state, n)
     WHERE c.followed AND c.state NOT IN ('agreed', 'logged', 'signed');
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER count_replaced AFTER UPDATE ON listing FOR EACH ROW WHEN (NEW.followed) EXECUTE FUNCTION replaced_counts_follow();

-- What became of the newest version of each package. Only a program can compare versions, so
-- a coordinator writes these rows, one coordinator at a time.
CREATE TABLE standings (
    suite        text NOT NULL,
    source       text NOT NULL,
    architecture text NOT NULL,
    version      text NOT NULL,
    result       text NOT NULL CHECK (result IN ('equal', 'differs', 'failed', 'waiting')),
    release      sha256_digest NOT NULL REFERENCES releases, -- that has this result
    opened_at    timestamptz NOT NULL,                       -- of that release
    releases     bytea[] NOT NULL,                           -- that count, one for each part
    signed       boolean NOT NULL,                           -- all of them
    insecure     boolean NOT NULL,                           -- the policy of one of them
    PRIMARY KEY (source, suite, architecture)
);
CREATE INDEX standings_with_result ON standings (result, opened_at DESC, release DESC, suite, architecture);
GRANT SELECT, INSERT, UPDATE, DELETE ON standings TO reprosign_coordinator;

CREATE TABLE standing_counts (
    suite    text NOT NULL,
    day      date NOT NULL,
    result   text NOT NULL,
    signed   boolean NOT NULL,
    insecure boolean NOT NULL,
    n        bigint NOT NULL,
    PRIMARY KEY (suite, day, result, signed, insecure)
) WITH (fillfactor = 70);
GRANT SELECT, INSERT, UPDATE ON standing_counts TO reprosign_coordinator;

-- +goose StatementBegin
CREATE FUNCTION standing_counts_follow() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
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
CREATE TRIGGER count_standings AFTER INSERT OR UPDATE OR DELETE ON standings FOR EACH ROW EXECUTE FUNCTION standing_counts_follow();

-- Releases whose package may stand otherwise now. The table has no key, so that no
-- transaction waits for another; a row that is there twice does no harm.
CREATE TABLE unranked (
    release sha256_digest NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
GRANT SELECT, INSERT, DELETE ON unranked TO reprosign_coordinator;
INSERT INTO unranked
SELECT (array_agg(id))[1] FROM listing GROUP BY suite, source, architecture ORDER BY max(opened_at) DESC;

-- +goose StatementBegin
CREATE FUNCTION standings_are_due() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    CASE TG_TABLE_NAME
    WHEN 'events' THEN
        INSERT INTO unranked SELECT release FROM added WHERE state IN ('building', 'logged', 'signed', 'conflict', 'expired', 'withdrawn');
    WHEN 'releases' THEN
        INSERT INTO unranked VALUES (NEW.id);
    WHEN 'request_progress' THEN
        INSERT INTO unranked SELECT id FROM openings WHERE request = NEW.request AND attempt = NEW.attempts;
    WHEN 'withdrawn_files' THEN
        INSERT INTO unranked SELECT release FROM artifacts WHERE sha256 = NEW.sha256;
    WHEN 'lifted_withdrawals' THEN
        INSERT INTO unranked
        SELECT a.release FROM withdrawn_files f JOIN artifacts a ON a.sha256 = f.sha256 WHERE f.withdrawal = NEW.withdrawal;
    END CASE;
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER tell_standings AFTER INSERT ON events REFERENCING NEW TABLE AS added
    FOR EACH STATEMENT EXECUTE FUNCTION standings_are_due();
-- A late build may differ.
CREATE TRIGGER tell_standings AFTER UPDATE OF views ON releases
    FOR EACH ROW WHEN (OLD.state IN ('conflict', 'expired') AND OLD.views IS DISTINCT FROM NEW.views) EXECUTE FUNCTION standings_are_due();
-- The next attempt was given up.
CREATE TRIGGER tell_standings AFTER UPDATE OF wanted ON request_progress
    FOR EACH ROW WHEN (OLD.wanted AND NOT NEW.wanted AND OLD.attempts = NEW.attempts) EXECUTE FUNCTION standings_are_due();
CREATE TRIGGER tell_standings AFTER INSERT ON withdrawn_files FOR EACH ROW EXECUTE FUNCTION standings_are_due();
CREATE TRIGGER tell_standings AFTER INSERT ON lifted_withdrawals FOR EACH ROW EXECUTE FUNCTION standings_are_due();

-- Nothing here is under embargo: a package is waiting until the embargo of its last try ends.
CREATE OR REPLACE VIEW public_face.listing AS
SELECT id, suite, source, version, architecture, opened_at, deadline, state, followed FROM listing;
CREATE VIEW public_face.tries AS
SELECT id, suite, source, version, architecture, part, turn FROM tries;
CREATE VIEW public_face.replaced_counts AS
SELECT suite, state, n FROM replaced_counts;
CREATE VIEW public_face.standings AS
SELECT s.release AS id, s.suite, s.source, s.version, s.architecture, s.opened_at, l.deadline, l.state, s.result, s.releases, s.insecure
  FROM standings s JOIN listing l ON l.id = s.release;
CREATE VIEW public_face.standing_counts AS
SELECT suite, day, result, signed, insecure, n FROM standing_counts WHERE n <> 0;

-- Every verdict is shown with the mark of an insecure policy, so lists need to know the policy.
CREATE VIEW public_face.release_policies AS
SELECT id AS release, policy FROM openings;
CREATE VIEW public_face.index_policies AS
SELECT d.digest AS decision, (SELECT p.digest FROM policies p WHERE p.leaf < d.leaf ORDER BY p.leaf DESC LIMIT 1) AS policy
  FROM index_decisions d JOIN log_entries i ON i.leaf = d.leaf;
GRANT SELECT ON public_face.tries, public_face.replaced_counts, public_face.standings, public_face.standing_counts,
    public_face.release_policies, public_face.index_policies TO reprosign_dashboard;

-- +goose Down
DROP VIEW public_face.listing, public_face.tries, public_face.replaced_counts, public_face.standings, public_face.standing_counts,
    public_face.release_policies, public_face.index_policies, tries;
CREATE VIEW public_face.listing AS
SELECT id, suite, source, version, architecture, opened_at, deadline, state FROM listing;
GRANT SELECT ON public_face.listing TO reprosign_dashboard;
DROP FUNCTION standings_are_due, standing_counts_follow, replaced_counts_follow, earlier_tries_are_followed CASCADE;
DROP TABLE unranked, standing_counts, standings, replaced_counts;
DROP INDEX listing_tries;
ALTER TABLE listing DROP COLUMN followed;
