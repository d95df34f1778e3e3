-- The queue of release requests.
--
-- A request that has a row in queue is wanted, but no coordinator opens it until one has taken the
-- row out. Until then its next_at is in the year 9999, so older coordinators leave it alone too.

-- +goose Up
-- A lane has the requests of one publisher for one suite and architecture, in their order.
CREATE TABLE queue_lanes (
    suite        text NOT NULL,
    architecture text NOT NULL,
    publisher    text NOT NULL,
    served_at    timestamptz NOT NULL DEFAULT 'epoch', -- when a request last left the lane
    PRIMARY KEY (suite, architecture, publisher)
);
GRANT SELECT, INSERT, UPDATE ON queue_lanes TO reprosign_coordinator;

CREATE TABLE queue (
    request      sha256_digest PRIMARY KEY REFERENCES requests,
    number       bigint GENERATED ALWAYS AS IDENTITY,
    suite        text NOT NULL,
    architecture text NOT NULL,
    publisher    text NOT NULL,
    FOREIGN KEY (suite, architecture, publisher) REFERENCES queue_lanes
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 500);
CREATE INDEX queue_in_order ON queue (publisher, suite, architecture, number);
GRANT SELECT, INSERT, DELETE ON queue TO reprosign_coordinator;
-- A backup reads the sequence with this role.
GRANT SELECT ON SEQUENCE queue_number_seq TO reprosign_coordinator;

-- +goose StatementBegin
CREATE FUNCTION request_leaves_queue() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    DELETE FROM queue WHERE request = NEW.request;
    NEW.next_at := NULL;
    RETURN NEW;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER leave_queue BEFORE UPDATE OF wanted ON request_progress
    FOR EACH ROW WHEN (OLD.wanted AND NOT NEW.wanted AND OLD.attempts = 0) EXECUTE FUNCTION request_leaves_queue();

ALTER TABLE request_progress ADD COLUMN urgent_at timestamptz;
CREATE INDEX request_progress_urgent ON request_progress (publisher, urgent_at) WHERE urgent_at IS NOT NULL;
CREATE INDEX request_progress_unqueued ON request_progress (request) WHERE wanted AND (next_at IS NULL OR next_at < '9999-01-01 00:00Z');
CREATE INDEX request_progress_unopened ON request_progress (request) WHERE attempts = 0;

-- An attempt that the end of its policy has ended does not count against the retries.
-- counted is the attempt that the signed opening states. Older coordinators leave it null.
ALTER TABLE openings ADD COLUMN counted integer;
ALTER TABLE request_progress ADD COLUMN excused integer NOT NULL DEFAULT 0; -- the last attempt that has ended so

-- An agent that has had a free slot for a minute has taken all earlier tasks that it will take.
ALTER TABLE agents ADD COLUMN idle_since timestamptz, ADD COLUMN caught_up_at timestamptz;

-- The open releases of each invited rebuilder whose operator has said nothing about them.
CREATE VIEW unanswered AS
SELECT o.id AS release, o.request, o.opened_at, i.rebuilder
  FROM releases r
  JOIN openings o ON o.id = r.id
 CROSS JOIN LATERAL unnest(o.rebuilders, o.operators) AS i (rebuilder, operator)
 WHERE r.due_at IS NOT NULL AND NOT EXISTS (SELECT FROM statements s WHERE s.release = o.id AND s.operator = i.operator);
GRANT SELECT ON unanswered TO reprosign_coordinator;

-- The places in the queue of each architecture. Suites take turns, and so do the publishers of a suite.
CREATE VIEW public_face.queue WITH (security_barrier) AS
WITH lanes AS (
     SELECT *, max(served_at) OVER (PARTITION BY suite, architecture) AS suite_served_at FROM queue_lanes),
     in_lane AS (
     SELECT *, row_number() OVER (PARTITION BY publisher, suite, architecture ORDER BY number) AS round
       FROM queue JOIN lanes USING (suite, architecture, publisher)),
     in_suite AS (
     SELECT *, row_number() OVER (PARTITION BY suite, architecture ORDER BY round, served_at, number) AS turn FROM in_lane)
SELECT request, architecture,
       row_number() OVER (PARTITION BY architecture ORDER BY turn, suite_served_at, number) AS position,
       count(*) OVER (PARTITION BY architecture) AS length
  FROM in_suite;
GRANT SELECT ON public_face.queue TO reprosign_dashboard;

-- The requests that have no release: they wait, or they have ended without one.
CREATE VIEW public_face.unopened WITH (security_barrier) AS
SELECT q.digest AS request, q.suite, q.source, q.version, q.architecture, q.build, q.publisher, q.stored_at,
       p.wanted, p.withdrawn, p.paused, p.reason
  FROM request_progress p JOIN requests q ON q.digest = p.request
 WHERE p.attempts = 0;
GRANT SELECT ON public_face.unopened TO reprosign_dashboard;

-- +goose Down
DROP VIEW public_face.unopened, public_face.queue, unanswered;
ALTER TABLE agents DROP COLUMN idle_since, DROP COLUMN caught_up_at;
DROP INDEX request_progress_unopened, request_progress_unqueued;
UPDATE request_progress SET next_at = NULL WHERE request IN (SELECT request FROM queue);
ALTER TABLE request_progress DROP COLUMN urgent_at, DROP COLUMN excused;
ALTER TABLE openings DROP COLUMN counted;
DROP TRIGGER leave_queue ON request_progress;
DROP FUNCTION request_leaves_queue;
DROP TABLE queue, queue_lanes;
