package setup

import (
	"fmt"
	"path/filepath"
	"strings"
)

const softHSMUnit = "reprosign-softhsm.service"

// dropIn is the file name of the systemd drop-ins for an installation whose coordinator
// runs its own database.
const dropIn = "one-machine.conf"

// coordinatorDropIn lets the coordinator run its own PostgreSQL. The packaged units assume
// a separate database.
const coordinatorDropIn = `# The coordinator runs its own PostgreSQL.
[Service]
LoadCredential=
LoadCredential=opening:/etc/reprosign/private/coordinator/opening.pem
LoadCredential=log:/etc/reprosign/private/coordinator/log.pem
LoadCredential=nats:/etc/reprosign/private/coordinator/nats.seed
# PostgreSQL compiles queries, and sets limits of its processes.
MemoryDenyWriteExecute=no
SystemCallFilter=@resources
# Only the coordinator gets the stop signal. It then stops PostgreSQL.
KillMode=mixed
`

// softHSMText is the format string for the unit of the software HSM. The package ships no
// such unit, because nobody should need it for long.
const softHSMText = `# A simulated HSM. It protects nothing: its keys are in a file.
[Unit]
Description=reprosign: simulated NetHSM, which protects nothing

[Service]
ExecStart=/usr/bin/%s %s
Restart=on-failure
RestartSec=5
DynamicUser=yes
StateDirectory=reprosign-softhsm
StateDirectoryMode=0700
UMask=0077
NoNewPrivileges=yes
CapabilityBoundingSet=
ProtectSystem=strict
ProtectHome=yes
PrivateDevices=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX

[Install]
WantedBy=multi-user.target
`

func (in Installation) unitDirectories() []Directory {
	return []Directory{
		{filepath.Join(unitPath, "reprosign-coordinator.service.d"), publicDir},
		{filepath.Join(unitPath, "reprosign-dashboard.service.d"), publicDir},
	}
}

// units returns the drop-ins and units for the coordinator's own database, its own bus and
// the software HSM, as far as the installation has these.
func (in Installation) units() []File {
	var files []File
	if in.OwnDatabase() {
		files = ownDatabaseDropIns()
	}
	if in.OwnBus() && in.busTLS() {
		key := in.busKeyDropIn()
		files = append(files, File{key.Path, "systemd drop-in", key.Mode, fixed(key.Data)})
	}
	if in.HSM == SoftwareHSM {
		files = append(files, softHSMUnitFile(in.softHSMArgs()))
	}
	return files
}

func ownDatabaseDropIns() []File {
	return []File{
		{filepath.Join(unitPath, "reprosign-coordinator.service.d", dropIn), "systemd drop-in", public, fixed(coordinatorDropIn)},
		{readerDropInFile, "systemd drop-in", public, fixed(readerDropIn)},
		{dashboardDropInFile, "systemd drop-in", public, fixed(dashboardDropIn)},
	}
}

func (in Installation) busKeyDropIn() fileContent {
	text := "# The TLS key of the bus, for other machines.\n[Service]\nLoadCredential=bus:" + in.busKey() + "\n"
	return fileContent{Path: filepath.Join(unitPath, "reprosign-coordinator.service.d", busDropIn), Data: []byte(text), Mode: public}
}

func softHSMUnitFile(args []string) File {
	unit := fmt.Sprintf(softHSMText, softHSMProgram, strings.Join(args, " "))
	return File{filepath.Join(unitPath, softHSMUnit), "unit of the software HSM", public, fixed(unit)}
}

// backupDropIn returns the drop-in that lets the backup unit reach a separate database.
// That unit reads all keys, so by default it has no network access.
func backupDropIn() File {
	const text = "# The backup reads a separate database.\n[Service]\nPrivateNetwork=no\nIPAddressDeny=\nRestrictAddressFamilies=AF_INET AF_INET6\n"
	return File{filepath.Join(unitPath, "reprosign-backup.service.d", "database.conf"), "systemd drop-in", public, fixed(text)}
}
