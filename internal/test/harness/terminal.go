package harness

import (
	"bufio"
	"crypto/rand"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// A terminal is a shell that runs one script after another, as when a reader pastes the blocks
// of a guide. Each script inherits the working directory, variables and options of the script
// before it. The shell exits at the first command that fails.
type terminal struct {
	shell  *exec.Cmd
	input  io.WriteCloser
	output *bufio.Reader // standard output and standard error

	// env and mounts are the machine's Env and Mounts with which the shell runs.
	env    []string
	mounts string
}

// openTerminal starts a shell on m, in the directory in which m's previous terminal ended.
func openTerminal(t *testing.T, m *Machine) *terminal {
	t.Helper()
	// The shell that ran m.Mounts reads the scripts itself, so that they can use the functions
	// and variables that m.Mounts defines.
	script := ". /dev/stdin"
	if m.workDir != "" {
		script = "cd " + words.ShellQuote(m.workDir) + "\n" + script
	}
	shell := m.Command(script)
	input, err := shell.StdinPipe()
	testkit.Check(t, err)
	output, err := shell.StdoutPipe()
	testkit.Check(t, err)
	shell.Stderr = shell.Stdout
	testkit.Check(t, shell.Start())
	return &terminal{
		shell:  shell,
		input:  input,
		output: bufio.NewReader(output),
		env:    slices.Clone(m.Env),
		mounts: m.Mounts,
	}
}

// run runs script, and returns its output and the shell's working directory afterwards. That
// directory is relative to the home directory, unless it is outside. If script ends the shell,
// run returns the output so far and an error.
func (term *terminal) run(script string) (output, dir string, err error) {
	// With eval, an unclosed quote is a syntax error instead of a wait for more input. The script
	// must not read the shell's own input. The marker ends the script's output.
	marker := rand.Text()
	commands := "eval " + words.ShellQuote(script) + " </dev/null\n" +
		"printf " + marker + "\n" +
		`realpath --relative-base="$HOME" .` + "\n"
	_, writeErr := io.WriteString(term.input, commands)
	var all strings.Builder
	for {
		line, err := term.output.ReadString('\n')
		text, dir, found := strings.Cut(line, marker)
		all.WriteString(text)
		if found {
			return all.String(), strings.TrimSuffix(dir, "\n"), nil
		}
		if err != nil {
			return all.String(), "", errors.Join(errors.New("the shell has exited"), writeErr, term.shell.Wait())
		}
	}
}

// runInTerminal is like [Machine.Run], but runs script in m's terminal, which it opens if
// necessary. If the test has changed m.Env or m.Mounts, it opens a new terminal first.
func (m *Machine) runInTerminal(t *testing.T, script string) string {
	t.Helper()
	if m.terminal != nil && (m.terminal.mounts != m.Mounts || !slices.Equal(m.terminal.env, m.Env)) {
		m.closeTerminal()
	}
	if m.terminal == nil {
		m.terminal = openTerminal(t, m)
	}
	output, dir, err := m.terminal.run(agreeToPolicies(m.withoutSnapshots(script)))
	if err != nil {
		t.Fatalf("on machine %s: %v\n%s\n%s\n%s", m.Name, err, script, output, m.Guide.LogTails())
	}
	m.workDir = dir
	return output
}

// keepVariable adds a variable of m's open terminal to m.Env, so that all later shells have it.
func (m *Machine) keepVariable(t *testing.T, name string) {
	t.Helper()
	value := m.runInTerminal(t, `printf %s "$`+name+`"`)
	m.Env = append(m.Env, name+"="+value)
	m.terminal.env = slices.Clone(m.Env)
}

// closeTerminal ends m's terminal, if it has one, and so releases the terminal's mounts.
func (m *Machine) closeTerminal() {
	if m.terminal == nil {
		return
	}
	_ = m.terminal.input.Close()
	_ = m.terminal.shell.Wait() // run has already reported a failure
	m.terminal = nil
}
