-- People have the published file, also if no rebuilder got it. This is the only view that
-- reads claims. It shows no salt, and only files that the signed request calls public.

-- +goose Up
CREATE VIEW public_face.published WITH (security_barrier) AS
SELECT o.id AS release, c.files
  FROM openings o
  JOIN requests q ON q.digest = o.request AND q.claim_public
  JOIN claims c ON c.request = o.request AND c.files IS NOT NULL
 WHERE (SELECT e.over FROM embargoes e WHERE e.release = o.id);
GRANT SELECT ON public_face.published TO reprosign_dashboard;

-- Such a file is in no set that was built. Its set_digest is all zeros.
ALTER TABLE differing_files DROP CONSTRAINT differing_files_set_digest_fkey;
INSERT INTO uncatalogued
SELECT r.id FROM releases r JOIN openings o ON o.id = r.id JOIN requests q ON q.digest = o.request
 WHERE q.claim_public AND r.ended_at IS NOT NULL
    ON CONFLICT DO NOTHING;

-- +goose Down
DELETE FROM differing_files d WHERE NOT EXISTS (SELECT FROM artifact_sets s WHERE s.digest = d.set_digest);
ALTER TABLE differing_files ADD FOREIGN KEY (set_digest) REFERENCES artifact_sets;
DROP VIEW public_face.published;
