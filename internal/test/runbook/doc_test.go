// Package runbook_test causes each fault of docs/operate/runbook.md in a real installation. A test takes
// the commands from the printed messages, runs them, and checks that the fault is gone.
package runbook_test
