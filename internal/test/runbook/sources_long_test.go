//go:build long

package runbook_test

import (
	"strings"
	"testing"
)

// inProject prepares a script to work in the repository /home/project.
const inProject = `mkdir -p project && cd project
export PATH=/usr/bin:$PATH EMAIL=maintainer@example.org GIT_AUTHOR_NAME=Maintainer GIT_COMMITTER_NAME=Maintainer
`

const buildProject = "reprosign build --no-environment --out out project"

func TestLongAFileInGitLFSGetsItsInput(t *testing.T) {
	t.Parallel()
	m := newTestInstallation(t, options{}).server
	m.Run(t, inProject+`git init -q && git lfs install --local && git lfs track '*.png'
echo picture >logo.png
git add . && git commit -q -m Begin && git tag -a -m 1.0 v1.0`)

	m.Run(t, "cd project && echo 'name: hello' >.reprosign.yaml")
	refused := m.try(t, buildProject).want(t, 2, `"logo.png" is a Git LFS pointer`, "in place of SERVER")
	_, lines, _ := strings.Cut(refused.output, "commit and tag again:\n")
	m.Run(t, "cat >>project/.reprosign.yaml <<'END'\n"+strings.ReplaceAll(lines, "https://SERVER", "http://127.0.0.1:8000")+"\nEND")
	m.Start(t, `python3 -c "import http.server, os, signal
signal.signal(signal.SIGINT, lambda *_: os._exit(0))
os.chdir('project')
http.server.HTTPServer(('127.0.0.1', 8000), http.server.SimpleHTTPRequestHandler).serve_forever()"`)
	m.await(t, "curl -fs http://127.0.0.1:8000/logo.png", 0)

	m.Run(t, buildProject)
	m.try(t, "tar -xzOf out/hello-1.0.tar.gz hello-1.0/logo.png").want(t, 0, "picture")
}

func TestLongACrateFromGitIsVendored(t *testing.T) {
	t.Parallel()
	m := newTestInstallation(t, options{}).server
	m.Run(t, inProject+`cargo new -q --lib --vcs git ../library
git -C ../library add . && git -C ../library commit -q -m Begin
cargo init -q --name hello --vcs git
echo 'library = { git = "file:///home/library" }' >>Cargo.toml
cargo generate-lockfile
printf '%s\n' 'command: cargo run --locked >greeting' 'outputs: [greeting]' 'locks: [Cargo.lock]' >.reprosign.yaml
git add . && git commit -q -m Begin && git tag -a -m 1.0 v1.0`)

	refused := m.try(t, buildProject).want(t, 2, "library comes from Git", "remove Cargo.lock from locks")
	m.Run(t, inProject+refused.command(t, "mkdir")+`
sed -i /^locks/d .reprosign.yaml
git commit -q -a -m Vendor && git tag -a -m 1.1 v1.1`)

	m.Run(t, buildProject)
	m.try(t, "cat out/greeting").want(t, 0, "Hello")
}
