-- What stops signing or ends soon, for the dashboard, which cannot ask the signer or the
-- witnesses itself. Coordinators replace it when it changes. Nothing else depends on it.

-- +goose Up
CREATE TABLE findings (
    id   integer PRIMARY KEY CHECK (id = 1),
    list jsonb NOT NULL
);
INSERT INTO findings VALUES (1, '[]');
GRANT SELECT, UPDATE ON findings TO reprosign_coordinator;

CREATE VIEW public_face.findings AS
SELECT list FROM findings;
GRANT SELECT ON public_face.findings TO reprosign_dashboard;

-- +goose Down
DROP VIEW public_face.findings;
DROP TABLE findings;
