-- Creates the database of reprosign, and sets who can connect. Run it once, after roles.sql, as a
-- superuser:
--
--     psql -f roles.sql postgres
--     psql -f database.sql postgres
--
-- `reprosign-coordinator migrate` then creates the tables, as reprosign_owner.

\set ON_ERROR_STOP on

SELECT 'CREATE DATABASE reprosign OWNER reprosign_owner ENCODING ''UTF8'' TEMPLATE template0'
 WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = 'reprosign') \gexec

-- No other user can connect, and the processes cannot create temporary tables.
REVOKE ALL ON DATABASE reprosign FROM PUBLIC;
GRANT CONNECT ON DATABASE reprosign TO reprosign_coordinator_login, reprosign_dashboard_login;

-- Set the passwords, unless pg_hba.conf requires certificates. Type these commands in psql, which
-- sends only the password's SCRAM verifier to the server:
--
--     \password reprosign_owner
--     \password reprosign_coordinator_login
--     \password reprosign_dashboard_login
