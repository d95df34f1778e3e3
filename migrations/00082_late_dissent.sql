-- Late dissent: a vote for other files than the agreed ones, which came after the votes of its
-- release were closed. It cannot stop the signature, so people must hear of it. Triggers record it,
-- because a coordinator of an earlier version may be the one that stores the vote.

-- +goose Up
CREATE TABLE late_dissent (
    release   sha256_digest NOT NULL REFERENCES releases,
    rebuilder text NOT NULL,
    operator  text NOT NULL,
    at        timestamptz NOT NULL, -- when the first such vote of the rebuilder came
    PRIMARY KEY (release, rebuilder)
);
CREATE INDEX late_dissent_newest ON late_dissent (at);
CALL append_only('late_dissent');

INSERT INTO late_dissent (release, rebuilder, operator, at)
SELECT s.release, s.rebuilder, s.operator, min(s.received_at)
  FROM statements s JOIN releases r ON r.id = s.release
 WHERE s.disposition = 'late' AND s.set_digest <> r.agreed_set
 GROUP BY s.release, s.rebuilder, s.operator;

-- Before a decision is logged, the embargo hides who built what. After a withdrawal, nobody
-- needs to act any more.
CREATE VIEW public_face.late_dissent WITH (security_barrier) AS
SELECT d.release, o.suite, q.source, q.version, q.architecture, d.rebuilder, d.operator, d.at
  FROM late_dissent d
  JOIN releases r ON r.id = d.release
  JOIN openings o ON o.id = d.release
  JOIN requests q ON q.digest = o.request
 WHERE r.state IN ('logged', 'signed');
GRANT SELECT ON public_face.late_dissent TO reprosign_dashboard;

-- A notice with a dissenter is about the late dissent of that rebuilder, and not about a state.
ALTER TABLE webhook_notices ADD COLUMN dissenter text;

-- Such a notice waits for the notices of earlier states, and no notice waits for it.
CREATE VIEW ready_notices AS
SELECT n.webhook, n.release, n.sequence, n.state, n.at, n.attempts, n.due_at, n.approval, n.dissenter
  FROM webhook_notices n
 WHERE NOT EXISTS (SELECT FROM webhook_notices before
                    WHERE before.webhook = n.webhook AND before.release = n.release AND before.sequence < n.sequence
                      AND before.dissenter IS NULL OFFSET 0)
   AND (n.approval IS NULL
        OR NOT EXISTS (SELECT FROM webhook_notices before
                        WHERE before.webhook = n.webhook AND before.approval = n.approval AND before.sequence < n.sequence OFFSET 0));
GRANT SELECT ON ready_notices TO reprosign_coordinator;

-- Coordinators of earlier versions read this view. They would send late dissent as a state.
CREATE OR REPLACE VIEW next_notices AS
SELECT webhook, release, sequence, state, at, attempts, due_at, approval FROM ready_notices WHERE dissenter IS NULL;

-- +goose StatementBegin
CREATE FUNCTION webhooks_hear_of_dissent(about bytea, dissenting text, came timestamptz) RETURNS void LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    INSERT INTO webhook_notices (webhook, release, state, at, dissenter)
    SELECT w.id, r.id, r.state, came, dissenting
      FROM releases r
      JOIN openings o ON o.id = r.id
      JOIN webhooks w ON w.suites = '{}' OR o.suite = ANY (w.suites)
     WHERE r.id = about AND r.state IN ('logged', 'signed') AND w.wanted_at > now() - interval '3 days';
    IF FOUND THEN
        PERFORM pg_notify('reprosign', 'events');
    END IF;
END
$$;
-- +goose StatementEnd

-- Whoever stores a statement holds the lock of its release. So either this trigger sees that the
-- release is logged, or the next trigger sees the dissent, and never both.
-- +goose StatementBegin
CREATE FUNCTION late_dissent_is_recorded() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    INSERT INTO late_dissent (release, rebuilder, operator, at)
    SELECT NEW.release, NEW.rebuilder, NEW.operator, NEW.received_at
      FROM releases WHERE id = NEW.release AND agreed_set <> NEW.set_digest
        ON CONFLICT DO NOTHING;
    IF FOUND THEN
        PERFORM webhooks_hear_of_dissent(NEW.release, NEW.rebuilder, NEW.received_at);
    END IF;
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER record_dissent AFTER INSERT ON statements FOR EACH ROW
    WHEN (NEW.disposition = 'late' AND NEW.outcome = 'built') EXECUTE FUNCTION late_dissent_is_recorded();

-- +goose StatementBegin
CREATE FUNCTION late_dissent_becomes_public() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    PERFORM webhooks_hear_of_dissent(release, rebuilder, at) FROM late_dissent WHERE release = NEW.id;
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER tell_dissent AFTER UPDATE OF state ON releases FOR EACH ROW
    WHEN (OLD.state = 'agreed' AND NEW.state = 'logged') EXECUTE FUNCTION late_dissent_becomes_public();

-- +goose Down
DROP TRIGGER tell_dissent ON releases;
DROP TRIGGER record_dissent ON statements;
DROP FUNCTION late_dissent_becomes_public, late_dissent_is_recorded, webhooks_hear_of_dissent;
CREATE OR REPLACE VIEW next_notices AS
SELECT n.webhook, n.release, n.sequence, n.state, n.at, n.attempts, n.due_at, n.approval
  FROM webhook_notices n
 WHERE NOT EXISTS (SELECT FROM webhook_notices before
                    WHERE before.webhook = n.webhook AND before.release = n.release AND before.sequence < n.sequence OFFSET 0)
   AND (n.approval IS NULL
        OR NOT EXISTS (SELECT FROM webhook_notices before
                        WHERE before.webhook = n.webhook AND before.approval = n.approval AND before.sequence < n.sequence OFFSET 0));
DROP VIEW ready_notices;
DELETE FROM webhook_notices WHERE dissenter IS NOT NULL;
ALTER TABLE webhook_notices DROP COLUMN dissenter;
DROP VIEW public_face.late_dissent;
DROP TABLE late_dissent;
