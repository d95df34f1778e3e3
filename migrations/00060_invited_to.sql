-- The suites and architectures to which each rebuilder was ever invited. Without them, a search
-- for its releases of another architecture would read all releases of that one. The table has no
-- key, so that no transaction waits for another; a row that is there twice does no harm.

-- +goose Up
CREATE TABLE invited_to (rebuilder text NOT NULL, suite text NOT NULL, architecture text NOT NULL);
INSERT INTO invited_to
SELECT DISTINCT unnest(o.rebuilders), l.suite, l.architecture FROM openings o JOIN listing l ON l.id = o.id;
GRANT SELECT, INSERT ON invited_to TO reprosign_coordinator;

-- +goose StatementBegin
CREATE FUNCTION invited_to_follows() RETURNS trigger LANGUAGE plpgsql SET search_path = reprosign, pg_temp AS $$
BEGIN
    INSERT INTO invited_to
    SELECT i.rebuilder, l.suite, l.architecture FROM added i JOIN listing l ON l.id = i.release
    EXCEPT SELECT rebuilder, suite, architecture FROM invited_to;
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER invited_to_follows AFTER INSERT ON invitations REFERENCING NEW TABLE AS added
    FOR EACH STATEMENT EXECUTE FUNCTION invited_to_follows();

CREATE VIEW public_face.invited_to AS SELECT rebuilder, suite, architecture FROM invited_to;
GRANT SELECT ON public_face.invited_to TO reprosign_dashboard;

-- +goose Down
DROP VIEW public_face.invited_to;
DROP TRIGGER invited_to_follows ON invitations;
DROP FUNCTION invited_to_follows;
DROP TABLE invited_to;
