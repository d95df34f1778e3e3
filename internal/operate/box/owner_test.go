package box_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/operate/box"
)

// ownerVariable makes this test binary play an owner of services, to be killed.
const ownerVariable = "REPROSIGN_BOX_TEST_OWNER"

// owners start a service, print where it is on one line, and wait for death.
var owners = map[string]func(args []string){
	"postgres": func(args []string) {
		pg, err := box.StartPostgres(context.Background(), box.PostgresOptions{Dir: args[0], Durable: true})
		if err != nil {
			fmt.Println(err)
			return
		}
		pid, err := pg.Query(context.Background(), "postgres",
			"CREATE TABLE kept (n int); INSERT INTO kept VALUES (5);"+
				"SELECT split_part(pg_read_file('postmaster.pid'), E'\\n', 1), current_setting('data_directory')")
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(pid)
		select {}
	},
}

// own starts an owner in a process of its own and returns the process and the
// line that it printed.
func own(t *testing.T, service string, args ...string) (*exec.Cmd, string) {
	t.Helper()
	executable, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(executable, args...)
	cmd.Env = append(os.Environ(), ownerVariable+"="+service)
	cmd.Stderr = os.Stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() }) // often ended by then
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Fatalf("reading from the owner: %v", err)
	}
	return cmd, strings.TrimSpace(line)
}

func kill(t *testing.T, owner *exec.Cmd) {
	t.Helper()
	if err := owner.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = owner.Wait() // "signal: killed" is what was asked for
}

// gone reports whether the process has ended; a zombie has.
func gone(pid string) bool {
	stat, err := os.ReadFile(filepath.Join("/proc", pid, "stat"))
	if err != nil {
		return true
	}
	_, after, _ := strings.Cut(string(stat), ") ")
	return strings.HasPrefix(after, "Z")
}
