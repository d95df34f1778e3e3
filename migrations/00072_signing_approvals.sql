-- Files and Git tags that are signed because people approved them, not because they were
-- rebuilt. They have tables of their own, so that no query about releases, artifacts or
-- names finds one.

-- +goose Up
-- What the approvers signed. Their signatures are in approval_progress, since they can be replaced.
CREATE TABLE signing_approvals (
    digest      sha256_digest PRIMARY KEY, -- of the payload
    kind        text NOT NULL CHECK (kind IN ('file', 'tag')),
    suite       text NOT NULL,
    name        text NOT NULL,
    source      text NOT NULL, -- the project of a tag; empty for a file
    tag_text    text NOT NULL, -- empty for a file
    size        bigint NOT NULL,
    sha256      sha256_digest NOT NULL,
    sha512      sha512_digest NOT NULL,
    reason      text NOT NULL,
    approved_at timestamptz NOT NULL,
    ends_at     timestamptz NOT NULL,
    stored_at   timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX signing_approvals_by_file ON signing_approvals (sha256);
CREATE INDEX signing_approvals_by_tag ON signing_approvals (suite, name) WHERE kind = 'tag';
CALL append_only('signing_approvals');

-- An approval has several if the policy changed before it was signed. The envelope is a body
-- of the log entry.
CREATE TABLE approved_decisions (
    digest      sha256_digest PRIMARY KEY,
    approval    sha256_digest NOT NULL REFERENCES signing_approvals,
    approvers   text[] NOT NULL,
    threshold   integer NOT NULL,
    eligible    integer NOT NULL,
    certificate text NOT NULL,
    policy      sha256_digest NOT NULL,
    body        sha256_digest NOT NULL,
    leaf        bigint NOT NULL UNIQUE,
    stored_at   timestamptz NOT NULL DEFAULT now(),
    FOREIGN KEY (body, leaf) REFERENCES log_bodies (digest, leaf)
);
CREATE INDEX approved_decisions_newest ON approved_decisions (approval, leaf);
CALL append_only('approved_decisions');

CREATE TABLE approved_signatures (
    decision    sha256_digest PRIMARY KEY REFERENCES approved_decisions,
    sha512      sha512_digest NOT NULL, -- the digest that the signer checks
    certificate text NOT NULL REFERENCES certificates,
    signature   bytea NOT NULL,
    leaf        bigint NOT NULL UNIQUE REFERENCES log_leaves, -- of the signer's statement about it
    evidence    bytea NOT NULL,
    stored_at   timestamptz NOT NULL DEFAULT now(),
    CONSTRAINT one_signature UNIQUE (sha512, certificate)
);
CALL append_only('approved_signatures');

CREATE TABLE approval_progress (
    approval     sha256_digest PRIMARY KEY REFERENCES signing_approvals,
    envelope     bytea NOT NULL, -- as it was last delivered
    hash_state   bytea, -- of a file, while it waits. It has the file's last bytes, and is never published.
    state        text NOT NULL DEFAULT 'waiting',
    reason       text NOT NULL,
    decision     sha256_digest REFERENCES approved_decisions, -- the one that the signer is to sign
    signed_under sha256_digest REFERENCES approved_signatures, -- another approval's, if that had the same bytes signed first
    waits_since  timestamptz NOT NULL DEFAULT now(),
    claimable_at timestamptz DEFAULT now(), -- the end of a lease or back-off
    fence        bigint NOT NULL DEFAULT 0, -- counts leases; a result with an old number is refused
    attempts     integer NOT NULL DEFAULT 0, -- since the last step that succeeded
    CONSTRAINT state_fits CHECK (CASE state
        WHEN 'waiting' THEN claimable_at IS NOT NULL AND signed_under IS NULL
        WHEN 'signed'  THEN claimable_at IS NULL AND hash_state IS NULL AND signed_under IS NOT NULL
        WHEN 'refused' THEN claimable_at IS NULL AND hash_state IS NULL AND signed_under IS NULL
        ELSE false END)
) WITH (fillfactor = 70);
CREATE INDEX approval_progress_waiting ON approval_progress (claimable_at) WHERE state = 'waiting';
GRANT SELECT, INSERT, UPDATE ON approval_progress TO reprosign_coordinator;
CREATE TRIGGER stays BEFORE DELETE OR TRUNCATE ON approval_progress FOR EACH STATEMENT EXECUTE FUNCTION refuse_change();
CREATE TRIGGER signed_stays BEFORE UPDATE ON approval_progress FOR EACH ROW WHEN (OLD.state = 'signed') EXECUTE FUNCTION refuse_change();

-- Approvals about which there is something to ask the signer: for a decision, or for the
-- signature once the published log shows the decision.
CREATE VIEW ready_approvals AS
SELECT p.approval, p.claimable_at
  FROM approval_progress p
 WHERE p.state = 'waiting'
   AND (p.decision IS NULL
        OR EXISTS (SELECT FROM approved_decisions d JOIN log_entries i ON i.leaf = d.leaf
                    WHERE d.digest = p.decision AND i.index < (SELECT max(size) FROM log_checkpoints) OFFSET 0));

-- The first withdrawal that stops each approval. A publisher's withdrawal stops none.
CREATE VIEW withdrawn_approvals AS
SELECT a.digest AS approval, c.author, c.reason
  FROM signing_approvals a
 CROSS JOIN LATERAL (SELECT author, reason FROM covered_files WHERE sha256 = a.sha256 AND role = 'admin' ORDER BY stored_at LIMIT 1) c;
GRANT SELECT ON ready_approvals, withdrawn_approvals TO reprosign_coordinator;

-- By a trigger, since an older coordinator may be the one that publishes the checkpoint.
-- +goose StatementBegin
CREATE FUNCTION checkpoint_wakes_approvals() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    IF EXISTS (SELECT FROM approval_progress WHERE state = 'waiting') THEN
        PERFORM pg_notify('reprosign', 'approval');
    END IF;
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER wakes_approvals AFTER INSERT ON log_checkpoints FOR EACH ROW EXECUTE FUNCTION checkpoint_wakes_approvals();

-- Approvals, from when on the published log shows a decision about them: each with the decision
-- that was signed, or else with the newest one.
CREATE VIEW public_face.approved WITH (security_barrier) AS
SELECT a.digest AS approval, a.kind, a.suite, a.name, a.source, a.tag_text, a.size, a.sha256, a.reason, a.approved_at, a.ends_at,
       CASE WHEN w.approval IS NULL THEN p.state ELSE 'withdrawn' END AS state,
       COALESCE('withdrawn by admin ' || w.author || ': ' || w.reason, p.reason) AS state_reason,
       d.digest AS decision, d.approvers, d.threshold, d.eligible, d.certificate, d.policy, d.log_index, d.stored_at AS decided_at,
       s.stored_at AS signed_at, first.approval AS signed_for
  FROM signing_approvals a
  JOIN approval_progress p ON p.approval = a.digest
 CROSS JOIN LATERAL (
       SELECT d.*, i.index AS log_index FROM approved_decisions d JOIN log_entries i ON i.leaf = d.leaf
        WHERE d.approval = a.digest AND i.index < (SELECT max(size) FROM log_checkpoints)
        ORDER BY d.digest IS NOT DISTINCT FROM p.signed_under DESC, d.leaf DESC LIMIT 1) d
  LEFT JOIN approved_signatures s ON s.decision = p.signed_under
  LEFT JOIN approved_decisions first ON first.digest = s.decision
  LEFT JOIN withdrawn_approvals w ON w.approval = a.digest;

-- Nothing is signed before a published checkpoint covers its decision.
CREATE VIEW public_face.approved_evidence WITH (security_barrier) AS
SELECT p.approval, s.signature, s.evidence
  FROM approval_progress p
  JOIN approved_signatures s ON s.decision = p.signed_under;
GRANT SELECT ON public_face.approved, public_face.approved_evidence TO reprosign_dashboard;

-- A notice is about a release or about an approval.
ALTER TABLE webhook_notices
    ALTER COLUMN release DROP NOT NULL,
    ADD COLUMN approval sha256_digest REFERENCES signing_approvals,
    ADD CONSTRAINT about_one CHECK (num_nulls(release, approval) = 1);
CREATE INDEX webhook_notices_of_approvals ON webhook_notices (webhook, approval, sequence) WHERE approval IS NOT NULL;

CREATE OR REPLACE VIEW next_notices AS
SELECT n.webhook, n.release, n.sequence, n.state, n.at, n.attempts, n.due_at, n.approval
  FROM webhook_notices n
 WHERE NOT EXISTS (SELECT FROM webhook_notices before
                    WHERE before.webhook = n.webhook AND before.release = n.release AND before.sequence < n.sequence OFFSET 0)
   AND (n.approval IS NULL
        OR NOT EXISTS (SELECT FROM webhook_notices before
                        WHERE before.webhook = n.webhook AND before.approval = n.approval AND before.sequence < n.sequence OFFSET 0));

-- +goose StatementBegin
CREATE FUNCTION webhooks_hear_of_approvals() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
DECLARE
    changed bytea[];
BEGIN
    IF TG_TABLE_NAME = 'approval_progress' THEN
        changed := ARRAY(SELECT NEW.approval WHERE NOT EXISTS (SELECT FROM withdrawn_approvals WHERE approval = NEW.approval));
    ELSE
        changed := ARRAY(SELECT digest FROM signing_approvals WHERE sha256 = NEW.sha256);
    END IF;
    IF cardinality(changed) = 0 THEN
        RETURN NULL;
    END IF;
    INSERT INTO webhook_notices (webhook, approval, state, at)
    SELECT w.id, a.approval, a.state, now()
      FROM public_face.approved a
      JOIN webhooks w ON w.suites = '{}' OR a.suite = ANY (w.suites)
     WHERE a.approval = ANY (changed) AND w.wanted_at > now() - interval '3 days';
    PERFORM pg_notify('reprosign', 'approval');
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER tell_webhooks AFTER UPDATE OF state ON approval_progress FOR EACH ROW
    WHEN (NEW.state NOT IN (OLD.state, 'waiting')) EXECUTE FUNCTION webhooks_hear_of_approvals();
CREATE TRIGGER tell_webhooks AFTER INSERT ON withdrawn_files FOR EACH ROW
    WHEN (NEW.role = 'admin') EXECUTE FUNCTION webhooks_hear_of_approvals();

-- +goose Down
DROP TRIGGER tell_webhooks ON withdrawn_files;
DROP TRIGGER tell_webhooks ON approval_progress;
DROP FUNCTION webhooks_hear_of_approvals;
DROP VIEW next_notices;
DELETE FROM webhook_notices WHERE release IS NULL;
ALTER TABLE webhook_notices DROP COLUMN approval, ALTER COLUMN release SET NOT NULL;
CREATE VIEW next_notices AS
SELECT n.webhook, n.release, n.sequence, n.state, n.at, n.attempts, n.due_at
  FROM webhook_notices n
 WHERE NOT EXISTS (SELECT FROM webhook_notices before
                    WHERE before.webhook = n.webhook AND before.release = n.release AND before.sequence < n.sequence OFFSET 0);
GRANT SELECT ON next_notices TO reprosign_coordinator;
DROP VIEW public_face.approved_evidence, public_face.approved;
DROP TRIGGER wakes_approvals ON log_checkpoints;
DROP FUNCTION checkpoint_wakes_approvals;
DROP VIEW withdrawn_approvals, ready_approvals;
DROP TABLE approval_progress, approved_signatures, approved_decisions, signing_approvals;
