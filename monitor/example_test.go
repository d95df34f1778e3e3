package monitor_test

import (
	"context"
	"fmt"
	"os"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/monitor"
)

// Look at a log once. [monitor.Monitor.Run] does so again and again. The log here is an
// empty directory, so its checkpoint is missing; a real one is at a URL.
func Example() {
	pinned, err := os.ReadFile("../attest/evidence/testdata/trust.json")
	if err != nil {
		fmt.Println(err)
		return
	}
	trust, err := evidence.ParseTrust(pinned)
	if err != nil {
		fmt.Println(err)
		return
	}
	dir, err := os.MkdirTemp("", "monitor")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = os.RemoveAll(dir) }()
	source, err := monitor.Open(dir)
	if err != nil {
		fmt.Println(err)
		return
	}

	m, err := monitor.New(monitor.Config{Dir: dir, Logs: []monitor.Watched{{Source: source, Trust: trust}}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer m.Close()
	pass, err := m.Once(context.Background())
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("logs not read:", len(pass.Missed))
	// Output: logs not read: 1
}
