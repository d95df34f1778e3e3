-- The OpenPGP revocations that a signer has reported. The dashboard adds them to each certificate
-- with which they verify. They are not in the table certificates: that has what evidence contains,
-- and a signer that was restored from an old backup would replace it.

-- +goose Up
CREATE TABLE revocations (
    digest    bytea PRIMARY KEY CHECK (digest = sha256(signature)),
    signature bytea NOT NULL
);
CALL append_only('revocations');

CREATE VIEW public_face.revocations WITH (security_barrier) AS
SELECT signature FROM revocations;
GRANT SELECT ON public_face.revocations TO reprosign_dashboard;

-- +goose Down
DROP VIEW public_face.revocations;
DROP TABLE revocations;
