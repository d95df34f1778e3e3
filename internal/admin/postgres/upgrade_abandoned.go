package postgres

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/base/osfile"
)

// stopAbandonedUpgrade asks the PostgreSQL servers that an interrupted pg_upgrade has left
// in dir to shut down. pg_upgrade detaches its servers, so they would hold the cluster's
// lock forever. It does nothing while the process that started the upgrade is alive.
func stopAbandonedUpgrade(dir string) error {
	lock, err := lockUpgrade(dir, unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) { // The process that started the upgrade still holds this lock.
		return nil
	}
	if err != nil {
		return fmt.Errorf("looking for an interrupted upgrade in %s: %w", dir, err)
	}
	defer lock.Close()
	cluster := &Postgres{dir: dir}
	for _, data := range []string{cluster.data(), cluster.unfinished()} {
		pid, found := findUpgradeServer(data)
		if !found {
			continue
		}
		if err := unix.Kill(pid, unix.SIGINT); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("stopping process %d, a server of an interrupted upgrade of PostgreSQL: %w", pid, err)
		}
	}
	return nil
}

// findUpgradeServer returns the process id of the server that pg_upgrade has started on the
// directory data. The id in postmaster.pid may have been reused, so the process must also
// have data as its working directory, and the option -b, which only pg_upgrade passes.
func findUpgradeServer(data string) (pid int, found bool) {
	text, err := osfile.ReadSmall(filepath.Join(data, "postmaster.pid"))
	if err != nil {
		return 0, false
	}
	pidText, _, _ := strings.Cut(string(text), "\n")
	pid, err = strconv.Atoi(pidText)
	if err != nil || !worksIn(pidText, data) {
		return 0, false
	}
	args, err := os.ReadFile(filepath.Join("/proc", pidText, "cmdline"))
	return pid, err == nil && slices.Contains(strings.Split(string(args), "\x00"), "-b")
}

// worksIn reports whether a directory is the working directory of a process.
func worksIn(pid, dir string) bool {
	cwd, err := os.Stat(filepath.Join("/proc", pid, "cwd"))
	if err != nil {
		return false
	}
	info, err := os.Stat(dir)
	return err == nil && os.SameFile(cwd, info)
}
