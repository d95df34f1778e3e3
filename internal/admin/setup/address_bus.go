package setup

import (
	"github.com/reprosign/reprosign/internal/base/failure"
)

// MoveBus switches an installation created by [Installer.Init] to the separate NATS servers
// in o.Bus. Messages on the former bus are not migrated; coordinators and rebuilders send
// them again.
//
// It restarts nothing. After an interruption it can be called again.
func (i Installer) MoveBus(o AddressOptions) (Moved, error) {
	m, err := openMove(o.Dir)
	if err != nil {
		return Moved{}, err
	}
	m.warn = i.Warn
	m.Answers.Bus = o.Bus
	m.Bus = o.Bus
	if err := m.planServers(o.BusCA); err != nil {
		return Moved{}, failure.Advise(err, "nothing was changed")
	}
	return m.write()
}

// planServers collects the new content of the files that name the bus, without writing
// them. caFile is the file with the CA certificate of the servers.
func (m *move) planServers(caFile string) (err error) {
	if err := m.checkBus(); err != nil {
		return failure.New(failure.Usage, err)
	}
	if m.certificate, err = m.readBusCA(caFile); err != nil {
		return err
	}
	m.ca = m.busCertificate()
	if m.ca != "" {
		m.files = append(m.files, fileContent{Path: m.ca, Data: m.certificate, Mode: public})
	}
	clients, err := m.readExisting(m.busClients())
	if err != nil {
		return err
	}
	m.coordinator.set("nats.url", m.Bus)
	m.coordinator.setNumber("nats.replicas", m.busReplicas())
	// The coordinator no longer runs its own bus, so it needs no certificate, WebSocket
	// address or low port for it.
	m.coordinator.set("nats.certificate", "")
	m.coordinator.set("nats.websocket", "")
	m.permitLowPorts(false)
	for _, f := range append(clients, m.coordinator) {
		if f.get("nats.url") == "" { // it uses no bus
			continue
		}
		f.set("nats.url", m.Bus)
		f.set("nats.ca", m.ca)
		if err := m.addFile(f); err != nil {
			return err
		}
	}
	if err := m.renewInvitations(); err != nil {
		return err
	}
	return m.updateAnswers()
}
