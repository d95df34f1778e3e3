package setup

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
)

// unitPath is where an administrator's units and changes to units are.
const unitPath = "/etc/systemd/system"

const softHSMUnit = "reprosign-softhsm.service"

// dropIn is the name of the file that changes a unit.
const dropIn = "one-machine.conf"

// The units of the package are for an installation with its own database. These changes let the
// coordinator run PostgreSQL.
const coordinatorDropIn = `# The coordinator runs its own PostgreSQL and message bus. Remove this file when they run separately.
[Service]
StateDirectory=reprosign-coordinator
StateDirectoryMode=0700
LoadCredential=
LoadCredential=opening:/etc/reprosign/private/coordinator/opening.pem
LoadCredential=log:/etc/reprosign/private/coordinator/log.pem
LoadCredential=nats:/etc/reprosign/private/coordinator/nats.seed
`

const coordinatorPostgres = `# PostgreSQL compiles queries, and sets limits of its processes.
MemoryDenyWriteExecute=no
SystemCallFilter=@resources
# Only the coordinator gets the stop signal. It then stops PostgreSQL.
KillMode=mixed
`

// softHSMText is the unit of the software HSM; the package has none, because nobody should need it for long.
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

// units returns what systemd needs beside the units of the package.
func (in Installation) units() []File {
	text := func(s string) func(context.Context) ([]byte, error) {
		return func(context.Context) ([]byte, error) { return []byte(s), nil }
	}
	coordinator := coordinatorDropIn
	if !in.Local() {
		coordinator += "LoadCredential=bus:" + in.busKey() + "\n"
	}
	files := []File{
		{filepath.Join(unitPath, "reprosign-coordinator.service.d", dropIn), "systemd drop-in", public, text(coordinator + coordinatorPostgres)},
		{readerDropInFile, "systemd drop-in", public, text(readerDropIn)},
		{dashboardDropInFile, "systemd drop-in", public, text(dashboardDropIn)},
	}
	if in.HSM == SoftwareHSM {
		unit := fmt.Sprintf(softHSMText, softHSMProgram, strings.Join(in.softHSMArgs(), " "))
		files = append(files, File{filepath.Join(unitPath, softHSMUnit), "unit of the software HSM", public, text(unit)})
	}
	return files
}
