-- Creates the roles for reprosign. `reprosign init --database` runs this script and database.sql.
-- If you do not use that command, run this script once for each PostgreSQL cluster as a superuser:
--
--     psql -f roles.sql postgres
--
-- Run database.sql next, which creates the database, and then `reprosign-coordinator migrate`,
-- which creates the tables.
--
-- The processes connect as users whose names end in _login. Each is a member of one of the roles
-- below. Give each user a password or a client certificate (pg_hba.conf). None of them may be a
-- superuser.
--
--     reprosign_owner        owns the schema and runs migrations; it is used for nothing else
--     reprosign_coordinator  adds statements and changes states; it cannot change or delete signed data
--     reprosign_dashboard    reads the views of the schema public_face and nothing else
--
-- When a process connects, it switches to its role. So it has only the rights of that role, even if
-- its user has more.

\set ON_ERROR_STOP on

SELECT format('CREATE ROLE %I NOLOGIN', name)
  FROM unnest(ARRAY['reprosign_coordinator', 'reprosign_dashboard']) AS name
 WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = name) \gexec

SELECT format('CREATE ROLE %I LOGIN', name)
  FROM unnest(ARRAY['reprosign_owner', 'reprosign_coordinator_login', 'reprosign_dashboard_login']) AS name
 WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = name) \gexec

-- The coordinator also reads the public views, to answer requests for the status of a release.
GRANT reprosign_dashboard TO reprosign_coordinator;

GRANT reprosign_coordinator TO reprosign_coordinator_login;
GRANT reprosign_dashboard TO reprosign_dashboard_login;
