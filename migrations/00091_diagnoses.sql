-- Who differs from whom among the builds of a release. A coordinator computes the diagnosis from all
-- votes and the claim. It is stored because the dashboard may not read a secret claim.

-- +goose Up
CREATE TABLE diagnoses (
    release   sha256_digest PRIMARY KEY REFERENCES releases,
    diagnosis jsonb NOT NULL,
    at        timestamptz NOT NULL DEFAULT now() -- when the diagnosis last changed
);
CREATE INDEX diagnoses_newest ON diagnoses (at);
GRANT SELECT, INSERT, UPDATE (diagnosis, at) ON diagnoses TO reprosign_coordinator;

CREATE VIEW public_face.diagnoses WITH (security_barrier) AS
SELECT d.release, d.diagnosis ->> 'kind' AS kind, d.diagnosis
  FROM diagnoses d
 WHERE (SELECT e.over FROM embargoes e WHERE e.release = d.release);
GRANT SELECT ON public_face.diagnoses TO reprosign_dashboard;

-- A conflict can begin with the first vote, and only a late vote shows who differs. Receivers of
-- webhooks then hear of the conflict again.
-- +goose StatementBegin
CREATE FUNCTION webhooks_hear_of_diagnosis() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    INSERT INTO webhook_notices (webhook, release, state, at)
    SELECT w.id, r.id, r.state, NEW.at
      FROM releases r
      JOIN openings o ON o.id = r.id
      JOIN webhooks w ON w.suites = '{}' OR o.suite = ANY (w.suites)
     WHERE r.id = NEW.release AND r.state = 'conflict' AND w.wanted_at > now() - interval '3 days';
    IF FOUND THEN
        PERFORM pg_notify('reprosign', 'events');
    END IF;
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER tell_first AFTER INSERT ON diagnoses FOR EACH ROW EXECUTE FUNCTION webhooks_hear_of_diagnosis();
CREATE TRIGGER tell_changed AFTER UPDATE ON diagnoses FOR EACH ROW
    WHEN (OLD.diagnosis ->> 'kind' <> NEW.diagnosis ->> 'kind') EXECUTE FUNCTION webhooks_hear_of_diagnosis();

-- +goose Down
DROP VIEW public_face.diagnoses;
DROP TABLE diagnoses;
DROP FUNCTION webhooks_hear_of_diagnosis;
