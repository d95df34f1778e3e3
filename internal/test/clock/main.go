// Clock writes the files for a simulated clock into a directory:
//
//	overlay.json  for the flag -overlay of the go command
//	lib/          to be mounted as a layer over /usr/local/lib
//	etc/          to be mounted as a layer over /etc, after lib/
//
// The simulated time is the real time plus the seconds in /etc/faketimerc, such as +3600. C
// programs get it from libfaketime. Go programs read the time directly from the kernel, so
// they are built with a patched standard library that reads the same file. The product thus
// needs no setting that changes its time.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// clockSource is added to package time. It reads the file when a program starts.
const clockSource = `package time

import "syscall"

// ahead is the number of seconds in /etc/faketimerc, which has a sign.
var ahead = func() (seconds int64) {
	fd, err := syscall.Open("/etc/faketimerc", syscall.O_RDONLY, 0)
	if err != nil {
		return 0
	}
	defer syscall.Close(fd)
	var text [32]byte
	n, _ := syscall.Read(fd, text[:])
	for _, digit := range text[1:n] {
		seconds = seconds*10 + int64(digit-'0')
	}
	if text[0] == '-' {
		return -seconds
	}
	return seconds
}()

// ShiftFile converts the time of a file from the kernel's clock (sign 1) or to it (sign -1).
// A whole second stays: a program chose it, and may set or compare it without package os.
func ShiftFile(t Time, sign int64) Time {
	if t.Nanosecond() == 0 {
		return t
	}
	return t.Add(Duration(sign*ahead) * Second)
}
`

// clockEdits patches the places where the standard library exchanges a time with the
// kernel.
var clockEdits = []struct{ file, old, new string }{
	// Now returns before this line if it uses the fake clock of testing/synctest.
	{"time/time.go", "mono -= startNano\n", "mono -= startNano\n\tsec += ahead\n"},
	{"os/stat_linux.go", "time.Unix(fs.sys.Mtim.Unix())", "time.ShiftFile(time.Unix(fs.sys.Mtim.Unix()), 1)"},
	{"os/file_posix.go", "t.UnixNano()", "time.ShiftFile(t, -1).UnixNano()"},
}

// noSemaphoreSource is a preloaded library that keeps libfaketime from sharing state
// between processes, which a fixed offset does not need. With shared state, libfaketime
// would terminate a process that changes its user or gets a reused id, and would add a
// variable to the environment of builds.
const noSemaphoreSource = `#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <string.h>

void *sem_open(const char *name, int flags, unsigned mode, unsigned value) {
	if (strstr(name, "/faketime_") == name) {
		errno = ENOSYS;
		return NULL;
	}
	void *(*next)(const char *, int, ...) = dlsym(RTLD_NEXT, "sem_open");
	return next(name, flags, mode, value);
}
`

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 || !filepath.IsAbs(os.Args[1]) {
		log.Fatal("usage: clock /DIRECTORY")
	}
	dir := os.Args[1]
	if err := errors.Join(writeLayers(dir), writeOverlay(dir)); err != nil {
		log.Fatal(err)
	}
}

// writeLayers writes etc/ and lib/ in dir. They make dynamically linked programs load
// libfaketime through ld.so.preload, even those that start with an empty environment.
func writeLayers(dir string) error {
	if err := errors.Join(os.MkdirAll(filepath.Join(dir, "etc"), 0o755), os.MkdirAll(filepath.Join(dir, "lib"), 0o755)); err != nil {
		return err
	}
	libraries, _ := filepath.Glob("/usr/lib/*/faketime/libfaketime.so.1")
	if len(libraries) == 0 {
		return errors.New("libfaketime is missing; install the package libfaketime")
	}
	compile := exec.Command("gcc", "-shared", "-fPIC", "-o", filepath.Join(dir, "lib/nosemaphore.so"), "-x", "c", "-")
	compile.Stdin = strings.NewReader(noSemaphoreSource)
	if out, err := compile.CombinedOutput(); err != nil {
		return fmt.Errorf("compiling with gcc: %w\n%s", err, out)
	}
	return os.WriteFile(filepath.Join(dir, "etc/ld.so.preload"), []byte("/usr/local/lib/nosemaphore.so\n"+libraries[0]+"\n"), 0o644)
}

// writeOverlay writes the patched files of the standard library into dir, and overlay.json,
// which lists them.
func writeOverlay(dir string) error {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return fmt.Errorf("finding the standard library: %w", err)
	}
	source := filepath.Join(strings.TrimSpace(string(root)), "src")
	changed := map[string]string{"time/simulated.go": clockSource}
	for _, e := range clockEdits {
		text, err := os.ReadFile(filepath.Join(source, e.file))
		if err != nil {
			return err
		}
		if strings.Count(string(text), e.old) != 1 {
			return fmt.Errorf("%s does not have %q exactly once; adapt clockEdits to this version of Go", e.file, e.old)
		}
		changed[e.file] = strings.Replace(string(text), e.old, e.new, 1)
	}
	replaced := map[string]string{}
	for name, text := range changed {
		path := filepath.Join(dir, filepath.Base(name))
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
		replaced[filepath.Join(source, name)] = path
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o644)
}
