package natsserver

// SyncsAlways reports whether every message is on disk before it is
// acknowledged. Only a power failure would show it from outside.
func (s *Server) SyncsAlways() bool { return s.server.JetStreamConfig().SyncAlways }
