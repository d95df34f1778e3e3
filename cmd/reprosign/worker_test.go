package main

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"sync"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// worker is a process that runs the reprosign commands of one script in sequence. Starting
// reprosign takes longer than most commands, and scripts have hundreds. The commands cannot
// run in the test's process, because each script has its own working directory and
// environment.
type worker struct {
	dir      string // for the output of a command
	commands *gob.Encoder
	statuses *gob.Decoder
}

// workerCall is a command for a worker.
type workerCall struct {
	Args, Environ  []string
	Dir            string
	Stdout, Stderr string // files
}

// workers maps each *testscript.TestScript to its *worker.
var workers sync.Map

// workerOf returns the worker of ts, and starts it on first use. The worker stops when the
// script ends.
func workerOf(ts *testscript.TestScript) *worker {
	if w, ok := workers.Load(ts); ok {
		return w.(*worker)
	}
	dir, err := os.MkdirTemp("", "reprosign-worker-")
	ts.Check(err)
	cmd := exec.Command("reprosign-worker")
	cmd.Env = []string{"GORACE=atexit_sleep_ms=0 halt_on_error=1"}
	cmd.Stderr = os.Stderr
	commands, err := cmd.StdinPipe()
	ts.Check(err)
	statuses, err := cmd.StdoutPipe()
	ts.Check(err)
	ts.Check(cmd.Start())
	ts.Defer(func() {
		workers.Delete(ts)
		if err := errors.Join(commands.Close(), cmd.Wait(), os.RemoveAll(dir)); err != nil {
			ts.Logf("ending the worker: %v", err)
		}
	})
	w := &worker{dir: dir, commands: gob.NewEncoder(commands), statuses: gob.NewDecoder(statuses)}
	workers.Store(ts, w)
	return w
}

// run runs reprosign without input, and returns its exit status.
func (w *worker) run(ts *testscript.TestScript, args []string) int {
	c := workerCall{
		Args:    args,
		Environ: scriptEnviron(ts),
		Dir:     ts.MkAbs("."),
		Stdout:  filepath.Join(w.dir, "stdout"),
		Stderr:  filepath.Join(w.dir, "stderr"),
	}
	ts.Check(w.commands.Encode(c))
	var status int
	ts.Check(w.statuses.Decode(&status))
	fmt.Fprint(ts.Stdout(), ts.ReadFile(c.Stdout))
	fmt.Fprint(ts.Stderr(), ts.ReadFile(c.Stderr))
	ts.Check(errors.Join(os.Remove(c.Stdout), os.Remove(c.Stderr)))
	return status
}

// scriptEnviron returns the environment that ts would give a process, with each variable once.
// testscript has no API for it.
func scriptEnviron(ts *testscript.TestScript) []string {
	var cmd exec.Cmd
	for _, variable := range reflect.ValueOf(ts).Elem().FieldByName("env").Seq2() {
		cmd.Env = append(cmd.Env, variable.String())
	}
	cmd.Env = append(cmd.Env, "PWD="+ts.MkAbs("."))
	return cmd.Environ()
}

// workerMain is the main function of a worker.
func workerMain() {
	commands := gob.NewDecoder(os.Stdin)
	statuses := gob.NewEncoder(os.Stdout)
	defer runtime.KeepAlive(os.Stderr) // commands replace the variable, and a panic is printed there
	// A command must not read the next commands as its input.
	empty, end, err := os.Pipe()
	if err != nil {
		panic(err)
	}
	end.Close()
	os.Stdin = empty
	for {
		var c workerCall
		if err := commands.Decode(&c); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			panic(err)
		}
		if err := statuses.Encode(testkit.Must(c.run())); err != nil {
			panic(err)
		}
	}
}

func (c workerCall) run() (int, error) {
	if err := os.Chdir(c.Dir); err != nil {
		return 0, err
	}
	os.Clearenv()
	for _, variable := range c.Environ {
		name, value, _ := strings.Cut(variable, "=")
		if err := os.Setenv(name, value); err != nil {
			return 0, err
		}
	}
	// Logs go to the standard error of the process.
	os.Stdout = testkit.Must(os.Create(c.Stdout))
	os.Stderr = testkit.Must(os.Create(c.Stderr))
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	status := run(ctx, c.Args, os.Stdin, os.Stdout, os.Stderr, c.Environ)
	return status, errors.Join(os.Stdout.Close(), os.Stderr.Close())
}
