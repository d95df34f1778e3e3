//go:build long

package guides_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/pelletier/go-toml/v2"
	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// ciToken stands for the token that a CI service gives to a job.
const ciToken = "token-of-the-job"

const debianMirror = "http://deb.debian.org"

// ciServer is where the machines reach the server of [ciService.serve].
const ciServer = "127.0.0.1:8099"

// useCIMirror is a command for an admin, after which the suites take Debian's packages from [ciServer].
const useCIMirror = `EDITOR="sed -i s,` + debianMirror + `,http://` + ciServer + `," reprosign policy edit`

// ciService is a machine on which the jobs of deploy/ci run as their services would run them.
type ciService struct {
	*harness.Machine

	home       string            // /home of the machine
	project    string            // the name of the Git repository in /home
	visibility string            // of the project: public, internal or private
	settings   map[string]string // what users change in the jobs
	secrets    map[string]string // by ENVIRONMENT/NAME
	afterBuild string            // a script that runs in the directory with a job's artifacts
	address    string            // of the server for downloads and uploads
	gitHub     *fakeGitHub
	jobs       int
}

// ciPrograms are in the archive that the jobs install. Each notes what it was given.
const ciPrograms = `mkdir -p reprosign_linux/bin reprosign_linux/lib/reprosign uploads
cp object-store reprosign_linux/lib/reprosign
for program in reprosign reprosign-rebuilder; do
	cat >reprosign_linux/bin/$program <<END
#!/bin/sh
{ echo "\$*"; env; } >>/home/seen
export XDG_CACHE_HOME=/home/.cache
if [ -e /home/host-tools ]; then . /home/host-tools; fi
if [ -e /home/watch-credentials ]; then . /home/watch-credentials; fi
exec $(command -v $program) "\$@"
END
done
cat >shims/apt-get <<'END'
#!/bin/sh
for word; do case $word in -* | update | upgrade | install | build-dep | ./) ;; *) dpkg-query -W "$word" || exit ;; esac; done
END
echo '#!/bin/sh' >shims/sysctl # no job may configure the host's kernel
echo '#!/bin/sh' >shims/sleep
chmod +x reprosign_linux/bin/* shims/*
tar -czf reprosign.tar.gz reprosign_linux
sha256sum <reprosign.tar.gz | head -c 64`

// newCIRunner makes a machine of [harness.NewGuide] the CI service of the public project /home/PROJECT.
// That Git repository also stands for https://github.com/example/PROJECT.
func newCIRunner(t *testing.T, m *harness.Machine, project string) *ciService {
	t.Helper()
	c := &ciService{Machine: m, home: filepath.Join(m.Guide.Dir, "home"), project: project, visibility: "public", secrets: map[string]string{}}
	c.serve(t)
	c.offerPrograms(t)
	c.Run(t, "git config --global url.file:///home/.insteadOf https://github.com/example/\ngit config --global uploadpack.allowFilter true")
	return c
}

// useHostTools saves the time for build environments: the jobs' commands get --no-environment.
func (c *ciService) useHostTools(t *testing.T) {
	t.Helper()
	c.Run(t, `cat >host-tools <<'END'
case $1 in
build) set -- $(echo "$*" | sed 's/--suite [^ ]*/--no-environment/') ;;
submit) set -- "$@" --no-environment ;;
esac
END`)
}

// watchCredentials records each command of the jobs during which the job's own files have a credential for the repository's host.
func (c *ciService) watchCredentials(t *testing.T) {
	t.Helper()
	c.Run(t, `cat >watch-credentials <<'END'
if grep -rqsF -e `+ciToken+` -e key-of-the-store "${RUNNER_TEMP:-$HOME}"; then echo "$*" >>/home/had-credentials; fi
if [ "$1" = publish ]; then echo url=https://github.com | GIT_TERMINAL_PROMPT=0 git credential fill >/home/login 2>&1; fi
END`)
}

// wantCredentialsOnlyForPublish checks the record of [ciService.watchCredentials].
func (c *ciService) wantCredentialsOnlyForPublish(t *testing.T) {
	t.Helper()
	for command := range strings.Lines(c.Run(t, "cat had-credentials")) {
		if !strings.Contains(command, "publish --remote") {
			t.Errorf("the host's credentials were within reach of reprosign %s", command)
		}
	}
}

// runWorkflow runs github-release.yml for a tag. The script tamper runs between the two jobs, in the
// directory with the built files.
func (c *ciService) runWorkflow(t *testing.T, tag, tamper string) (printed string, err error) {
	t.Helper()
	c.afterBuild = tamper
	out, err := c.Command(c.github(t, "github-release.yml", "refs/tags/"+tag, c.commitOf(t, tag), nil)).CombinedOutput()
	return string(out), err
}

func (c *ciService) commitOf(t *testing.T, tag string) string {
	t.Helper()
	return strings.TrimSpace(c.Run(t, "git -C "+c.project+" rev-list -1 "+tag))
}

// newMaintainer creates a tag key, and the empty Git repository hello.
const newMaintainer = `ssh-keygen -q -t ed25519 -N '' -f maintainer
printf '[user]\nname = M\nemail = m@example.org\nsigningKey = /home/maintainer\n[gpg]\nformat = ssh\n' >>.gitconfig
git init -q -b main hello`

// newCIService returns a machine with an installation whose only rebuilder is a scheduled job.
func newCIService(t *testing.T) *ciService {
	t.Helper()
	c := newCIRunner(t, harness.NewGuide(t, "ci").Machines["ci"], "hello")
	c.Run(t, newMaintainer)
	c.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 --dir ./reprosign")
	c.Start(t, "reprosign run ./reprosign softhsm coordinator signer")
	c.Ready(t)
	// Only the admins have Debian's keys. The jobs lack them, as on Ubuntu.
	c.Mounts = "mount -t tmpfs none /etc/apt"
	c.Run(t, `umount /usr/share/keyrings
export REPROSIGN_CONFIG=reprosign/config.toml
key=`+firstAdmin+`
reprosign suite add releases --git --tag-key maintainer.pub --key $key
reprosign secure-boot enable --suite releases --key $key
reprosign policy edit --suite releases --rpm-headers on --key $key
`+useCIMirror+` --key $key
reprosign ci-secret >secret.txt
reprosign ci-secret --config reprosign/rebuilder.toml >rebuilder-secret.txt
reprosign trust export --dir trust`)

	var publisher struct {
		Name, Key string
		NATS      struct{ URL, Seed, CA string }
	}
	testkit.Check(t, toml.Unmarshal([]byte(c.Run(t, "cat reprosign/config.toml")), &publisher))
	secret := func(file string) string { return strings.TrimSpace(c.Run(t, "cat "+file)) }
	c.secrets = map[string]string{
		"release/PUBLISHER_KEY": secret(publisher.Key), "release/NATS_SEED": secret(publisher.NATS.Seed),
	}
	c.secrets["release/PUBLISHER_SECRET"] = secret("secret.txt")
	c.secrets["rebuilder/REBUILDER_SECRET"] = secret("rebuilder-secret.txt")
	maps.Copy(c.settings, map[string]string{"SUITE": "releases", "KEYRING": ".ci/reprosign", "NATS_URL": publisher.NATS.URL, "PUBLISHER": publisher.Name})
	c.Run(t, `mkdir -p hello/.ci/reprosign
cp reprosign/policy.json trust/trust.json trust/archives.keyring hello/.ci/reprosign
cp `+publisher.NATS.CA+` hello/.ci/reprosign/nats-ca.pem
cat >hello/.reprosign.yaml <<'END'
command: echo "hello $REPROSIGN_VERSION" >"hello-$REPROSIGN_VERSION.txt"
outputs: [hello-*.txt, hello-$REPROSIGN_VERSION-*.rpm, loader.efi]
checksums: SHA256SUMS
END
git -C hello add .
git -C hello commit -q -m Greet`)
	c.Ready(t)
	return c
}

// offerPrograms packs the archive that the jobs install, and sets the variables that name it.
func (c *ciService) offerPrograms(t *testing.T) {
	t.Helper()
	script := testkit.Must(os.ReadFile(testkit.Path("deploy/hooks/object-store")))
	testkit.Check(t, os.WriteFile(filepath.Join(c.home, "object-store"), script, 0o755))
	testkit.Check(t, os.CopyFS(filepath.Join(c.home, "shims"), os.DirFS(testkit.Path("internal/test/testkit/testdata/ubuntu"))))
	c.settings = map[string]string{"INSTALL_URL": c.address + "/reprosign.tar.gz", "INSTALL_SHA256": c.Run(t, ciPrograms)}
}

// serve serves the programs and Debian's packages, and takes uploads as GitHub, GitLab and a plain web server do.
func (c *ciService) serve(t *testing.T) {
	t.Helper()
	store := func(w http.ResponseWriter, r *http.Request, version, name, token string) {
		data, err := io.ReadAll(r.Body)
		dir := filepath.Join(c.home, "uploads", path.Base(version))
		if err != nil || token != ciToken || os.MkdirAll(dir, 0o755) != nil || os.WriteFile(filepath.Join(dir, path.Base(name)), data, 0o644) != nil {
			http.Error(w, "refused", http.StatusForbidden)
			return
		}
		w.WriteHeader(http.StatusCreated)
		fmt.Fprint(w, "{}")
	}
	mux := http.NewServeMux()
	mux.Handle("GET /reprosign.tar.gz", http.FileServer(http.Dir(c.home)))
	mirror := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(testkit.Must(url.Parse(debianMirror))) }}
	mux.Handle("GET /debian/", mirror)
	mux.Handle("GET /debian-security/", mirror)
	c.gitHub = newFakeGitHub(t, mux, c.home)
	mux.HandleFunc("POST /assets", func(w http.ResponseWriter, r *http.Request) {
		store(w, r, "github", r.URL.Query().Get("name"), strings.TrimPrefix(r.Header.Get("Authorization"), "token "))
	})
	mux.HandleFunc("PUT /api/v4/projects/7/packages/generic/hello/{tag}/{name}", func(w http.ResponseWriter, r *http.Request) {
		store(w, r, "gitlab", r.PathValue("name"), r.Header.Get("Job-Token"))
	})
	mux.HandleFunc("PUT /tarballs/{name}", func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		store(w, r, "zuul", r.PathValue("name"), password)
	})

	socket, err := net.Listen("unix", filepath.Join(c.home, "gh")) // gh sends everything there
	testkit.Check(t, err)
	listeners := []net.Listener{socket}
	for _, m := range c.Guide.Machines { // rebuilders download Debian's packages too
		listeners = append(listeners, listenOn(t, m, ciServer))
	}
	c.address = "http://" + ciServer
	for _, listener := range listeners {
		server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: mux, ReadHeaderTimeout: testkit.Patience}}
		server.Start()
		t.Cleanup(server.Close)
	}
	c.Run(t, "mkdir -p .config/gh && echo 'http_unix_socket: /home/gh' >.config/gh/config.yml")
}

// listenOn listens in the network of a machine.
func listenOn(t *testing.T, m *harness.Machine, address string) (listener net.Listener) {
	t.Helper()
	namespace, err := os.Open("/run/netns/" + m.Namespace)
	testkit.Check(t, err)
	defer namespace.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // and the thread ends with the goroutine
		err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			listener, err = net.Listen("tcp", address)
		}
	}()
	<-done
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

func readJob(t *testing.T, file string, into any) {
	t.Helper()
	data, err := os.ReadFile(testkit.Path("deploy", "ci", file))
	if err == nil {
		err = yaml.Unmarshal(data, into)
	}
	testkit.Check(t, err)
}

// pasted returns a secret as a CI service may have stored it, with a space and CRLF after each line.
func pasted(secret string) string { return strings.ReplaceAll(secret+"\n", "\n", " \r\n") }

func exports(variables map[string]string) (script string) {
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		script += "export " + name + "=" + words.ShellQuote(variables[name]) + "\n"
	}
	return script
}

// runner returns the start of a job's script, which enters an empty directory on a new disk, and
// the job's variables with the values of a user.
func (c *ciService) runner(own, changes map[string]string) (dir, script string, variables map[string]string) {
	c.jobs++
	dir = fmt.Sprint("/srv/job", c.jobs)
	variables = maps.Clone(own)
	for name := range variables {
		for _, values := range []map[string]string{c.settings, {"STATE": dir + "/state"}, changes} {
			if value, ok := values[name]; ok {
				variables[name] = value
			}
		}
	}
	return dir, fmt.Sprintf("mkdir -p %[1]s/checkout %[1]s/temp\ncd %[1]s/checkout\nPATH=/home/shims:/usr/sbin:/usr/bin:/sbin:/bin\n", dir), variables
}

// checkout is what the runners of GitHub and GitLab do. Only with depth 0 do they fetch the history, and then of
// all branches and tags. Afterwards the origin cannot be reached, as in a private project.
func (c *ciService) checkout(ref, origin, depth, filter string) string {
	local := strings.Replace(ref, "heads", "remotes/origin", 1)
	fetch := []string{"git", "fetch", "-q", "--no-tags"}
	if filter != "" {
		fetch = append(fetch, "--filter="+filter)
	}
	if depth == "0" {
		fetch = append(fetch, "origin", "+refs/heads/*:refs/remotes/origin/*", "+refs/tags/*:refs/tags/*")
	} else {
		fetch = append(fetch, "--depth=1", "origin", "+"+ref+":"+local)
	}
	return fmt.Sprintf("git init -q\ngit remote add origin file:///home/%s\n%s\ngit checkout -q --detach %s\ngit remote set-url origin %s\n",
		c.project, words.Shell(fetch...), words.ShellQuote(local), origin)
}

var pinnedAction = regexp.MustCompile(`^actions/([a-z-]+)@[0-9a-f]{40}$`)

// githubStep is a step of a job for GitHub Actions.
type githubStep struct {
	ID, Uses, Run, If string
	Dir               string `yaml:"working-directory"`
	Env, With         map[string]string
}

// github returns a script that runs a workflow as GitHub Actions does.
func (c *ciService) github(t *testing.T, file, ref, commit string, changes map[string]string) string {
	t.Helper()
	var workflow struct {
		Env  map[string]string
		Jobs map[string]struct {
			Environment string
			Steps       []githubStep
		}
	}
	readJob(t, file, &workflow)
	var script string
	for _, id := range slices.Sorted(maps.Keys(workflow.Jobs)) { // build comes first
		job := workflow.Jobs[id]
		dir, start, env := c.runner(workflow.Env, changes)
		maps.Copy(env, map[string]string{
			"GITHUB_REF_NAME": path.Base(ref), "GITHUB_SHA": commit, "GITHUB_REPOSITORY": "example/" + c.project,
			"RUNNER_TEMP": dir + "/temp", "GITHUB_WORKSPACE": dir + "/checkout",
			"GITHUB_PATH": dir + "/path", "GITHUB_ENV": dir + "/env", "GITHUB_OUTPUT": dir + "/output", "GITHUB_STEP_SUMMARY": dir + "/summary",
		})
		expressions := c.githubExpressions(dir, job.Environment)
		script += start + exports(expanded(env, expressions)) + `touch "$GITHUB_PATH" "$GITHUB_ENV" "$GITHUB_OUTPUT" "$GITHUB_STEP_SUMMARY"` + "\n"
		for _, step := range job.Steps {
			with := expanded(step.With, expressions)
			switch action := pinnedAction.ReplaceAllString(step.Uses, "$1"); {
			case strings.Contains(step.Run, "${{"):
				t.Fatalf("%s puts an expression into shell text: %s", file, step.Run)
			case action == "checkout":
				script += c.checkout(ref, "https://example.org/example/"+c.project, with["fetch-depth"], with["filter"])
			case action == "upload-artifact":
				script += fmt.Sprintf("rm -rf /home/%s\ncp -r %s /home/%[1]s\n(\ncd /home/%[1]s\n%[3]s\n)\n", with["name"], with["path"], c.afterBuild)
			case action == "download-artifact":
				script += fmt.Sprintf("cp -r /home/%s %s\n", with["name"], with["path"])
			case action != "":
				t.Fatalf("%s uses %s, which is unknown or not pinned", file, step.Uses)
			default:
				script += step.script(expressions)
			}
		}
	}
	return script
}

// githubExpressions evaluates the expressions of a job that runs in dir, with the secrets of an environment.
func (c *ciService) githubExpressions(dir, environment string) *strings.Replacer {
	pairs := []string{
		"${{ runner.temp }}", dir + "/temp", "${{ github.token }}", ciToken, "${{ github.repository }}", "example/" + c.project,
		"${{ github.event.repository.visibility != 'private' }}", strconv.FormatBool(c.visibility != "private"),
	}
	for name, value := range c.secrets {
		if name, ok := strings.CutPrefix(name, environment+"/"); ok {
			pairs = append(pairs, "${{ secrets."+name+" }}", pasted(value))
		}
	}
	pairs = append(pairs, "${{ secrets.STORE_CONFIG }}", "", "${{ secrets.GIT_CREDENTIALS }}", "") // a secret that is not set is empty
	return strings.NewReplacer(pairs...)
}

func expanded(values map[string]string, expressions *strings.Replacer) map[string]string {
	result := map[string]string{}
	for name, value := range values {
		result[name] = expressions.Replace(value)
	}
	return result
}

// stepOutput matches an expression for the output of an earlier step, in a word that [exports] has quoted.
var stepOutput = regexp.MustCompile(`\$\{\{ steps\.(\w+)\.outputs\.(\w+) \}\}`)

// script runs the step's commands, with the variables and outputs that earlier steps have set.
func (s githubStep) script(expressions *strings.Replacer) string {
	env := stepOutput.ReplaceAllString(exports(expanded(s.Env, expressions)), `'"$$(sed -n 's/^$2=//p' "$${GITHUB_OUTPUT}$1")"'`)
	env += "GITHUB_OUTPUT=${GITHUB_OUTPUT}" + s.ID + "\n"
	condition := "true"
	if name, ok := strings.CutPrefix(s.If, "env."); ok {
		condition = `[ -n "${` + name + `}" ]`
	}
	return fmt.Sprintf(`(
set -a
. "$GITHUB_ENV"
PATH=$(tr '\n' : <"$GITHUB_PATH")$PATH
%scd %s
if %s; then bash --noprofile --norc -eo pipefail -c %s; fi
)
`, env, cmp.Or(expressions.Replace(s.Dir), "."), condition, words.ShellQuote(s.Run))
}

// gitlab returns a script that runs the jobs of a file as GitLab's runner does.
func (c *ciService) gitlab(t *testing.T, file, ref, commit string, changes map[string]string) (script string) {
	t.Helper()
	var jobs map[string]struct {
		Environment string
		Variables   map[string]string
		Before      []string `yaml:"before_script"`
		Script      []string
		Artifacts   struct{ Paths []string }
	}
	readJob(t, file, &jobs)
	var top struct{ Variables map[string]string }
	readJob(t, file, &top)
	delete(jobs, "variables")
	delete(jobs, ".reprosign") // a template
	var artifacts string       // copies them from the earlier jobs

	for _, id := range slices.Sorted(maps.Keys(jobs)) { // build comes first
		job := jobs[id]
		// Users edit a file that has no top-level variables. They include any other file, and can then set only
		// top-level variables, which a job's own variables override.
		editable, fixed := top.Variables, job.Variables
		if editable == nil {
			editable, fixed = job.Variables, nil
		}
		dir, start, env := c.runner(editable, changes)
		maps.Copy(env, fixed)
		maps.Copy(env, map[string]string{
			"CI_COMMIT_TAG": path.Base(ref), "CI_COMMIT_SHA": commit, "CI_JOB_TOKEN": ciToken, "CI_PROJECT_VISIBILITY": c.visibility,
			"CI_API_V4_URL": c.address + "/api/v4", "CI_PROJECT_ID": "7", "CI_PROJECT_NAME": "hello", "CI_PROJECT_DIR": dir + "/checkout",
		})
		script += start + c.checkout(ref, "https://gitlab-ci-token:"+ciToken+"@example.org/example/hello.git", env["GIT_DEPTH"], "")
		script += "chmod -R a+w .\n" + artifacts
		for name, value := range c.secrets {
			if name, ok := strings.CutPrefix(name, job.Environment+"/"); ok {
				env[name] = dir + "/temp/" + name
				script += fmt.Sprintf("printf %%s %s >%s\nchmod 666 %[2]s\n", words.ShellQuote(pasted(value)), env[name])
			}
		}
		script += "(\n" + exports(env) + "bash -eo pipefail -c " + words.ShellQuote(strings.Join(slices.Concat(job.Before, job.Script), "\n")) + "\n)\n"
		for _, name := range job.Artifacts.Paths {
			artifacts += fmt.Sprintf("cp -r %s/checkout/%s .\n(\ncd %[2]s\n%s\n)\n", dir, name, c.afterBuild)
		}
	}
	return script
}

// zuul returns a script that runs the playbook with the variables of the job, as Zuul does.
func (c *ciService) zuul(t *testing.T, tag, claim string) string {
	t.Helper()
	var items []struct {
		Job    struct{ Vars map[string]any }
		Secret struct {
			Name string
			Data map[string]string
		}
	}
	readJob(t, "zuul/jobs.yaml", &items)
	secret, vars := items[0].Secret, items[1].Job.Vars
	for name, value := range c.settings {
		name = "reprosign_" + strings.ToLower(name)
		if vars[name] != nil {
			vars[name] = value
		}
	}
	for name := range secret.Data {
		secret.Data[name] = pasted(c.secrets["release/"+strings.ToUpper(name)])
	}
	secret.Data["netrc"] = pasted("machine 127.0.0.1 login zuul password " + ciToken)
	maps.Copy(vars, map[string]any{
		secret.Name: secret.Data, "reprosign_repository": "file:///home/hello", "reprosign_upload_url": c.address + "/tarballs/", "reprosign_claim": claim,
		"ansible_python_interpreter": "/usr/bin/python3",
		"zuul": map[string]any{
			"tag": tag, "newrev": strings.TrimSpace(c.Run(t, "git -C hello rev-parse "+tag)), "project": map[string]string{"src_dir": "/home/hello"},
		},
	})
	encoded, err := json.Marshal(vars)
	playbook, errRead := os.ReadFile(testkit.Path("deploy/ci/zuul/release.yaml"))
	if err != nil || errRead != nil {
		t.Fatal(err, errRead)
	}
	_, script, _ := c.runner(nil, nil)
	return script + fmt.Sprintf(`cp /home/hello/.ci/reprosign/* .
printf %%s %s >release.yaml
printf %%s %s >vars.json
ANSIBLE_PIPELINING=1 ansible-playbook -v -i node, -c local -e @vars.json release.yaml`, words.ShellQuote(string(playbook)), words.ShellQuote(string(encoded)))
}

// release runs a release job, and the job of the rebuilder as often as it takes. It returns what they printed.
func (c *ciService) release(t *testing.T, job string, rebuilder func() string) (printed string, err error) {
	t.Helper()
	var out []byte
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		out, err = c.Command(job).CombinedOutput()
	}()
	for !strings.Contains(printed, "1 answered") {
		select {
		case <-ended:
			return printed + string(out), err
		default:
			printed = c.Run(t, rebuilder())
		}
	}
	<-ended
	return printed + string(out), err
}

func TestLongJobsForCIServicesReleaseATagThatAScheduledJobRebuilds(t *testing.T) {
	t.Parallel()
	c := newCIService(t)
	c.settings["REMOTE"] = "" // This project offers its rpm only as a download.
	// tag also makes the file of the project's own build.
	tag := func(version string) (ref, commit string) {
		rpm, _ := rpmtest.Build(t, "hello", version)
		testkit.Check(t, os.WriteFile(c.home+"/hello/hello-"+version+"-1.noarch.rpm", rpm, 0o644))
		testkit.Check(t, os.WriteFile(c.home+"/hello/loader.efi", efitest.Program(version), 0o644))
		return "refs/tags/v" + version, strings.TrimSpace(c.Run(t, strings.ReplaceAll(`git -C hello add .
git -C hello commit -q -m VERSION
git -C hello tag -s -m VERSION vVERSION
mkdir own-VERSION
echo hello VERSION >own-VERSION/hello-VERSION.txt
git -C hello rev-parse HEAD`, "VERSION", version)))
	}
	onGitHub := func() string { return c.github(t, "github-rebuilder.yml", "refs/heads/main", "", nil) }
	onGitLab := func() string { return c.gitlab(t, "gitlab-rebuilder.yml", "refs/heads/main", "", nil) }
	var logs string
	released := func(service, version, job string, rebuilder func() string) {
		t.Helper()
		printed, err := c.release(t, job, rebuilder)
		if err != nil {
			t.Fatalf("%s: %v\n%s\n%s", service, err, printed, c.Guide.LogTails())
		}
		logs += printed
		harness.Expect(t, printed, "(hello "+version+" "+runtime.GOARCH+"): built in this run")
		harness.Expect(t, c.Run(t, "cd uploads/"+service+`
ls
cat *.txt
reprosign verify --dir . --trust ~/trust/trust.json
sha256sum --check SHA256SUMS
sbverify --cert ~/trust/secure-boot/releases.pem loader.efi
rpmkeys --dbpath ~/rpm --import ~/trust/releases.asc
rpmkeys --dbpath ~/rpm --define '_pkgverify_level all' -K *.rpm
rm -r "$PWD"`),
			"hello-"+version+".txt.asc", ".evidence.json", "hello "+version)
	}
	refused := func(job, cause string) {
		t.Helper()
		printed, err := c.release(t, job, onGitLab)
		if err == nil || !strings.Contains(printed, cause) || c.Run(t, "ls uploads") != "" {
			t.Fatalf("the job must fail with %q and upload nothing: %v\n%s", cause, err, printed)
		}
		logs += printed
	}

	first, firstCommit := tag("1.0")
	released("github", "1.0", c.github(t, "github-release.yml", first, firstCommit, nil), onGitHub)
	ref, commit := tag("1.1")
	refused(c.github(t, "github-release.yml", ref, firstCommit, nil), firstCommit) // the tag was moved after the run began
	refused(c.gitlab(t, "gitlab-release.yml", ref, commit, map[string]string{"INSTALL_SHA256": strings.Repeat("0", 64)}), "did NOT match")
	released("gitlab", "1.1", c.gitlab(t, "gitlab-release.yml", ref, commit, nil), onGitLab)
	tag("1.2")
	released("zuul", "1.2", c.zuul(t, "v1.2", "/home/own-1.2"), onGitLab)

	const once = "reprosign-rebuilder once --config reprosign/rebuilder.toml"
	harness.Expect(t, c.Run(t, once), "no task is waiting")
	c.Interrupt(t)
	harness.Expect(t, c.Run(t, once+" --once-patience 1s || echo status $?"), "connecting to NATS", "gave up after 1s", "status 5")

	seen := c.Run(t, "cat seen")
	harness.Expect(t, seen, "/built --claim-public=true", "--claim=/home/own-1.2")
	c.wantNoSecrets(t, seen+logs)
}

// wantNoSecrets checks what the jobs have printed, and what they have given to the programs.
func (c *ciService) wantNoSecrets(t *testing.T, shown string) {
	t.Helper()
	c.secrets["token"] = ciToken
	for name, secret := range c.secrets {
		if lines := strings.Split(secret, "\n"); strings.Contains(shown, lines[len(lines)/2]) {
			t.Errorf("secret %s is in a log, or in the arguments or the environment of a program", name)
		}
	}
}
