#!/bin/sh
# Checks that the public dashboard has its own user and only its read-only login, in the
# installation of init.sh and after the upgrade of one that version 871aa3f made.
set -eux
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
cd /
trap 'journalctl --boot --lines 100 --unit "reprosign-*"' EXIT
own=/var/lib/reprosign-coordinator/postgresql shared=/run/reprosign-database reader=reprosign_dashboard_login
unit=/etc/systemd/system/reprosign-dashboard.service.d/one-machine.conf

# may USER SOCKET LOGIN DATABASE QUERY
may() { runuser -u "$1" -- psql -XAt -c "$5" "host=$2 user=$3 dbname=$4"; }
may_not() { if may "$@"; then exit 1; fi; }

check() {
	systemctl start reprosign-coordinator reprosign-dashboard # returns when both have reached the database
	test "$(stat -c %U "/proc/$(systemctl show --value -p MainPID reprosign-dashboard)")" = reprosign-dashboard
	may reprosign-dashboard $shared $reader reprosign 'SELECT FROM public_face.releases'
	may_not reprosign-dashboard $shared $reader reprosign 'SELECT FROM reprosign.statements'
	may_not reprosign-dashboard $shared $reader postgres SELECT
	may_not reprosign-dashboard $shared postgres reprosign SELECT
	may_not reprosign-dashboard $own postgres reprosign SELECT
	may_not nobody $shared $reader reprosign SELECT
	may reprosign-coordinator $own postgres reprosign 'SELECT FROM reprosign.statements'
}
check

# The files of version 871aa3f, with a line of the operator in each.
rm /etc/systemd/system/reprosign-coordinator.service.d/dashboard.conf
cat >$unit <<END
# Only the coordinator's user can reach its PostgreSQL. Remove this file when the database has a server of its own.
[Service]
User=reprosign-coordinator
LoadCredential=
Nice=5
END
sed -i "s|^dsn = .*|dsn_file = '/var/lib/reprosign-coordinator/dashboard.dsn'\n# mine|" /etc/reprosign/dashboard.toml
systemctl daemon-reload
systemctl restart reprosign-coordinator reprosign-dashboard
may reprosign-coordinator $own postgres reprosign SELECT
reprosign doctor 2>&1 | grep 'reprosign upgrade'

apt-get install -y --reinstall /packages/new.deb
check
grep Nice=5 $unit
grep '# mine' /etc/reprosign/dashboard.toml
test -z "$(reprosign upgrade 2>&1)"
