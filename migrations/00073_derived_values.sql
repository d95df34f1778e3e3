-- A set can have values that agents derived from its files, named FILE/DERIVATION. They are rows of
-- artifacts, so that they are signed and withdrawn like files. The public sees only the files.
-- Certificates for Secure Boot are named by 64 digits, and their signatures contain them.

-- +goose Up
ALTER TABLE artifacts
    DROP CONSTRAINT artifacts_position_check,
    ADD CONSTRAINT artifacts_position_check CHECK (position BETWEEN 0 AND 1199);
ALTER TABLE signatures
    DROP CONSTRAINT signatures_kind_check,
    ADD CONSTRAINT signatures_kind_check CHECK (kind = CASE octet_length(certificate) WHEN 64 THEN 'authenticode' ELSE 'detached-binary' END),
    DROP CONSTRAINT signatures_signature_check,
    ADD CONSTRAINT signatures_signature_check CHECK (octet_length(signature) BETWEEN 1 AND 16384);
ALTER TABLE certificates
    DROP CONSTRAINT certificates_fingerprint_check,
    ADD CONSTRAINT certificates_fingerprint_check CHECK (fingerprint ~ '^([0-9A-F]{40}|[0-9A-F]{64})$');
ALTER TABLE signing_jobs
    DROP CONSTRAINT certificate_is_fingerprint,
    ADD CONSTRAINT certificate_is_fingerprint CHECK (octet_length(certificate) IN (40, 64) AND translate(certificate, '0123456789ABCDEF', '') = '');
ALTER TABLE decisions
    DROP CONSTRAINT certificates_are_fingerprints,
    ADD CONSTRAINT certificates_are_fingerprints CHECK (CASE
        WHEN certificates = '{}' THEN true
        WHEN array_length(certificates, 1) = 1 AND certificates[1] IS NOT NULL
            THEN octet_length(certificates[1]) = 40 AND translate(certificates[1], '0123456789ABCDEF', '') = ''
        ELSE array_to_string(certificates, ' ', '') ~ '^[0-9A-F]{40}( [0-9A-F]{40}| [0-9A-F]{64})*$'
            -- One in each place: with two in one place, no checkpoint above the decision could be stored.
            AND strpos(array_to_string(certificates, ''), ' ') = 0 END);

CREATE OR REPLACE VIEW public_face.artifacts WITH (security_barrier) AS
SELECT a.release, a.position, a.suite, a.source, a.name, a.kind, a.size, a.sha256, a.sha512, i.index AS log_index
  FROM artifacts a
  JOIN releases r ON r.id = a.release
  JOIN decisions d ON d.release = a.release
  JOIN log_entries i ON i.leaf = d.leaf
 WHERE r.logged_at IS NOT NULL AND a.name NOT LIKE '%/%';

-- +goose Down
CREATE OR REPLACE VIEW public_face.artifacts WITH (security_barrier) AS
SELECT a.release, a.position, a.suite, a.source, a.name, a.kind, a.size, a.sha256, a.sha512, i.index AS log_index
  FROM artifacts a
  JOIN releases r ON r.id = a.release
  JOIN decisions d ON d.release = a.release
  JOIN log_entries i ON i.leaf = d.leaf
 WHERE r.logged_at IS NOT NULL;
ALTER TABLE decisions
    DROP CONSTRAINT certificates_are_fingerprints,
    ADD CONSTRAINT certificates_are_fingerprints CHECK (CASE
        WHEN certificates = '{}' THEN true
        WHEN array_length(certificates, 1) = 1 AND certificates[1] IS NOT NULL
            THEN octet_length(certificates[1]) = 40 AND translate(certificates[1], '0123456789ABCDEF', '') = ''
        ELSE array_to_string(certificates, ' ', '') ~ '^[0-9A-F]{40}( [0-9A-F]{40})*$'
            AND octet_length(array_to_string(certificates, ' ', '')) = 41 * cardinality(certificates) - 1 END);
ALTER TABLE signing_jobs
    DROP CONSTRAINT certificate_is_fingerprint,
    ADD CONSTRAINT certificate_is_fingerprint CHECK (octet_length(certificate) = 40 AND translate(certificate, '0123456789ABCDEF', '') = '');
ALTER TABLE certificates
    DROP CONSTRAINT certificates_fingerprint_check,
    ADD CONSTRAINT certificates_fingerprint_check CHECK (fingerprint ~ '^[0-9A-F]{40}$');
ALTER TABLE signatures
    DROP CONSTRAINT signatures_kind_check,
    ADD CONSTRAINT signatures_kind_check CHECK (kind = 'detached-binary'),
    DROP CONSTRAINT signatures_signature_check,
    ADD CONSTRAINT signatures_signature_check CHECK (octet_length(signature) BETWEEN 1 AND 4096);
ALTER TABLE artifacts
    DROP CONSTRAINT artifacts_position_check,
    ADD CONSTRAINT artifacts_position_check CHECK (position BETWEEN 0 AND 1023);
