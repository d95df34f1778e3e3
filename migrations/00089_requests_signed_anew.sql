-- The digest of a request does not cover its signature. A publisher that has a new key and submits
-- the same request again therefore names a stored request, whose old signature nobody accepts any
-- more. So a coordinator may replace the signature, until the log names the request. What the
-- request says still never changes.

-- +goose Up
-- +goose StatementBegin
CREATE FUNCTION only_signature_changes() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    IF to_jsonb(NEW) - 'envelope' <> to_jsonb(OLD) - 'envelope'
       OR convert_from(NEW.envelope, 'UTF8')::jsonb - 'signatures' <> convert_from(OLD.envelope, 'UTF8')::jsonb - 'signatures' THEN
        RAISE EXCEPTION 'only the signature of a row of % may change', TG_TABLE_NAME USING ERRCODE = 'restrict_violation';
    END IF;
    IF EXISTS (SELECT FROM openings WHERE request = OLD.digest)
       OR EXISTS (SELECT FROM index_progress WHERE request = OLD.digest AND decision IS NOT NULL) THEN
        RAISE EXCEPTION 'the request is opened or decided, so its signature stays' USING ERRCODE = 'restrict_violation';
    END IF;
    RETURN NEW;
END
$$;
-- +goose StatementEnd

DROP TRIGGER append_only ON requests;
CREATE TRIGGER stays BEFORE DELETE OR TRUNCATE ON requests FOR EACH STATEMENT EXECUTE FUNCTION refuse_change();
CREATE TRIGGER signed_anew BEFORE UPDATE ON requests FOR EACH ROW EXECUTE FUNCTION only_signature_changes();

DROP TRIGGER append_only ON index_requests;
CREATE TRIGGER stays BEFORE DELETE OR TRUNCATE ON index_requests FOR EACH STATEMENT EXECUTE FUNCTION refuse_change();
CREATE TRIGGER signed_anew BEFORE UPDATE ON index_requests FOR EACH ROW EXECUTE FUNCTION only_signature_changes();

GRANT UPDATE (envelope) ON requests, index_requests TO reprosign_coordinator;

-- +goose Down
REVOKE UPDATE (envelope) ON requests, index_requests FROM reprosign_coordinator;
DROP TRIGGER signed_anew ON requests;
DROP TRIGGER stays ON requests;
DROP TRIGGER signed_anew ON index_requests;
DROP TRIGGER stays ON index_requests;
DROP FUNCTION only_signature_changes;
CALL append_only('requests');
CALL append_only('index_requests');
